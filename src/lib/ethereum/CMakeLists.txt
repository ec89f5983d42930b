nova_module(ethereum
  SOURCES abi.c abi_many.c eip1559.c head.c jsonrpc.c jsonrpc_batch.c rlp.c rpc_urls.c
    sources_list.c tx.c
  MODULES base crypto
  LIBRARIES Jansson::Jansson)
