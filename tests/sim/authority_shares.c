/* SPDX-License-Identifier: Apache-2.0 */
/* What features/recovery does around core/rotation, for the authority scenario. A submitter's bit stands for a
 * share. The model wipes shares only when the pure modules demand it, so it keeps every share that a node might. */
#include "authority.h"

void authority_write_lineage(const struct authority_secret *s, struct generation_list *out) {
    for (out->count = 0; s->parent != NULL; s = s->parent) {
        memmove(&out->at[1], &out->at[0], out->count++ * sizeof(out->at[0]));
        out->at[0] = s->entry;
    }
}

struct rotation *authority_collecting(struct authority_node *n,
                                      const struct authority_secret *root) {
    if (!n->is_up || root == NULL || (n->awaited != root && n->root != root)) {
        return NULL;
    }
    struct rotation *r = authority_rotation(n, root);
    return (n->awaited == root && n->recovered != root) || rotation_lacks_any(r) ? r : NULL;
}

static bool combine(struct authority_node *n, struct rotation *r,
                    const struct authority_secret *s) {
    static struct generation_list lineage; /* Too large for the stack. */
    const uint32_t submitted = n->shares.submitted[s->id];
    const struct rotation_shares shares = { .custodian_count = AUTHORITY_CUSTODIAN_COUNT,
                                            .threshold = AUTHORITY_THRESHOLD,
                                            .submitted = submitted & ~(1U << AUTHORITY_ANONYMOUS),
                                            .confirmed = n->shares.confirmed,
                                            .lineage = &lineage };
    const bool is_forged = submitted != shares.submitted && authority_is_leaked(n->world, s);
    uint8_t secret[GENERATION_SECRET_BYTES];
    if (!is_forged && (uint32_t)__builtin_popcount(shares.submitted) < AUTHORITY_THRESHOLD) {
        return false;
    }
    authority_write_lineage(s, &lineage);
    memcpy(secret, s->bytes, sizeof(secret));
    if (rotation_take_shares(r, &shares, secret).err != E_OK) {
        authority_note(n, TALLY_AUTHORITY_SHARES_REFUSED, s->id);
        return false;
    }
    n->recovered = n->awaited;
    return true;
}

bool authority_submit(const struct authority_submission *call) {
    struct authority_node *n = call->node;
    struct rotation *r = authority_collecting(n, call->secret->root);
    if (r == NULL || authority_uses(n, call->secret)) {
        return false;
    }
    if (!adoption_keeps_shares(r->requires_approval, n->shares.newest, rotation_newest(r))) {
        n->shares = (struct authority_shares){ .newest = rotation_newest(r) };
    }
    n->shares.submitted[call->secret->id] |= (uint8_t)(1U << call->custodian);
    if (call->confirmed_generation != 0) {
        n->shares.confirmed[call->custodian] = call->confirmed_generation;
    }
    return combine(n, r, call->secret);
}
