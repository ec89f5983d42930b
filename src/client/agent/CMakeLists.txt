nova_module(agent
  SOURCES app.c app_wallet.c application.c aws.c creation.c http_port.c key_list.c key_state.c
    listeners.c listing.c log_port.c losses.c network.c no_development.c options.c parent.c
    platform.c platform_http.c relay.c secrets.c serve.c sign_request.c upstream.c
  MODULES aws_kms options libnovakms platform http rpc relay net identity nitro wire crypto base
  LIBRARIES gen_protobuf_c Uv::Uv)

nova_program(novakms-agent SOURCES main.c OLD_FOLDER src/agent)
target_link_libraries(novakms-agent PRIVATE agent nova_warnings)
nova_list_libraries(agent novakms-agent)

# Only bin/novakms-agent of a development build has the stand-ins for an enclave's devices. Packages take the static
# program, or the one that is installed, which is then linked separately.
set(shipped novakms-agent)
if(NOT NOVA_KMS_PRODUCTION AND NOT NOVA_STATIC)
  target_sources(novakms-agent PRIVATE development.c)
  set(shipped novakms-agent-shipped)
  nova_program(${shipped} SOURCES main.c)
  set_target_properties(${shipped} PROPERTIES
    OUTPUT_NAME novakms-agent RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/shipped)
  target_link_libraries(${shipped} PRIVATE agent nova_warnings)
  add_dependencies(novakms-agent ${shipped})
elseif(NOT NOVA_KMS_PRODUCTION AND CMAKE_CROSSCOMPILING) # For tools/release/arm64/test.
  nova_program(novakms-agent-development SOURCES main.c development.c)
  target_link_libraries(novakms-agent-development PRIVATE agent nova_warnings)
endif()
install(TARGETS ${shipped} DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT agent)
install(FILES novakms-agent.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT agent)
