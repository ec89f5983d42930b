nova_module(backup
  SOURCES bring.c check.c horizon.c pass.c take.c
  MODULES keys auth store formats crypto base)
