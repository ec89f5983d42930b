nova_module(rotation
  SOURCES branch.c held.c rotation.c take.c
  MODULES adoption crypto base)
