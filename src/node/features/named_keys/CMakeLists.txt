nova_module(feature_named_keys
  SOURCES methods.c published.c feature.c cipher.c key_use.c mac.c named_keys.c signer_proof.c sign.c transfer.c
  MODULES dispatch)
if(NOT NOVA_KMS_PRODUCTION)
  set_source_files_properties(key_use.c PROPERTIES COMPILE_DEFINITIONS NOVA_KMS_STAND_INS)
endif()
