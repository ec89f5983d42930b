nova_module(recovery
  SOURCES challenge.c choose.c collect.c generations.c hand_out.c join.c marks.c recovery.c
    resume.c service.c sets.c
  MODULES cluster admission approval service rpc registry keys audit auth rotation consensus replica store formats crypto base
  LIBRARIES gen_protobuf_c)
