/* SPDX-License-Identifier: Apache-2.0 */
/* One round with one old node: write a marker, fetch the snapshot, stage it, and judge the node's progress. */
#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "takeover/internal.h"

/* Any listed instance can produce an empty snapshot, or tombstones, because only values are encrypted under the
 * master secret. The old protocol has one way to prove possession of that secret: to hand it over. */
static RC check_secret(struct takeover_rounds *r, struct takeover_watched *watched,
                       struct status *why) {
    AUTO(secret_close) struct secret secret = { 0 };
    if (!span_equal((struct span){ watched->proved_hash, KEYS_HASH_BYTES },
                    (struct span){ r->hash, KEYS_HASH_BYTES })) {
        TRY(takeover_client_fetch(r->client, &watched->member.instance, r->hash, &secret, why));
        memcpy(watched->proved_hash, r->hash, KEYS_HASH_BYTES);
    }
    return OK;
}

/* Each marker costs one of the old node's rationed nonces. An active node therefore gets only one, which shows
 * before the point of no return that markers work. The snapshots that count are those after the stop. */
static RC mark(struct takeover_rounds *r, struct takeover_watched *watched, struct status *why) {
    if (watched->marker_count != 0 && watched->progress.phase == TAKEOVER_ACTIVE) {
        return OK;
    }
    r->marker.version.count++;
    TRY(takeover_client_mark(r->client, &watched->member.instance, r->hash, &r->marker, why));
    watched->marker_count = r->marker.version.count;
    return OK;
}

/* Succeeds only if a complete, authenticated and current snapshot is staged. */
static RC pull(struct takeover_rounds *r, struct takeover_watched *watched, bool *is_same,
               struct status *why) {
    struct takeover_member *member = &watched->member;
    struct takeover_source source = { .instance_id = member->instance.id, .marker = r->marker };
    struct takeover_staged staged;
    struct span text = SPAN_EMPTY;
    TRY(check_secret(r, watched, why));
    TRY(mark(r, watched, why));
    source.marker.version.count = watched->marker_count;
    TRY(takeover_client_snapshot(r->client, &member->instance, r->hash, &text, why));
    if (takeover_snapshot_open(text, &source.snapshot).err != E_OK) {
        return FAIL(why, MALFORMED, "its response is not a snapshot");
    }
    struct rc rc =
        takeover_snapshot_find_marker(source.snapshot, &source.marker, &r->stored_records.arena);
    if (rc.err == E_NOT_FOUND) {
        watched->marker_count = 0;
        return FAIL(why, BAD_AUTH,
                    "its snapshot is not current: check its clock and the proxy in front of it");
    }
    TRY(rc);
    TRY(takeover_stage_take(&r->stored_records, &source, &staged, why));
    *is_same = !staged.is_changed;
    member->record_count = staged.live_count;
    member->snapshot_bytes = text.len;
    member->findings = staged.findings;
    return OK;
}

/* Returns true if another new node, as far as there is one, has everything that this node has staged. */
static bool is_safe(const struct takeover *t) {
    const struct store_stamp *last = &t->rounds->stored_records.last;
    const struct state_shared *shared = t->cfg.shared;
    (void)state_store_lock(shared->kv);
    bool is_safe =
        replica_has_quorum(shared->replica, last) || replica_acks(shared->replica, last) > 0;
    state_store_unlock(shared->kv, false);
    return is_safe;
}

static const char *note_of(const struct takeover_watched *watched, const struct status *why) {
    const struct takeover_member *member = &watched->member;
    if (member->phase == TAKEOVER_LOST && watched->about.kind == TAKEOVER_SILENT) {
        return "it is stopped and silent, and has given no final snapshot";
    }
    if (member->is_current && member->findings.count > 0) {
        return "some of its records cannot be migrated";
    }
    if (member->is_current) {
        return member->phase == TAKEOVER_DONE
                   ? "all its data has arrived: its enclave may be shut down"
                   : "";
    }
    if (watched->about.kind == TAKEOVER_SILENT) {
        return "it does not respond: if its enclave has exited, stop its instance on chain";
    }
    if (watched->about.kind == TAKEOVER_OLD && !watched->about.has_secret) {
        return "it reports that it has no master secret, and gives no snapshot";
    }
    return why->text;
}

void takeover_follow(struct takeover *t, struct takeover_watched *watched, bool is_listed) {
    struct takeover_member *member = &watched->member;
    struct status why = { 0 };
    char wallet[WALLET_TEXT_BYTES];
    struct takeover_answer answer = { .asked_ms = clock_mono_ms(),
                                      .settle_ms = t->cfg.settle_ms,
                                      .serves = watched->about.serves };
    takeover_progress_list(&watched->progress, is_listed, answer.asked_ms);
    if (watched->progress.phase == TAKEOVER_DONE) {
        return;
    }
    (void)wallet_format(&member->instance.wallet, wallet);
    if (watched->about.kind != TAKEOVER_SILENT) {
        struct rc rc = pull(t->rounds, watched, &answer.is_same, &why);
        answer.is_whole = rc.err == E_OK;
        if (!answer.is_whole) {
            status_complete(&why, rc);
            /* Event takeover.snapshot: A Python or Rust node sent no valid snapshot. */
            LOG_LIMITED(WARN, "takeover.snapshot", "wallet=%s reason=\"%s\"", wallet, why.text);
        }
    }
    answer.is_safe = is_safe(t);
    takeover_progress_answer(&watched->progress, &answer, clock_mono_ms());
    if (member->phase != watched->progress.phase || (answer.is_whole && !member->is_current)) {
        /* Event takeover.member: A Python or Rust node changed its state. */
        LOG(INFO, "takeover.member", "wallet=%s state=%s records=%" PRIu64, wallet,
            takeover_phase_name(watched->progress.phase), member->record_count);
    }
    member->phase = watched->progress.phase;
    member->is_current = answer.is_whole;
    text_copy(note_of(watched, &why), member->note, sizeof(member->note));
}
