nova_module(admission
  SOURCES admission.c give.c records.c review.c service.c
  MODULES service rpc registry keys audit approval rotation replica store formats crypto base
  LIBRARIES gen_protobuf_c Uv::Uv Threads::Threads)
