nova_module(feature_audit
  SOURCES pages.c records.c service.c writer.c
  MODULES dispatch)
