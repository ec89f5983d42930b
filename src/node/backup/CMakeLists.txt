nova_module(backup
  SOURCES bring.c check.c file.c format.c horizon.c pass.c take.c
  MODULES keys auth store crypto base)
