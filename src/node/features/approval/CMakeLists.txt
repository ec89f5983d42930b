nova_module(feature_approval
  SOURCES feature.c admission.c give.c pages.c records.c review.c service.c
  MODULES feature_attestation dispatch approval)
