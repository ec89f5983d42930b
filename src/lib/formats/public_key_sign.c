/* SPDX-License-Identifier: Apache-2.0 */
/* Signs a statement. This is a file of its own so that libnovakms, which only verifies, does not depend on
 * the libraries that named keys use. See public_key.h. */
#include "crypto/named_key.h"
#include "formats/public_key.h"

static RC sign(const uint8_t digest[static PUBLIC_KEY_DIGEST_BYTES], const struct named_key *signer,
               struct eth_signature *out) {
    ASSERT(signer->type == NAMED_KEY_SIGNER);
    size_t len = 0;
    TRY(named_key_sign(signer, (struct span){ digest, PUBLIC_KEY_DIGEST_BYTES }, true, out->bytes,
                       &len));
    uint8_t *v = &out->bytes[ETH_SIGNATURE_BYTES - 1];
    *v = (uint8_t)(*v + ETH_V_BASE);
    return OK;
}

RC public_key_sign(struct public_key_statement *statement, const struct named_key *signer) {
    uint8_t digest[PUBLIC_KEY_DIGEST_BYTES];
    public_key_digest(statement, digest);
    return sign(digest, signer, &statement->signature);
}

RC public_key_prove(struct span spki, const struct named_key *signer, struct eth_signature *out) {
    uint8_t digest[PUBLIC_KEY_DIGEST_BYTES];
    public_key_proof_digest(spki, digest);
    return sign(digest, signer, out);
}

RC public_key_sign_recipient(const struct public_key_recipient *recipient,
                             const struct named_key *signer, struct eth_signature *out) {
    uint8_t digest[PUBLIC_KEY_DIGEST_BYTES];
    public_key_recipient_digest(recipient, digest);
    return sign(digest, signer, out);
}
