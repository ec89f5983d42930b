nova_module(feature_kv
  SOURCES methods.c feature.c batch.c conditional.c create.c data.c derive.c token.c wallet.c
  MODULES dispatch)
