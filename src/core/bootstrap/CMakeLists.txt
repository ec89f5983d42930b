nova_room(bootstrap
  SOURCES bootstrap.c facts.c goal.c kept.c
  ROOMS base)
