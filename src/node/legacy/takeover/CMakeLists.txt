nova_module(takeover
  SOURCES bookkeeping.c client.c enclave.c findings.c follow.c stored_records.c message.c metrics.c progress.c record.c rounds.c secret.c
    settle.c stage.c status.c takeover.c web.c
  MODULES http_api platform http cluster dispatch rpc net registry odyn_pool odyn identity keys auth bootstrap consensus replica store crypto base
  LIBRARIES Jansson::Jansson Uv::Uv Threads::Threads)
