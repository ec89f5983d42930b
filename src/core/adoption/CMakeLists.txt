nova_module(adoption
  SOURCES adoption.c data.c
  MODULES crypto base)
