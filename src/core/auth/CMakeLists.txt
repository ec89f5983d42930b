nova_module(auth
  SOURCES limiter.c view.c
  MODULES base)
