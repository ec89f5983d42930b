nova_module(http_api
  SOURCES call.c callers.c auth_budget.c envelope.c form.c http_api.c list.c nodes.c nonce.c proof.c
    result.c seen.c steps.c work.c
  MODULES platform http dispatch rpc net registry odyn_pool odyn identity keys auth consensus replica store crypto base
  LIBRARIES gen_protobuf_c Jansson::Jansson Uv::Uv)
