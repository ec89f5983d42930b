nova_module(feature_approval
  SOURCES methods.c feature.c acceptances.c admission.c give.c pages.c records.c review.c service.c
  MODULES feature_attestation dispatch approval)
