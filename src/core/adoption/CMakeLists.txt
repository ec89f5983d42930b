nova_module(adoption
  SOURCES adoption.c authority.c branch.c cluster.c data.c generation.c
  MODULES crypto base)
