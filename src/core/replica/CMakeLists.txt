nova_module(replica
  SOURCES absence.c acks.c away.c collect.c digest.c giver.c hold.c lost.c member.c members.c newcomer.c pace.c page.c
          pull.c read.c replica.c reset.c serve.c shown.c start.c vector.c view.c voters.c
  MODULES adoption voters store)
