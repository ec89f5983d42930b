nova_module(state
  SOURCES audit_gaps.c history.c clock.c degraded.c durability.c horizon.c moment.c own_records.c readiness.c
    owner.c seal.c served.c status.c store.c stranded.c
  MODULES keys registry auth consensus replica store formats crypto base
  LIBRARIES gen_protobuf_c Threads::Threads)
