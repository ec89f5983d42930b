nova_module(custody
  SOURCES custody.c
  MODULES crypto base)
