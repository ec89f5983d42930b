nova_module(crypto
  SOURCES aes_gcm.c aes_schedule.c age.c bech32.c child_name.c curves.c envelope.c envelope_cipher.c envelope_key.c
    eth.c generation.c kdf.c keccak.c mbed.c named_key.c named_key_id.c p256.c random.c schnorr.c scratch.c shamir.c
    x25519.c xaes.c
  MODULES base
  LIBRARIES Gmp::Gmp MbedTLS::mbedcrypto Nettle::Hogweed Nettle::Nettle Secp256k1::Secp256k1 Sodium::Sodium
    Threads::Threads)
