nova_room(takeover
  SOURCES book.c client.c enclave.c findings.c follow.c kept.c message.c page.c progress.c record.c rounds.c secret.c
    settle.c stage.c takeover.c web.c
  ROOMS nova http cluster service rpc net registry identity keys auth bootstrap agree replica store crypto base
  LIBRARIES Jansson::Jansson Curl::Curl MbedTLS::mbedcrypto Uv::Uv Threads::Threads)
