nova_module(options
  SOURCES option.c where.c
  MODULES libnovakms crypto base)
