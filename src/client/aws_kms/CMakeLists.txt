nova_module(aws_kms
  SOURCES blob.c created.c key.c request.c response.c
  MODULES formats crypto base)
