nova_module(pages
  SOURCES discovery.c front.c front_style.c metrics.c pages.c recent.c replication.c tee_key.c
  MODULES feature_rotation feature_recovery feature_attestation feature_backup cluster http)
