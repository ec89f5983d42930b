nova_module(consensus
  SOURCES agree.c evaluate.c exchange.c handover.c pending.c round.c voter.c
  MODULES replica store base)
