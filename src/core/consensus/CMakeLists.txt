nova_module(consensus
  SOURCES consensus.c evaluate.c exchange.c handover.c pending.c round.c voter.c
  MODULES replica store base)
