nova_module(feature_recovery
  SOURCES methods.c feature.c challenge.c choose.c collect.c generations.c hand_out.c join.c marks.c pages.c recovery.c
    service.c sets.c
  MODULES cluster feature_approval feature_backup dispatch)
