nova_room(agree
  SOURCES agree.c evaluate.c exchange.c handover.c pending.c round.c voter.c
  ROOMS replica store base)
