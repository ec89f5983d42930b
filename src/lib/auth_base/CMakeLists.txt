nova_module(auth_base
  SOURCES bucket.c rules.c table.c
  MODULES base)
