nova_module(supervisor
  SOURCES api.c child.c keys.c privileges.c requests.c
    $<IF:$<BOOL:${NOVA_KMS_PRODUCTION}>,options_production.c,options_development.c>
  MODULES relay nitro http net ethereum crypto base
  LIBRARIES Uv::Uv Threads::Threads)

nova_program(nova-runtime SOURCES main.c)
target_compile_definitions(nova-runtime PRIVATE NOVA_KMS_VERSION="${PROJECT_VERSION}")
target_link_libraries(nova-runtime PRIVATE supervisor nova_warnings)
nova_omit_build_id(nova-runtime)
