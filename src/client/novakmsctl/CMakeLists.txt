# The tests of its parts link what they need of it.
add_library(ctl STATIC
  backup.c backup_call.c backup_check.c backup_path.c backup_pipeline.c
  batch.c certificate.c commands.c condition.c fetch.c give.c input.c key.c nodes.c
  options.c output.c permit.c recovery.c restore.c salvage.c share_file.c witness.c)
target_include_directories(ctl PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(ctl
  PUBLIC cli client backup recovery registry auth crypto base gen_protobuf_c Jansson::Jansson Uv::Uv
  PRIVATE nova_warnings)
add_executable(novakmsctl main.c)
target_link_libraries(novakmsctl PRIVATE ctl nova_warnings)

install(TARGETS novakmsctl DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ctl)
install(FILES novakmsctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT ctl)
install(FILES novakmsctl.bash RENAME novakmsctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT ctl)
