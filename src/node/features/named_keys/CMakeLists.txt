nova_module(feature_named_keys
  SOURCES methods.c published.c feature.c cipher.c key_use.c mac.c named_keys.c signer_proof.c sign.c
  MODULES dispatch)
