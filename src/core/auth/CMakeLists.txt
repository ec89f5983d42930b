nova_module(auth
  SOURCES bucket.c limiter.c rules.c table.c view.c
  MODULES base)
