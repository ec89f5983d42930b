nova_module(feature_secrets
  SOURCES feature.c secrets.c
  MODULES dispatch)
