nova_module(approval
  SOURCES approval.c member.c roll.c
  MODULES auth_base adoption replica crypto base)
