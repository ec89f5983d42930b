nova_module(http_api
  SOURCES call.c callers.c doubts.c envelope.c fault.c fields.c form.c list.c nodes.c nonce.c nova.c proof.c
    request.c seen.c steps.c work.c
  MODULES http service rpc net registry odyn identity keys auth consensus replica store crypto base
  LIBRARIES gen_protobuf_c Jansson::Jansson Uv::Uv MbedTLS::mbedcrypto)
