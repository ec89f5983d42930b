nova_module(voters
  SOURCES ballot.c incarnations.c membership.c quorum.c upgrade.c voter_set.c voters.c
  MODULES store base)
