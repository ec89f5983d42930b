nova_module(ethereum
  SOURCES abi.c abi_many.c budget.c eip1559.c head.c jsonrpc.c jsonrpc_batch.c refusal.c rlp.c rpc_urls.c
    ballot.c halt.c sources.c sources_head.c sources_health.c sources_list.c sources_poll.c vote.c tx.c
  MODULES base crypto
  LIBRARIES Jansson::Jansson Threads::Threads)
