nova_embed(custodians_build_text keys/custodians.h ${CMAKE_CURRENT_SOURCE_DIR}/custodians.txt)
nova_room(keys
  SOURCES apps.c backup.c custodians.c ring.c shares.c wallets.c custodians_build_text.c
  ROOMS crypto base
  LIBRARIES Threads::Threads)
