nova_module(adoption
  SOURCES adoption.c
  MODULES crypto base)
