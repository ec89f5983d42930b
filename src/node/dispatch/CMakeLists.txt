nova_module(dispatch
  SOURCES feature.c values.c absence.c agreement.c audit_calls.c authority.c checks.c lease.c node_service.c owner_service.c
    post.c priority.c records.c run.c turns.c waits.c
  MODULES feature_backup feature_audit feature_secrets feature_named_keys feature_attestation config state http rpc
  LIBRARIES Jansson::Jansson)
