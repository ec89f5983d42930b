/* SPDX-License-Identifier: Apache-2.0 */
/* Tells lost records from deleted ones during a repair. In both cases the version vector covers the
 * record and the store lacks its key. A lost record must be restored, and a collected delete must
 * not be undone (src/core/replica/PROOF.md, section 12). */
#include <stdlib.h>
#include <string.h>

#include "replica/internal.h"

/* The most versions that await a second member. The next comparison finds the rest. */
#define SHOWN_COUNT_MAX 16384u
#define SLOT_COUNT (2 * SHOWN_COUNT_MAX) /* A power of two. */

struct lost {
    uint64_t since_ms;
    size_t count;
    struct slot {
        uint64_t version; /* Its hash; 0: none. */
        uint64_t by;      /* The member that sent it first. */
    } slots[SLOT_COUNT];
};

void lost_close(struct lost **lost) {
    free(*lost);
    *lost = NULL;
}

/* A member's evidence is valid for settle_ms. Within that time no node can collect a delete that
 * the member had not seen. */
static bool open_lost(struct replica *r, uint64_t now_ms) {
    if (r->lost != NULL && now_ms - r->lost->since_ms >= r->cfg.settle_ms) {
        lost_close(&r->lost);
    }
    if (r->lost == NULL) {
        r->lost = calloc(1, sizeof(*r->lost));
        if (r->lost != NULL) {
            r->lost->since_ms = now_ms;
        }
    }
    return r->lost != NULL;
}

/* A prefix of the wallet suffices: two members with the same prefix only lose a vote. */
static uint64_t vote_of(const struct member *m) {
    uint64_t by = 0;
    memcpy(&by, m->peer.wallet.bytes, sizeof(by));
    return by;
}

/* Returns true if another member has sent the same version. Otherwise records that this member
 * has. */
static bool is_shown_by_two(struct replica *r, const struct member *m, uint64_t version,
                            uint64_t now_ms) {
    if (!open_lost(r, now_ms)) {
        return false;
    }
    size_t idx = version % SLOT_COUNT;
    while (r->lost->slots[idx].version != 0 && r->lost->slots[idx].version != version) {
        idx = (idx + 1) % SLOT_COUNT;
    }
    struct slot *slot = &r->lost->slots[idx];
    if (slot->version == version) {
        return slot->by != vote_of(m);
    }
    if (r->lost->count < SHOWN_COUNT_MAX) {
        *slot = (struct slot){ version, vote_of(m) };
        r->lost->count++;
    }
    return false;
}

bool was_lost(struct replica *r, const struct store *s, const struct member *m,
              const struct store_remote *record, const struct replica_now *now) {
    bool is_dead = record->ciphertext.len == 0 ||
                   (record->ttl_ms != 0 &&
                    store_stamp_unix_ms(&record->stamp) + record->ttl_ms <= now->unix_ms);
    return !is_dead && (store_is_after_collected(s, &record->stamp) ||
                        is_shown_by_two(r, m, store_version_hash(s, record), now->mono_ms));
}

void lost_ask_others(struct replica *r, struct member *shown_by, uint64_t now_ms) {
    shown_by->compared.repaired_ms = now_ms;
    for (size_t i = 0; i < r->count && r->lost != NULL; i++) {
        struct member *m = &r->members[i];
        if (m->compared.repaired_ms < r->lost->since_ms && m->repair == REPAIR_NONE) {
            m->compared.next_at_ms = m->compared.next_at_ms == 0 ? 0 : now_ms;
            m->compared.after_app_id = 0;
            m->compared.has_alarm = false; /* Allow a second repair. */
        }
    }
}
