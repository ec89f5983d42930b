nova_module(odyn
  SOURCES conn.c http.c lease.c local.c nonces.c odyn.c pool.c queue.c remote.c request.c response.c
  MODULES net identity crypto base
  LIBRARIES Threads::Threads Uv::Uv)
