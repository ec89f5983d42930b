nova_module(feature_secrets
  SOURCES methods.c feature.c owner.c secrets.c
  MODULES dispatch)
