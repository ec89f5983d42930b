nova_module(agent
  SOURCES app.c app_wallet.c application.c aws.c creation.c http_port.c key_list.c key_state.c
    listeners.c listing.c options.c parent.c platform.c platform_http.c relay.c secrets.c serve.c
    sign_request.c upstream.c
  MODULES aws_kms options libnovakms platform http rpc net identity wire crypto base
  LIBRARIES gen_protobuf_c Uv::Uv)

nova_program(novakms-agent SOURCES main.c OLD_FOLDER src/agent)
target_link_libraries(novakms-agent PRIVATE agent nova_warnings)
nova_list_libraries(agent novakms-agent)
install(TARGETS novakms-agent DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT agent)
install(FILES novakms-agent.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT agent)
