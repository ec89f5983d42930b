nova_module(attest
  SOURCES issuer.c members.c
  MODULES odyn registry auth attestation crypto base
  LIBRARIES Threads::Threads)
