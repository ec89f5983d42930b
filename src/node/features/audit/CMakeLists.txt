nova_module(feature_audit
  SOURCES methods.c feature.c pages.c records.c service.c writer.c
  MODULES dispatch)
