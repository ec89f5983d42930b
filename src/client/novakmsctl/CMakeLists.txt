nova_module(ctl
  SOURCES anchor.c anchor_command.c approve.c audit.c audit_gaps.c audit_options.c audit_print.c
    backup.c backup_call.c backup_check.c backup_path.c backup_pipeline.c batch.c
    certificate.c commands.c condition.c fetch.c give.c input.c key.c named_key.c named_key_options.c
    named_key_use.c nodes.c options.c output.c overwrite.c owner.c owner_key.c permit.c
    public_key.c recovery.c restore.c restore_summary.c
    rotate.c rotate_request.c rotate_show.c rotate_state.c
    salvage.c secret.c share_file.c signing.c tables.c witness.c
    collector.c connect.c custody.c obsolete.c trust.c
    evidence.c evidence_steps.c verify.c verify_input.c
  MODULES options libnovakms formats registry ethereum wire crypto base
  LIBRARIES gen_protobuf_c Jansson::Jansson Uv::Uv)

nova_program(novakmsctl SOURCES main.c OLD_FOLDER tools/novakmsctl)
target_link_libraries(novakmsctl PRIVATE ctl nova_warnings)
nova_list_libraries(ctl novakmsctl)

install(TARGETS novakmsctl DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ctl)
install(FILES novakmsctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT ctl)
install(FILES novakmsctl.bash RENAME novakmsctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT ctl)
