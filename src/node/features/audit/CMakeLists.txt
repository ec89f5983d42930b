nova_module(feature_audit
  SOURCES feature.c pages.c records.c service.c writer.c
  MODULES dispatch)
