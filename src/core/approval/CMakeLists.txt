nova_module(approval
  SOURCES approval.c roll.c
  MODULES crypto base)
