nova_module(relay
  SOURCES listener.c relay.c
  MODULES net nitro base
  LIBRARIES Uv::Uv Threads::Threads)
