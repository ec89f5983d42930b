nova_module(feature_audit
  SOURCES gaps.c pages.c records.c service.c writer.c
  MODULES feature_backup dispatch)
