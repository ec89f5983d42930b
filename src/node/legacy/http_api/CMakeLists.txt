nova_room(nova
  SOURCES call.c callers.c doubts.c envelope.c fault.c fields.c form.c json.c list.c nodes.c nonce.c nova.c proof.c
    request.c seen.c steps.c work.c
  ROOMS http service rpc net registry identity keys auth agree replica store crypto base
  LIBRARIES gen_protobuf_c Jansson::Jansson Uv::Uv MbedTLS::mbedcrypto)
