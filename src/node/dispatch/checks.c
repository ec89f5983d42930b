/* SPDX-License-Identifier: Apache-2.0 */
/* Validates the fields of KmsService requests (checks.h). */
#include "dispatch/checks.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/text.h"
#include "replica/voters.h"

/* Reserved for the key that encrypts stored values. */
#define RESERVED_PATH "data_key"

static bool check_path(const struct dispatch_worker *worker, struct span path, struct status *why) {
    uint32_t bytes_max =
        worker->takes_old_paths ? DISPATCH_OLD_PATH_BYTES_MAX : DISPATCH_PATH_BYTES_MAX;
    if (path.len == 0 || path.len > bytes_max) {
        status_set(why, STATUS_INVALID_ARGUMENT, "path: has %zu bytes; it must have 1 to %u",
                   path.len, bytes_max);
    } else if (!span_is_utf8(path)) {
        status_set(why, STATUS_INVALID_ARGUMENT, "path: must be well-formed UTF-8");
    } else if (text_is_blank(path)) {
        status_set(why, STATUS_INVALID_ARGUMENT, "path: must not be only white space");
    } else if (!worker->takes_old_paths && span_equal(path, SPAN_LIT(RESERVED_PATH))) {
        status_set(why, STATUS_INVALID_ARGUMENT, "path: \"" RESERVED_PATH "\" is reserved");
    } else {
        return true;
    }
    return false;
}

bool dispatch_check_derive(const struct dispatch_worker *worker,
                           const Novakms__V1__DeriveRequest *in, struct status *why) {
    uint32_t context_bytes_max =
        worker->takes_old_paths ? DISPATCH_OLD_PATH_BYTES_MAX : DISPATCH_CONTEXT_BYTES_MAX;
    if (!check_path(worker, dispatch_span(in->path), why)) {
        return false;
    }
    if (in->context.len > context_bytes_max) {
        status_set(why, STATUS_INVALID_ARGUMENT, "context: has %zu bytes; it must have at most %u",
                   in->context.len, context_bytes_max);
    } else if (in->length > KDF_KEY_BYTES_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "length: is %" PRIu32 "; it must be 1 to %d, or 0 for %u", in->length,
                   KDF_KEY_BYTES_MAX, DISPATCH_KEY_LENGTH_DEFAULT);
    } else if (in->kdf != NOVAKMS__V1__KDF__KDF_NOVA_V1 &&
               in->kdf != NOVAKMS__V1__KDF__KDF_NOVA_V2) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "kdf: is %d; it must be KDF_NOVA_V1 (0) or KDF_NOVA_V2 (1)", (int)in->kdf);
    } else {
        return dispatch_check_generation(in->generation, why);
    }
    return false;
}

bool dispatch_check_generation(uint32_t generation, struct status *why) {
    if (generation <= GENERATION_MAX) {
        return true;
    }
    status_set(why, STATUS_INVALID_ARGUMENT, "generation: is %" PRIu32 "; it must be 0 to %u",
               generation, GENERATION_MAX);
    return false;
}

bool dispatch_check_in_use(const struct dispatch_worker *worker, uint32_t generation,
                           struct status *why) {
    if (keys_apps_has_generation(worker->keys, generation)) {
        return true;
    }
    status_set(why, STATUS_UNAVAILABLE,
               "this node does not use generation %" PRIu32
               " of the master secret; its newest is %" PRIu32
               ". Check the number, or try again if a rotation is under way",
               generation, keys_apps_newest(worker->keys));
    return false;
}

bool dispatch_check_key(struct span key, struct status *why) {
    if (key.len >= 1 && key.len <= STORE_KEY_BYTES_MAX) {
        return true;
    }
    status_set(why, STATUS_INVALID_ARGUMENT, "key: has %zu bytes; it must have 1 to %d", key.len,
               STORE_KEY_BYTES_MAX);
    return false;
}

bool dispatch_check_value(struct span value, uint64_t value_bytes_max, struct status *why) {
    if (value.len <= value_bytes_max) {
        return true;
    }
    status_set(why, STATUS_RESOURCE_EXHAUSTED, "value: has %zu bytes; MAX_VALUE_SIZE is %" PRIu64,
               value.len, value_bytes_max);
    return false;
}

bool dispatch_check_ttl(uint64_t ttl_ms, struct status *why) {
    if (ttl_ms <= STORE_TTL_MS_MAX) {
        return true;
    }
    status_set(why, STATUS_INVALID_ARGUMENT,
               "ttl_ms: is %" PRIu64 "; it must be at most %" PRIu64 " (10 years), or 0 for never",
               ttl_ms, (uint64_t)STORE_TTL_MS_MAX);
    return false;
}

