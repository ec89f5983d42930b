nova_module(ctl
  SOURCES commands/anchor/anchor_command.c commands/approve/approve.c commands/audit/audit.c
    commands/audit/audit_gaps.c commands/audit/audit_options.c commands/audit/audit_print.c
    commands/backup/backup.c commands/backup/backup_call.c commands/backup/backup_check.c
    commands/backup/backup_path.c commands/backup/backup_pipeline.c commands/backup/permit.c
    commands/backup/restore.c commands/backup/restore_summary.c commands/backup/salvage.c
    commands/identity/certificate.c commands/keys/named_key.c commands/keys/named_key_options.c
    commands/keys/named_key_use.c commands/keys/owner_key.c commands/keys/public_key.c
    commands/kv/batch.c commands/kv/commands.c commands/recovery/collector.c
    commands/recovery/custody.c commands/recovery/fetch.c commands/recovery/give.c
    commands/recovery/key.c commands/recovery/obsolete.c commands/recovery/recovery.c
    commands/recovery/share_file.c commands/recovery/witness.c commands/rotate/rotate.c
    commands/rotate/rotate_request.c commands/rotate/rotate_show.c commands/rotate/rotate_state.c
    commands/secrets/secret.c commands/verify/verify.c common/anchor.c common/condition.c
    common/connect.c common/evidence.c common/evidence_steps.c common/input.c common/nodes.c
    common/options.c common/output.c common/overwrite.c common/owner.c common/signing.c
    common/tables.c common/trust.c common/verify_input.c
  MODULES options libnovakms formats registry ethereum wire crypto base
  LIBRARIES gen_protobuf_c Jansson::Jansson Uv::Uv)

nova_program(novakmsctl SOURCES main.c OLD_FOLDER tools/novakmsctl)
target_link_libraries(novakmsctl PRIVATE ctl nova_warnings)
nova_list_libraries(ctl novakmsctl)

install(TARGETS novakmsctl DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ctl)
install(FILES novakmsctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT ctl)
install(FILES novakmsctl.bash RENAME novakmsctl
  DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT ctl)
