nova_module(net
  SOURCES buffer.c conn.c conn_carried.c conn_io.c conn_out.c dial.c head.c listen.c mailbox.c proxy.c
    thread.c tls.c tls_config.c tls_guard.c tunnel.c turns.c upgrade.c
  MODULES base crypto identity
  LIBRARIES MbedTLS::mbedtls Threads::Threads Uv::Uv)
