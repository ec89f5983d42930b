nova_module(rotation
  SOURCES held.c rotation.c take.c
  MODULES crypto base)
