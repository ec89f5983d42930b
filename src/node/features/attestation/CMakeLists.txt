nova_module(feature_attestation
  SOURCES issuer.c members.c pages.c service.c
  MODULES dispatch odyn attestation)
