nova_module(adoption
  SOURCES adoption.c data.c generation.c
  MODULES crypto base)
