nova_module(replica
  SOURCES absence.c acks.c boots.c collect.c council.c digest.c hold.c lost.c members.c newcomer.c pace.c page.c pull.c read.c
          replica.c reset.c serve.c shown.c start.c vector.c view.c vote.c voters.c
  MODULES store)
