nova_module(odyn
  SOURCES conn.c http.c lease.c odyn.c request.c response.c
  MODULES ethereum net identity crypto base
  LIBRARIES Threads::Threads)
