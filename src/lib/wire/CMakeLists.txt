nova_embed(reflection_files wire/reflection.h ${CMAKE_SOURCE_DIR}/gen/novakms/v1/reflection.binpb)
nova_module(wire
  SOURCES fields.c frame.c grpc.c h2_guard.c method.c reflection.c reflection_files.c released.c
  MODULES base
  LIBRARIES gen_nanopb ProtobufC::ProtobufC)
