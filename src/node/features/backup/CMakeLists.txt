nova_module(feature_backup
  SOURCES methods.c feature.c pages.c records.c restore.c restore_wallet.c restorer.c service.c service_check.c
    service_read.c service_restore.c steps.c take.c whole.c
  MODULES feature_approval feature_kv dispatch approval)
