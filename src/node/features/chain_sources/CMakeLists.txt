nova_module(feature_chain_sources
  SOURCES feature.c
  MODULES dispatch)
