/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/odyn_known.h"

RC odyn_known_wallet(struct odyn_known *known, const struct wallet *wallet, struct status *why) {
    if (known->has_wallet && !wallet_equal(&known->wallet, wallet)) {
        char before[WALLET_TEXT_BYTES];
        char after[WALLET_TEXT_BYTES];
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "Odyn's wallet changed from %s to %s: what was registered and signed for the "
                   "first is lost, and this process has to be started again.",
                   wallet_format(&known->wallet, before), wallet_format(wallet, after));
        return ERR(BAD_AUTH);
    }
    known->wallet = *wallet;
    known->has_wallet = true;
    return OK;
}

RC odyn_known_key(struct odyn_known *known, const struct envelope_public *key, struct status *why) {
    if (known->has_key && !envelope_public_equal(&known->key, key)) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "Odyn's encryption key changed: what was encrypted to the registered one cannot "
                   "be opened any more, and this process has to be started again.");
        return ERR(BAD_AUTH);
    }
    known->key = *key;
    known->has_key = true;
    return OK;
}

RC odyn_known_signature(struct odyn_known *known, struct span text,
                        const struct odyn_signature *made, struct status *why) {
    TRY(odyn_known_wallet(known, &made->wallet, why));
    struct wallet signer;
    struct rc rc = eth_recover_message(text, &made->signature, &signer);
    if (rc.err == E_OK && wallet_equal(&signer, &made->wallet)) {
        return OK;
    }
    char wallet[WALLET_TEXT_BYTES];
    status_set(why, STATUS_INTERNAL,
               "Odyn's answer to /v1/eth/sign holds a signature that its wallet %s did not make.",
               wallet_format(&made->wallet, wallet));
    return ERR(BAD_AUTH);
}
