nova_module(base
  SOURCES arena.c bytes.c clock.c err.c fds.c file.c hex.c http_client.c json.c
    lock_limit.c log.c process.c secret.c secret_json.c siphash.c status.c text.c threads.c url.c wallet.c
  LIBRARIES Curl::Curl Jansson::Jansson MbedTLS::mbedcrypto Threads::Threads)

# An object file, because nothing references it. nova_program links it into static programs.
add_library(static_glibc OBJECT static_glibc.c)
target_link_libraries(static_glibc PRIVATE base nova_warnings)
