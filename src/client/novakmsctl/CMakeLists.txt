# A new command changes only its own folder.
file(GLOB sources CONFIGURE_DEPENDS common/*.c signing/*.c trust/*.c commands/*.c commands/*/*.c)
nova_embed(ctl_app_registry_code novakmsctl/trust/recognize.h ${CMAKE_SOURCE_DIR}/src/lib/registry/app-registry-1.hex)
nova_embed(ctl_default_roots novakmsctl/commands/cluster/sources.h ${CMAKE_SOURCE_DIR}/src/lib/ethereum/default-roots.pem)
nova_module(ctl
  SOURCES ${sources} ctl_app_registry_code.c ctl_default_roots.c
  MODULES aws_kms options libnovakms attestation custody rotation formats registry ethereum wire crypto base
  LIBRARIES gen_protobuf_c Jansson::Jansson Nettle::Nettle Sodium::Sodium Uv::Uv)

nova_program(novakmsctl SOURCES main.c OLD_FOLDER tools/novakmsctl)
target_link_libraries(novakmsctl PRIVATE ctl nova_warnings)
nova_list_libraries(ctl novakmsctl)

install(TARGETS novakmsctl DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ctl)
install(FILES novakmsctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT ctl)
install(FILES novakmsctl.bash RENAME novakmsctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT ctl)
