nova_room(cli
  SOURCES option.c where.c
  ROOMS client base)
