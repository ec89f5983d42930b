nova_module(formats
  SOURCES backup.c backup_claim.c backup_file.c share_text.c
  MODULES crypto base)
