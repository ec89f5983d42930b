nova_module(service
  SOURCES audit_calls.c audit_gaps.c audit_records.c audit_service.c audit_writer.c priority.c
    absence.c attestation.c agreement.c backup.c backup_check.c backup_read.c backup_records.c own_records.c
    backup_restore.c backup_service.c
    batch.c checks.c clock.c conditional.c degraded.c
    create.c data.c durability.c kms.c kms_methods.c kv.c moment.c node_service.c readiness.c restore.c restore_wallet.c seal.c
    key_cipher.c key_record.c key_sign.c key_use.c lease.c named_keys.c owner_service.c
    records.c secrets.c turns.c
    status.c stranded.c token.c waits.c wallet.c
  MODULES attest rpc net registry backup keys audit auth consensus replica store formats crypto base
  LIBRARIES gen_protobuf_c Uv::Uv Threads::Threads)
