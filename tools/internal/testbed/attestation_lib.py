# SPDX-License-Identifier: Apache-2.0
"""What a registry and a verifier must know about the attestation documents of odyn-sim."""
import hashlib

# The SHA-256 of the root certificate of every odyn-sim. Its private key is public.
TEST_ROOT = "4353ec11e96b6527a4c2ee5ea5845f9d72b82e96b3b81f1e27e1fa0e32a194c6"
NODE_ENVIRONMENT = {"ATTESTATION_ROOT_SHA256": TEST_ROOT}
CLIENT_ENVIRONMENT = {"NOVAKMS_ATTESTATION_ROOT": TEST_ROOT}


def image_of(version: int) -> str:
    """Returns the name for odyn-sim's --image. Version 1 is its default."""
    return "version-%d" % version


def measured_pcrs(image: str) -> bytes:
    """Returns PCR0 to PCR2 of an image. Their keccak256 is its codeMeasurement."""
    return b"".join(hashlib.sha384(b"PCR%d:%s" % (i, image.encode())).digest() for i in range(3))
