nova_module(recovery
  SOURCES challenge.c choose.c collect.c hand_out.c marks.c recovery.c resume.c service.c sets.c
  MODULES cluster service rpc registry keys auth consensus replica store formats crypto base
  LIBRARIES gen_protobuf_c)
