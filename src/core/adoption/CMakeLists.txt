nova_module(adoption
  SOURCES adoption.c authority.c cluster.c data.c generation.c
  MODULES crypto base)
