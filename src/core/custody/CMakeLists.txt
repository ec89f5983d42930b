nova_module(custody
  SOURCES custody.c
  MODULES rotation crypto base)
