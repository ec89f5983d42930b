nova_module(bootstrap
  SOURCES bootstrap.c facts.c goal.c former_secrets.c peers.c
  MODULES adoption base)
