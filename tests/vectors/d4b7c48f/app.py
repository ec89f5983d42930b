"""Prints what the application gets from the KMS. With the argument `write`, it first stores a card."""
import sys

import novakms

kms = novakms.connect()
if sys.argv[1:] == ["write"]:
    kms.put("card", kms.encrypt("cards", "4111", associated_data="row", user="ada"))
print("derived", kms.derive("disk").hex())
print("address", kms.wallet("users", "ada").address)
print("mac", kms.compute_mac("tokens", "message").hex())
print("card", kms.decrypt("cards", kms.get("card"), associated_data="row", user="ada").decode())
print("secret", kms.get_secret("token").value.decode())
