nova_module(adoption
  SOURCES adoption.c authority.c data.c generation.c
  MODULES crypto base)
