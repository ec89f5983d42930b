nova_module(rotator
  SOURCES drive.c members.c report.c rotator.c service.c view.c
  MODULES recovery cluster service rpc net registry odyn keys audit rotation bootstrap consensus replica formats crypto base
  LIBRARIES gen_protobuf_c Threads::Threads)
