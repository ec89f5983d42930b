nova_module(bootstrap
  SOURCES bootstrap.c facts.c goal.c kept.c
  MODULES adoption base)
