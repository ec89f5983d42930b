nova_room(backup
  SOURCES bring.c check.c file.c format.c horizon.c pass.c take.c
  ROOMS keys auth store crypto base)
