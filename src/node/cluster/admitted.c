/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes what the messages between members say about admission (admitted.h). */
#include "cluster/admitted.h"

#include "cluster/message.h"

_Static_assert(sizeof(struct wallet) == WALLET_BYTES, "an array of wallets is their concatenation");
_Static_assert(VOTER_COUNT_MAX <= ADMISSION_LIST_COUNT_MAX, "a gift has space for all voters");

bool peer_is_admitted(struct admission *admission, const struct wallet *wallet,
                      const Novakms__V1__PeerState *state) {
    static const uint8_t none[KEYS_HASH_BYTES];
    bool has_hash = state != NULL && state->master_secret_hash.len == KEYS_HASH_BYTES;
    return admission_admits(admission, wallet, has_hash ? state->master_secret_hash.data : none);
}

RC peer_admitted_out(struct admission *admission, const uint8_t hash[static KEYS_HASH_BYTES],
                     struct arena *arena, Novakms__V1__FetchMasterSecretResponse *out) {
    if (admission == NULL) {
        return OK;
    }
    struct wallet *wallets = arena_take(arena, ADMISSION_LIST_COUNT_MAX * sizeof(*wallets));
    ENSURE(wallets != NULL, NOMEM);
    size_t count = admission_list(admission, hash, wallets);
    out->requires_approval = true;
    out->admitted = (ProtobufCBinaryData){ count * WALLET_BYTES, (uint8_t *)wallets };
    return OK;
}

void peer_admitted_in(const Novakms__V1__FetchMasterSecretResponse *in, const struct wallet *giver,
                      struct approval_gift *gift) {
    const struct replica_state *state = &gift->state;
    struct status why = { 0 };
    if (!peer_state_in(in->state, &gift->state, &why)) { /* Older nodes omit it. */
        gift->state = (struct replica_state){ 0 };
    }
    gift->wallets[0] = *giver;
    gift->count = 1;
    if (in->requires_approval) {
        size_t count = in->admitted.len / WALLET_BYTES;
        if (count > 0 && count <= ADMISSION_LIST_COUNT_MAX) {
            memcpy(&gift->wallets[1], in->admitted.data, count * WALLET_BYTES);
            gift->count += count;
        }
    } else if (generation_hash_equal(state->secret_hash, gift->root)) {
        for (uint32_t i = 0; i < state->voter_set.count; i++) {
            gift->wallets[gift->count++] = state->voter_set.voters[i].wallet;
        }
    }
}
