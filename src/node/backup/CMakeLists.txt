nova_module(backup
  SOURCES restorer.c check.c horizon.c pass.c take.c
  MODULES approval keys auth store formats crypto base)
