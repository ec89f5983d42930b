nova_module(odyn_pool
  SOURCES local.c nonces.c pool.c queue.c remote.c
  MODULES odyn identity crypto base
  LIBRARIES Uv::Uv)
