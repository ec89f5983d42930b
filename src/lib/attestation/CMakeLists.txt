nova_module(attestation
  SOURCES attestation.c cbor.c certificates.c document.c
  MODULES base crypto
  LIBRARIES MbedTLS::mbedx509)
