nova_module(rotation
  SOURCES branch.c held.c line.c rotation.c rules_branch.c rules_strict.c take.c
  MODULES adoption crypto base)
