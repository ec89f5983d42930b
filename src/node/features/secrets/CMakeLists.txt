nova_module(feature_secrets
  SOURCES secrets.c
  MODULES dispatch)
