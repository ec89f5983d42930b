/* SPDX-License-Identifier: Apache-2.0 */
/* What a node keeps when a member tells it to drop its data (src/core/replica/PROOF.md, section 14).
 *
 * After a restore, an old node that was only unreachable may return. It has garbage-collected deletes that
 * the backup does not contain, so rule R1 resets the new nodes. They must not lose what clients have
 * written since the restore. A record that is newer than everything collected cannot resurrect a key, so a
 * reset may keep it. */
#include "replica/internal.h"

/* No version vector covers a kept record. It reaches the members only if they wait for this node
 * before they shorten their vectors, which they do unless they have marked it as away. */
static bool is_waited_for(const struct replica *r, uint64_t now_ms) {
    return r->cfg.voter_silence_ms != 0 && r->membership.self_id != 0 && !r->has_been_unlisted &&
           now_ms - r->first_members_ms < r->cfg.silent_keep_ms;
}

/* No member whose clock is within the skew can have collected a later record. */
static uint64_t uncollected_hlc(const struct replica *r, uint64_t now_unix_ms) {
    uint64_t margin_ms = 2 * (uint64_t)r->cfg.clock_skew_ms;
    uint64_t age_ms = r->cfg.compact_after_ms > margin_ms ? r->cfg.compact_after_ms - margin_ms : 0;
    return now_unix_ms > age_ms ? (now_unix_ms - age_ms) << STORE_HLC_LOGICAL_BITS : 0;
}

struct store_kept replica_begin_again(struct replica *r, struct store *s,
                                      const uint8_t writer[static STORE_WRITER_BYTES],
                                      const struct replica_now *now) {
    struct store_kept kept = { 0 };
    if (is_waited_for(r, now->mono_ms)) {
        uint64_t after_hlc = uncollected_hlc(r, now->unix_ms);
        after_hlc = after_hlc > r->kept.collected_hlc ? after_hlc : r->kept.collected_hlc;
        kept = store_reset_keeping(s, writer, after_hlc);
    } else {
        store_reset(s, writer);
    }
    replica_restart(r, now);
    r->kept.first_hlc = kept.first_hlc;
    return kept;
}

bool kept_survives(struct replica *r, const struct store_known *floor) {
    uint64_t collected_hlc = floor->rest_hlc;
    for (size_t i = 0; i < floor->count; i++) {
        collected_hlc =
            floor->entries[i].hlc > collected_hlc ? floor->entries[i].hlc : collected_hlc;
    }
    if (r->kept.first_hlc == 0 || collected_hlc < r->kept.first_hlc) {
        return true;
    }
    r->kept.collected_hlc = collected_hlc;
    return false;
}
