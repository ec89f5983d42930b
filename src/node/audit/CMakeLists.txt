nova_module(audit
  SOURCES audit.c counter.c
  MODULES formats crypto base
  LIBRARIES Threads::Threads)
