nova_module(ethereum
  SOURCES abi.c abi_many.c head.c jsonrpc.c jsonrpc_batch.c tx.c
  MODULES base crypto
  LIBRARIES Jansson::Jansson)
