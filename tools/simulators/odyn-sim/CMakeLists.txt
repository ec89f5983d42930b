nova_program(odyn-sim
  SOURCES api.c api_attestation.c api_encryption.c api_eth.c api_sim.c cbor.c main.c nsm.c options.c pki.c
    server.c sim.c)
target_link_libraries(odyn-sim
  PRIVATE ethereum crypto base nova_warnings Jansson::Jansson Llhttp::Llhttp Uv::Uv Nettle::Hogweed Nettle::Nettle
    Gmp::Gmp)
