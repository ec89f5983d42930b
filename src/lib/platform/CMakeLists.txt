nova_module(platform
  SOURCES fault.c fields.c request.c
  MODULES auth_base http base
  LIBRARIES gen_protobuf_c)
