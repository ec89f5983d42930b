/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the "takeover" object of /status, from which an operator follows the migration. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/hex.h"
#include "takeover/internal.h"

/* Returns the wallet conflicts or, if not is_conflict, the losses. */
static json_t *findings_array(const struct takeover_findings *findings, bool is_conflict) {
    json_t *rows = json_array();
    for (size_t i = 0; i < findings->count; i++) {
        const struct takeover_finding *row = &findings->at[i];
        if ((row->reason == TAKEOVER_WALLET_CONFLICT) == is_conflict &&
            json_array_append_new(rows,
                                  json_pack("{s:I,s:s,s:I}", "app_id", (json_int_t)row->app_id,
                                            "reason", takeover_reason_name(row->reason), "records",
                                            (json_int_t)row->record_count)) != 0) {
            json_decref(rows);
            return NULL;
        }
    }
    return rows;
}

static json_t *member_object(const struct takeover_member *member) {
    char wallet[WALLET_TEXT_BYTES];
    return json_pack("{s:s,s:s,s:I,s:s,s:b,s:I,s:I,s:o,s:s}", "wallet",
                     wallet_format(&member->instance.wallet, wallet), "url", member->instance.url,
                     "instance_id", (json_int_t)member->instance.id, "state",
                     takeover_phase_name(member->phase), "has_snapshot", (int)member->is_current,
                     "records", (json_int_t)member->record_count, "snapshot_bytes",
                     (json_int_t)member->snapshot_bytes, "unmigratable",
                     findings_array(&member->findings, false), "note", member->note);
}

static json_t *loss_object(const struct takeover_bookkeeping *bookkeeping) {
    const struct takeover_loss *loss = &bookkeeping->loss;
    char id[HEX_TEXT_BYTES(TAKEOVER_LOSS_ID_BYTES)];
    if (loss->record_count == 0 && loss->node_count == 0) {
        return json_null();
    }
    hex_encode((struct span){ loss->id, sizeof(loss->id) }, id);
    return json_pack("{s:s,s:I,s:I,s:o,s:b}", "id", id, "records", (json_int_t)loss->record_count,
                     "nodes", (json_int_t)loss->node_count, "unmigratable",
                     findings_array(&bookkeeping->findings, false), "is_accepted",
                     (int)loss->is_accepted);
}

/* Returns what keeps the takeover from finishing, other than time and the stop of the old instances; or "". */
static const char *obstacle_of(const struct takeover_bookkeeping *bookkeeping) {
    if (bookkeeping->note[0] != '\0') {
        return bookkeeping->note;
    }
    if (bookkeeping->count == 0) {
        return "no old node has been found yet";
    }
    for (size_t i = 0; i < bookkeeping->count; i++) {
        if (!bookkeeping->at[i].is_current && bookkeeping->at[i].phase != TAKEOVER_LOST) {
            return "an old node gives no snapshot: see its note";
        }
    }
    return takeover_loss_is_open(&bookkeeping->loss)
               ? "data would be lost: remove the cause, or have KMSRegistry's owner accept the "
                 "loss with `novakmsctl recovery resume`"
               : "";
}

/* Returns true while an empty bookkeeping is normal: the leader waits for the other members before its first round. */
static bool is_starting(struct takeover *t, const struct takeover_bookkeeping *bookkeeping) {
    const uint64_t start_ms = t->cfg.patience_ms + 2 * (uint64_t)t->cfg.settle_ms;
    (void)pthread_mutex_lock(&t->mutex);
    const bool is_early = !t->was_under_way || clock_mono_ms() - t->began_at_ms < start_ms;
    (void)pthread_mutex_unlock(&t->mutex);
    return is_early && bookkeeping->count == 0 && bookkeeping->note[0] == '\0';
}

static json_t *bookkeeping_object(struct takeover *t,
                                  const struct takeover_bookkeeping *bookkeeping,
                                  bool is_under_way) {
    const char *note = is_under_way ? obstacle_of(bookkeeping) : "";
    bool is_blocked = note[0] != '\0';
    if (is_blocked && is_starting(t, bookkeeping)) {
        note = "waiting for the first snapshots: do not stop an old node yet";
        is_blocked = false;
    }
    json_t *members = json_array();
    for (size_t i = 0; i < bookkeeping->count; i++) {
        if (json_array_append_new(members, member_object(&bookkeeping->at[i])) != 0) {
            json_decref(members);
            return NULL;
        }
    }
    return json_pack("{s:b,s:b,s:s,s:o,s:o,s:o}", "is_under_way", (int)is_under_way, "is_blocked",
                     (int)is_blocked, "note", note, "earlier_nodes", members, "loss",
                     loss_object(bookkeeping), "wallet_conflicts",
                     findings_array(&bookkeeping->findings, true));
}

json_t *takeover_status(struct takeover *takeover) {
    if (takeover == NULL) {
        return json_null();
    }
    struct takeover_bookkeeping *bookkeeping = calloc(1, sizeof(*bookkeeping));
    if (bookkeeping == NULL) {
        return NULL;
    }
    bool is_under_way = takeover_view(takeover, bookkeeping);
    json_t *page = is_under_way || bookkeeping->count > 0
                       ? bookkeeping_object(takeover, bookkeeping, is_under_way)
                       : json_null();
    free(bookkeeping);
    return page;
}
