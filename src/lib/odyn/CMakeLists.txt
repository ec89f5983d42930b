nova_module(odyn
  SOURCES odyn.c odyn_answer.c odyn_conn.c odyn_http.c odyn_known.c odyn_lease.c
    odyn_line.c odyn_local.c odyn_nonces.c odyn_queue.c odyn_remote.c odyn_request.c odyn_url.c
  MODULES identity crypto base
  LIBRARIES Curl::Curl Llhttp::Llhttp Threads::Threads Uv::Uv)
