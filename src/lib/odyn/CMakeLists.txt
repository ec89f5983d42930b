nova_module(odyn
  SOURCES conn.c lease.c local.c nonces.c odyn.c odyn_http.c odyn_known.c odyn_url.c pool.c queue.c
    remote.c request.c response.c
  MODULES identity crypto base
  LIBRARIES Curl::Curl Llhttp::Llhttp Threads::Threads Uv::Uv)
