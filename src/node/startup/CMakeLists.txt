nova_module(startup
  SOURCES driver.c hash_tx.c tasks.c
  MODULES feature_rotation feature_recovery cluster config bootstrap)
