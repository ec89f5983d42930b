nova_module(aws_kms
  SOURCES blob.c created.c key.c recipient.c request.c response.c
  MODULES attestation formats crypto base)
