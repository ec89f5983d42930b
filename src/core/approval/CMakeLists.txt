nova_module(approval
  SOURCES approval.c roll.c
  MODULES adoption replica crypto base)
