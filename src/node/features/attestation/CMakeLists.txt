nova_module(feature_attestation
  SOURCES feature.c issuer.c members.c pages.c service.c
  MODULES dispatch odyn attestation)
