nova_module(bootstrap
  SOURCES bootstrap.c facts.c goal.c kept.c peers.c
  MODULES adoption base)
