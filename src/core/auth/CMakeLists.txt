nova_module(auth
  SOURCES limiter.c view.c
  MODULES auth_base base)
