nova_module(dev
  SOURCES data.c dev.c generations.c
  MODULES feature_backup config)
