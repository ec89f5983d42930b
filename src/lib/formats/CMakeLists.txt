nova_module(formats
  SOURCES approval_claim.c audit_kind.c audit_log.c audit_verify.c
    backup.c backup_claim.c backup_file.c backup_hash.c created_id.c env_file.c env_settings.c origin_claim.c
    owner_claim.c permission.c public_key.c public_key_json.c public_key_sign.c resume_claim.c rotation_claim.c
    backup_check.c key_record.c secret_record.c share_text.c signature.c stored_value.c user_id.c
    private_key.c wrapped_key.c
  MODULES crypto base)