static uint32_t other_count(const struct state_shared *shared) {
    (void)state_store_lock(shared->kv);
    uint32_t count = replica_other_count(shared->replica);
    state_store_unlock(shared->kv, false);
    return count;
}

/* Longer than a reconnection takes, so that writes still wait through one. */
#define UNACKNOWLEDGED_MS 2000u

static bool is_still_awaited(const struct dispatch_worker *worker, const struct store *store) {
    return worker->awaited_at_ms != 0 && store_covers(store, &worker->awaited_write) &&
           !replica_has_quorum(worker->shared->replica, &worker->awaited_write);
}

void dispatch_note_awaited(struct dispatch_worker *worker, const struct store *store,
                           const struct store_stamp *stamp) {
    if (!is_still_awaited(worker, store)) {
        worker->awaited_write = *stamp;
        worker->awaited_at_ms = clock_mono_ms();
    }
}

/* Failed pulls alone do not show that a write would fail, because members acknowledge over their own connections.
 * But they acknowledge in order, so no write succeeds before an earlier one. The caller holds the store's lock. */
static bool check_acknowledged(const struct dispatch_worker *worker, const struct store *store,
                               struct status *why) {
    if (clock_mono_ms() - worker->awaited_at_ms < UNACKNOWLEDGED_MS ||
        !is_still_awaited(worker, store)) {
        return true;
    }
    struct voters_health health;
    replica_health(worker->shared->replica, &health);
    if (!health.can_write) {
        status_set(why, STATUS_UNAVAILABLE,
                   "only %" PRIu32 " of %" PRIu32
                   " voters respond, and an earlier write is still unacknowledged",
                   health.working_count, health.count);
    }
    return health.can_write;
}

/* The message goes to the client; operators find the cause in /status. */
static bool check_quorum(const struct dispatch_worker *worker, struct status *why) {
    const struct state_shared *shared = worker->shared;
    const struct store *store = state_store_lock(shared->kv);
    bool can = replica_can_agree(shared->replica, why) && check_acknowledged(worker, store, why);
    state_store_unlock(shared->kv, false);
    if (!can) {
        status_lead(why, "durability: QUORUM cannot be met here: ");
    }
    return can;
}

bool dispatch_check_durability(const struct dispatch_worker *worker,
                               Novakms__V1__Durability durability, struct status *why) {
    switch ((int)durability) { /* Any number arrives, so this is no switch over the enum. */
    case NOVAKMS__V1__DURABILITY__DURABILITY_LOCAL:
        return true;
    case NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM: /* One member is its own majority. */
        return check_quorum(worker, why);
    case NOVAKMS__V1__DURABILITY__DURABILITY_ONE_PEER:
        if (other_count(worker->shared) > 0) {
            return true;
        }
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "durability: the cluster has no other member, so ONE_PEER cannot be met; "
                   "nothing was stored");
        return false;
    default:
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "durability: is %d; it must be LOCAL (0), ONE_PEER (1) or QUORUM (2)",
                   (int)durability);
        return false;
    }
}

bool dispatch_check_batch(const char *field, size_t count, struct status *why) {
    if (count >= 1 && count <= DISPATCH_BATCH_COUNT_MAX) {
        return true;
    }
    status_set(why, STATUS_INVALID_ARGUMENT, "%s: has %zu entries; it must have 1 to %u", field,
               count, DISPATCH_BATCH_COUNT_MAX);
    return false;
}

bool dispatch_check_stamp(const char *field, const Novakms__V1__Stamp *stamp,
                          const struct dispatch_stamp_cfg *cfg, struct store_stamp *out,
                          struct status *why) {
    *out = STORE_STAMP_NONE;
    if (stamp == NULL || (stamp->hlc == 0 && stamp->writer.len == 0)) {
        return true;
    }
    if (stamp->writer.len != STORE_WRITER_BYTES) {
        status_set(why, STATUS_INVALID_ARGUMENT, "%s: its writer has %zu bytes; it must have %d",
                   field, stamp->writer.len, STORE_WRITER_BYTES);
        return false;
    }
    if (store_hlc_is_future(stamp->hlc, cfg->now_unix_ms, cfg->skew_max_ms)) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "%s: is dated more than %" PRIu64
                   " ms (MAX_CLOCK_SKEW_MS) ahead of this node's clock",
                   field, cfg->skew_max_ms);
        return false;
    }
    out->hlc = stamp->hlc;
    memcpy(out->writer, stamp->writer.data, STORE_WRITER_BYTES);
    return true;
}
