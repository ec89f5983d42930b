# Release 0.1.0 read the list from another path. A list that is still there must not be ignored.
if(EXISTS ${CMAKE_SOURCE_DIR}/src/keys/custodians.txt)
  message(FATAL_ERROR "Move src/keys/custodians.txt to src/node/keys/custodians.txt: the build reads it there.")
endif()
nova_embed(custodians_build_text keys/custodians.h ${CMAKE_CURRENT_SOURCE_DIR}/custodians.txt)
nova_module(keys
  SOURCES apps.c backup.c custodians.c generations.c named.c ring.c shares.c wallets.c custodians_build_text.c
  MODULES auth_base rotation formats crypto base
  LIBRARIES Threads::Threads)
