/* SPDX-License-Identifier: Apache-2.0 */
/* The methods that manage named keys: create, describe, list, rotate, disable and enable. */
#include "features/named_keys/named_keys.h"

#include <inttypes.h>

#include "dispatch/checks.h"
#include "features/named_keys/key_use.h"
#include "state/audit_gaps.h"
#include "state/history.h"
#include "state/moment.h"

/* Keys cannot be deleted, so new keys leave this fraction of the quota to values, locks and secrets. */
#define RESERVE_DIVISOR 4u
/* An app whose values fill the rest may still spend this fraction on keys and secrets. */
#define ALLOWANCE_DIVISOR 16u

/* Checks the name of a key whose record is to be written. */
static bool check_own_record(struct span name, struct status *why) {
    if (child_name_has_context(name)) {
        status_set(
            why, STATUS_INVALID_ARGUMENT,
            "name: a child key has no record; create, rotate or disable the key before the #, "
            "which affects all its children");
        return false;
    }
    return key_use_check_name(name, why);
}

static enum dispatch_outcome describe_stored(struct dispatch_call *call, const char *name,
                                             struct span bytes, Novakms__V1__KeyInfo **out) {
    struct key_record record = { 0 };
    return key_use_parse(bytes, &record, &call->why) ? key_use_describe(call, name, &record, out)
                                                     : DISPATCH_FAILED;
}

static enum dispatch_record_action put(struct dispatch_call *call, const struct key_record *record,
                                       struct span *next) {
    struct writer w = { arena_take(call->arena, KEY_RECORD_BYTES_MAX), 0, KEY_RECORD_BYTES_MAX };
    struct rc rc = w.ptr == NULL ? ERR(NOMEM) : key_record_write(record, &w);
    if (rc.err != E_OK) {
        (void)dispatch_fail_internal(call, rc);
        return DISPATCH_RECORD_REFUSE;
    }
    *next = writer_span(&w);
    return DISPATCH_RECORD_PUT;
}

/* ---- Creating ---- */

/* What a CreateKey keeps while it waits. In its arena. */
struct creation {
    const Novakms__V1__CreateKeyRequest *in;
    struct named_key_id id; /* Of version 1. During a search: the next one to try. */
};

static bool names_generation(const Novakms__V1__CreateKeyRequest *in) {
    return in->optional_generation_case ==
           NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
}

static bool check_create(const Novakms__V1__CreateKeyRequest *in, struct status *why) {
    if (!named_key_is_type(in->type)) {
        status_set(why, STATUS_INVALID_ARGUMENT, "type: is %d; it must be " NAMED_KEY_TYPE_NAMES,
                   (int)in->type);
        return false;
    }
    enum named_key_type type = (enum named_key_type)in->type;
    size_t public_len = named_key_public_len(type);
    size_t expected_len = in->expected_public_key.len;
    const char *problem = named_key_prefix_problem(span_str(in->name), type, in->is_public != 0);
    if (problem != NULL) {
        status_set(why, STATUS_INVALID_ARGUMENT, "name: %s", problem);
        return false;
    }
    if (public_len == 0 && (in->is_public || expected_len > 0)) {
        status_set(why, STATUS_INVALID_ARGUMENT, "%s: a key of type %s has no public key",
                   in->is_public ? "is_public" : "expected_public_key", named_key_type_name(type));
        return false;
    }
    if (expected_len > 0 && expected_len != public_len) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "expected_public_key: has %zu bytes; a public key of type %s has %zu",
                   expected_len, named_key_type_name(type), public_len);
        return false;
    }
    return !names_generation(in) || dispatch_check_generation(in->generation, why);
}

static struct key_record new_record(const struct creation *creation, uint64_t now_unix_ms) {
    const Novakms__V1__CreateKeyRequest *in = creation->in;
    return (struct key_record){ .type = (enum named_key_type)in->type,
                                .is_public = in->is_public != 0,
                                .newest_version = 1,
                                .lowest_enabled_version = 1,
                                .created_unix_ms = now_unix_ms,
                                .changed_unix_ms = now_unix_ms,
                                .run_count = 1,
                                .runs = { { .first_version = 1,
                                            .generation = creation->id.generation } } };
}

/* A change that leaves all versions as they are is no event. */
static bool describe_cb(const struct dispatch_record_change *change,
                        const struct dispatch_value *latest, struct span next,
                        struct audit_event *out) {
    (void)change;
    struct key_record before = { 0 };
    struct key_record after = { 0 };
    if ((latest->is_found && key_record_read(latest->plain, &before).err != E_OK) ||
        key_record_read(next, &after).err != E_OK) {
        return false;
    }
    if (after.newest_version != before.newest_version) {
        out->kind = latest->is_found ? AUDIT_KEY_ROTATED : AUDIT_KEY_CREATED;
        out->number = after.newest_version;
    } else if (after.lowest_enabled_version > before.lowest_enabled_version) {
        out->kind = AUDIT_KEY_DISABLED;
        out->number = after.lowest_enabled_version - 1;
    } else {
        out->kind = AUDIT_KEY_ENABLED;
        out->number = after.lowest_enabled_version;
        return after.lowest_enabled_version < before.lowest_enabled_version;
    }
    return true;
}

static enum dispatch_record_action create_cb(const void *ctx, struct dispatch_call *call,
                                             const struct dispatch_value *latest,
                                             struct span *next) {
    const struct key_record record = new_record(ctx, call->now_unix_ms);
    return latest->is_found ? DISPATCH_RECORD_KEEP : put(call, &record, next);
}

static struct named_key_id first_version(const struct key_use *use,
                                         const Novakms__V1__CreateKeyRequest *in,
                                         uint32_t generation) {
    return (struct named_key_id){ .app_id = use->call->caller->app_id,
                                  .name = use->name,
                                  .type = (enum named_key_type)in->type,
                                  .generation = generation,
                                  .version = 1 };
}

/* As key_use_search, but fails unless it finds the expected public key. */
static enum dispatch_outcome find_expected(const struct key_use *use,
                                           const Novakms__V1__CreateKeyRequest *in, uint32_t lowest,
                                           struct named_key_id *id) {
    bool is_found = false;
    DISPATCH_TRY(
        key_use_search(use, dispatch_span(in->expected_public_key), lowest, id, &is_found));
    if (is_found) {
        return DISPATCH_ANSWERED;
    }
    status_set(&use->call->why, STATUS_FAILED_PRECONDITION,
               "expected_public_key: version 1 has another public key; check the cluster, the "
               "app id, the name, the type and the generation");
    return DISPATCH_FAILED;
}

static enum dispatch_outcome check_expected(const struct key_use *use,
                                            const Novakms__V1__CreateKeyRequest *in,
                                            uint32_t generation) {
    struct named_key_id id = first_version(use, in, generation);
    if (in->expected_public_key.len == 0) {
        return DISPATCH_ANSWERED;
    }
    return dispatch_check_in_use(use->worker, generation, &use->call->why)
               ? find_expected(use, in, generation, &id)
               : DISPATCH_FAILED;
}

/* Checks that the stored use->record describes the key that the request asks for. */
static enum dispatch_outcome check_same(const struct key_use *use,
                                        const Novakms__V1__CreateKeyRequest *in) {
    const struct key_record *record = &use->record;
    const uint32_t generation = key_record_generation(record, 1);
    if (record->type != (enum named_key_type)in->type ||
        record->is_public != (in->is_public != 0)) {
        status_set(&use->call->why, STATUS_ALREADY_EXISTS,
                   "name: the key exists, has the type %s and is %s; choose another name",
                   named_key_type_name(record->type), record->is_public ? "public" : "not public");
        return DISPATCH_FAILED;
    }
    if (names_generation(in) && in->generation != generation) {
        status_set(&use->call->why, STATUS_ALREADY_EXISTS,
                   "generation: is %" PRIu32 ", but the key exists, and its version 1 has "
                   "generation %" PRIu32,
                   in->generation, generation);
        return DISPATCH_FAILED;
    }
    return check_expected(use, in, generation);
}

static bool may_reuse_number(const struct dispatch_worker *worker, uint64_t now_unix_ms,
                             uint32_t generation) {
    struct adoption_history history;
    keys_apps_history(worker->keys, key_use_may_have_lost(worker->shared, now_unix_ms), &history);
    return adoption_may_reuse_version(&history, generation);
}

/* Settles the generation of a key that has no record. */
static enum dispatch_outcome choose_generation(const struct key_use *use,
                                               struct creation *creation) {
    const Novakms__V1__CreateKeyRequest *in = creation->in;
    struct dispatch_call *call = use->call;
    if (names_generation(in)) {
        creation->id.generation = in->generation;
        return dispatch_check_in_use(use->worker, in->generation, &call->why)
                   ? check_expected(use, in, in->generation)
                   : DISPATCH_FAILED;
    }
    if (in->expected_public_key.len > 0) {
        return find_expected(use, in, 0, &creation->id);
    }
    /* The key may have existed in an older generation, and the newest would give another wallet. */
    if (may_reuse_number(use->worker, call->now_unix_ms, 0)) {
        status_set(&call->why, STATUS_FAILED_PRECONDITION,
                   "generation: is required, because the cluster has rotated and has lost data, or "
                   "may have. If "
                   "the key existed, pass its first generation or expected_public_key. For a new "
                   "key, pass the newest generation, %" PRIu32 ". " KEY_USE_ADVICE,
                   creation->id.generation);
        return DISPATCH_FAILED;
    }
    return DISPATCH_ANSWERED;
}

/* Refuses a new key that would use the reserve. A lost key may hold funds, so it must be able to come back: its
 * public key shows that it has existed, and the app's owner needs no evidence. */
static enum dispatch_outcome check_room(const struct key_use *use,
                                        const Novakms__V1__CreateKeyRequest *in) {
    const struct state_shared *shared = use->worker->shared;
    const uint64_t quota_bytes = state_store_cfg(shared->kv)->app_bytes_max;
    const struct store_usage usage =
        store_app_usage(state_store_lock(shared->kv), use->call->caller->app_id);
    state_store_unlock(shared->kv, false);
    const bool is_by_owner = use->call->caller->issued_unix_ms != 0;
    if (usage.charged_bytes < quota_bytes - quota_bytes / RESERVE_DIVISOR ||
        usage.internal_bytes < quota_bytes / ALLOWANCE_DIVISOR || in->expected_public_key.len > 0 ||
        is_by_owner) {
        return DISPATCH_ANSWERED;
    }
    status_set(&use->call->why, STATUS_RESOURCE_EXHAUSTED,
               "the app uses %" PRIu64 " of its %" PRIu64 " bytes (MAX_APP_STORAGE), and the rest "
               "is reserved for values, locks and secrets, because keys cannot be deleted. Use "
               "child keys (NAME#CONTEXT) of an existing key, which need no storage",
               usage.charged_bytes, quota_bytes);
    return DISPATCH_FAILED;
}

/* Returns NULL without memory. */
static struct creation *creation_of(const struct key_use *use,
                                    const Novakms__V1__CreateKeyRequest *in) {
    struct creation *creation = use->call->written.kept;
    if (creation == NULL && (creation = arena_take(use->call->arena, sizeof(*creation))) != NULL) {
        *creation =
            (struct creation){ in, first_version(use, in, keys_apps_newest(use->worker->keys)) };
        use->call->written.kept = creation;
    }
    return creation;
}

enum dispatch_outcome named_keys_create_key(struct dispatch_worker *worker,
                                            struct dispatch_call *call,
                                            const Novakms__V1__CreateKeyRequest *in,
                                            Novakms__V1__CreateKeyResponse *out) {
    struct key_use use = { .worker = worker, .call = call, .name = span_str(in->name) };
    if (!check_create(in, &call->why) || !check_own_record(use.name, &call->why)) {
        return DISPATCH_FAILED;
    }
    struct creation *creation = creation_of(&use, in);
    if (creation == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    /* Applications call this at every start, so an existing key needs no conditional write. */
    if (call->agreements == NULL) {
        DISPATCH_TRY(key_use_find(&use, true));
        DISPATCH_TRY(use.is_found ? check_same(&use, in) : choose_generation(&use, creation));
        DISPATCH_TRY(use.is_found ? DISPATCH_ANSWERED : check_room(&use, in));
    }
    if (!use.is_found) {
        const struct dispatch_record_change change = { .id = { DISPATCH_RECORD_KEY, use.name },
                                                       .describe = describe_cb,
                                                       .decide = create_cb,
                                                       .ctx = creation };
        struct dispatch_record_changed changed = { 0 };
        DISPATCH_TRY(dispatch_record_change(worker, call, &change, &changed));
        if (!key_use_parse(changed.plain, &use.record, &call->why)) {
            return DISPATCH_FAILED;
        }
        DISPATCH_TRY(changed.existed ? check_same(&use, in) : DISPATCH_ANSWERED);
        out->created = !changed.existed;
    }
    return key_use_describe(call, in->name, &use.record, &out->key);
}

/* ---- Reading ---- */

static RC read_survival(const struct state_shared *shared, uint64_t *unix_ms) {
    struct replica_now now;
    struct replica_state state;
    const struct store *store = state_lock_now(shared, &now);
    replica_own_state(shared->replica, store, &now, &state);
    state_store_unlock(shared->kv, false);
    const struct state_own own = { shared, state.secret_hash, now.unix_ms };
    return audit_gaps_survived(&own, unix_ms);
}

enum dispatch_outcome named_keys_describe_key(struct dispatch_worker *worker,
                                              struct dispatch_call *call,
                                              const Novakms__V1__DescribeKeyRequest *in,
                                              Novakms__V1__DescribeKeyResponse *out) {
    struct key_use use = { .worker = worker, .call = call, .name = span_str(in->name) };
    DISPATCH_TRY(key_use_read(&use, true));
    if (state_history_has_loss(worker->shared, call->now_unix_ms)) {
        const struct rc rc = read_survival(worker->shared, &out->survived_unix_ms);
        if (rc.err != E_OK) {
            return dispatch_fail_internal(call, rc);
        }
    }
    return key_use_describe(call, in->name, &use.record, &out->key);
}

enum dispatch_outcome named_keys_list_keys(struct dispatch_worker *worker,
                                           struct dispatch_call *call,
                                           const Novakms__V1__ListKeysRequest *in,
                                           Novakms__V1__ListKeysResponse *out) {
    struct dispatch_record_id after = { DISPATCH_RECORD_KEY, span_str(in->after) };
    struct dispatch_record_page page = { 0 };
    if (after.name.len > 0 && !named_key_is_name(after.name) &&
        !dispatch_check_name("after", after.name, &call->why)) {
        return DISPATCH_FAILED;
    }
    if (after.name.len == 0 && !in->include_all) {
        after.name = SPAN_LIT("/"); /* It sorts after the prefixes, and before all other names. */
    }
    DISPATCH_TRY(dispatch_record_list(worker, call, &after, in->limit, &page));
    out->keys = arena_take(call->arena, page.count * sizeof(Novakms__V1__KeyInfo *));
    if (out->keys == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    for (size_t i = 0; i < page.count; i++) {
        const struct dispatch_record *record = &page.records[i];
        DISPATCH_TRY(describe_stored(call, record->name, record->plain, &out->keys[i]));
    }
    out->n_keys = page.count;
    out->has_more = page.has_more;
    return DISPATCH_ANSWERED;
}

/* ---- Changing versions ---- */

/* A change of an existing key. */
struct edit {
    const char *name;
    uint32_t version;
    uint64_t issued_unix_ms; /* The time of the call, or of the owner's signature. */
    /* Changes *record and returns PUT, or returns KEEP, or sets *why and returns REFUSE. */
    enum dispatch_record_action (*apply)(const struct edit *edit, struct key_record *record,
                                         struct status *why);
    /* Of a rotation: the request's generation if is_named, otherwise this node's newest. */
    uint32_t generation;
    bool is_named;
    bool confirms_reuse;
    bool is_by_owner;
    const struct dispatch_worker *worker;
};

static uint64_t later(uint64_t a_ms, uint64_t b_ms) {
    return a_ms > b_ms ? a_ms : b_ms;
}

static enum dispatch_record_action edit_cb(const void *ctx, struct dispatch_call *call,
                                           const struct dispatch_value *latest, struct span *next) {
    const struct edit *edit = ctx;
    struct key_record record = { 0 };
    if (!latest->is_found) {
        key_use_explain_missing(&call->why);
        return DISPATCH_RECORD_REFUSE;
    }
    if (!key_use_parse(latest->plain, &record, &call->why)) {
        return DISPATCH_RECORD_REFUSE;
    }
    const struct key_record before = record;
    enum dispatch_record_action action = edit->apply(edit, &record, &call->why);
    if (record.newest_version != before.newest_version ||
        record.lowest_enabled_version != before.lowest_enabled_version) {
        record.changed_unix_ms = later(call->now_unix_ms, record.changed_unix_ms + 1);
    }
    return action == DISPATCH_RECORD_PUT ? put(call, &record, next) : action;
}

static enum dispatch_outcome edit_key(struct dispatch_worker *worker, struct dispatch_call *call,
                                      const struct edit *edit, Novakms__V1__KeyInfo **out) {
    /* A full quota must not keep a key in a leaked generation. A record grows by one run for each. */
    const struct dispatch_record_change change = {
        .id = { DISPATCH_RECORD_KEY, span_str(edit->name) },
        .describe = describe_cb,
        .decide = edit_cb,
        .ctx = edit,
        .ignores_quota = true,
        .has_priority = edit->is_by_owner,
        .detail = edit->confirms_reuse ? SPAN_LIT("confirm_reuse=yes") : SPAN_EMPTY,
    };
    struct dispatch_record_changed changed = { 0 };
    if (!check_own_record(change.id.name, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(dispatch_record_change(worker, call, &change, &changed));
    return describe_stored(call, edit->name, changed.plain, out);
}

static enum dispatch_record_action rotate(const struct edit *edit, struct key_record *record,
                                          struct status *why) {
    if (edit->version != 0 && edit->version != record->newest_version) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "from_version: is %" PRIu32 "; the key's newest version is %" PRIu32,
                   edit->version, record->newest_version);
        return DISPATCH_RECORD_REFUSE;
    }
    if (record->newest_version == KEY_RECORD_VERSION_MAX) {
        status_set(
            why, STATUS_FAILED_PRECONDITION,
            "name: the key has %u versions, the most that a key can have; create another key",
            KEY_RECORD_VERSION_MAX);
        return DISPATCH_RECORD_REFUSE;
    }
    const uint32_t previous = key_record_newest_generation(record);
    if (edit->is_named && edit->generation < previous) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "generation: is %" PRIu32 ", but the key's newest version already has "
                   "generation %" PRIu32,
                   edit->generation, previous);
        return DISPATCH_RECORD_REFUSE;
    }
    if (!edit->confirms_reuse && may_reuse_number(edit->worker, edit->issued_unix_ms, previous)) {
        /* Not FAILED_PRECONDITION, which callers take to mean that another instance has rotated. */
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "confirm_reuse: is required, because after a loss of data "
                   "version %" PRIu32 " may have existed as another key. "
                   "Pass confirm_reuse (--confirm-reuse), from_version %" PRIu32
                   ", and the generation that the version had, or %" PRIu32
                   " if it is new. " KEY_USE_ADVICE,
                   record->newest_version + 1, record->newest_version,
                   keys_apps_newest(edit->worker->keys));
        return DISPATCH_RECORD_REFUSE;
    }
    /* This node may not use the previous version's generation yet. */
    key_record_add_version(record, edit->generation > previous ? edit->generation : previous);
    return DISPATCH_RECORD_PUT;
}

enum dispatch_outcome named_keys_rotate_key(struct dispatch_worker *worker,
                                            struct dispatch_call *call,
                                            const Novakms__V1__RotateKeyRequest *in,
                                            Novakms__V1__RotateKeyResponse *out) {
    const bool is_named = in->optional_generation_case ==
                          NOVAKMS__V1__ROTATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
    const struct edit edit = {
        .name = in->name,
        .version = in->from_version,
        .issued_unix_ms = call->now_unix_ms,
        .apply = rotate,
        .generation = is_named ? in->generation : keys_apps_newest(worker->keys),
        .is_named = is_named,
        .confirms_reuse = in->confirm_reuse != 0,
        .worker = worker,
    };
    if (named_key_is_imported(span_str(in->name))) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "name: an imported key has only one version; move its funds to another key");
        return DISPATCH_FAILED;
    }
    if (edit.confirms_reuse && (!is_named || in->from_version == 0)) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "confirm_reuse: needs from_version and generation");
        return DISPATCH_FAILED;
    }
    if (!dispatch_check_generation(edit.generation, &call->why) ||
        !dispatch_check_in_use(worker, edit.generation, &call->why)) {
        return DISPATCH_FAILED;
    }
    return edit_key(worker, call, &edit, &out->key);
}

static enum dispatch_outcome fail_no_version(struct dispatch_call *call) {
    status_set(&call->why, STATUS_INVALID_ARGUMENT, "version: is required; it must be 1 or more");
    return DISPATCH_FAILED;
}

/* A request records its time even if it changes no version, so that an older request of the
 * opposite kind cannot take effect afterwards. */
static enum dispatch_record_action note_issued(const struct edit *edit, bool changes_versions,
                                               uint64_t *last_unix_ms) {
    const bool is_repeated = !changes_versions && edit->issued_unix_ms <= *last_unix_ms;
    *last_unix_ms = later(*last_unix_ms, edit->issued_unix_ms);
    return is_repeated ? DISPATCH_RECORD_KEEP : DISPATCH_RECORD_PUT;
}

static enum dispatch_record_action disable(const struct edit *edit, struct key_record *record,
                                           struct status *why) {
    if (!key_use_check_exists(record, edit->version, why)) {
        return DISPATCH_RECORD_REFUSE;
    }
    const bool changes_versions = edit->version >= record->lowest_enabled_version;
    if (changes_versions) {
        record->lowest_enabled_version = edit->version + 1;
        /* It follows the last enable, even if that signer's clock was ahead. */
        record->disabled_unix_ms = later(record->enabled_unix_ms, record->disabled_unix_ms);
    }
    return note_issued(edit, changes_versions, &record->disabled_unix_ms);
}

enum dispatch_outcome named_keys_disable_key(struct dispatch_worker *worker,
                                             struct dispatch_call *call,
                                             const Novakms__V1__DisableKeyRequest *in,
                                             Novakms__V1__DisableKeyResponse *out) {
    const struct edit edit = { .name = in->name,
                               .version = in->version,
                               .issued_unix_ms = call->now_unix_ms,
                               .apply = disable };
    return in->version == 0 ? fail_no_version(call) : edit_key(worker, call, &edit, &out->key);
}

static enum dispatch_record_action refuse_outdated(const char *change, struct status *why) {
    status_set(why, STATUS_FAILED_PRECONDITION,
               "the key was %s after this request was issued; sign a new request", change);
    return DISPATCH_RECORD_REFUSE;
}

static enum dispatch_record_action owner_disable(const struct edit *edit, struct key_record *record,
                                                 struct status *why) {
    const bool changes_versions = edit->version >= record->lowest_enabled_version;
    if (!key_use_check_exists(record, edit->version, why)) {
        return DISPATCH_RECORD_REFUSE;
    }
    if (changes_versions && edit->issued_unix_ms <= record->enabled_unix_ms) {
        return refuse_outdated("enabled", why);
    }
    record->lowest_enabled_version =
        changes_versions ? edit->version + 1 : record->lowest_enabled_version;
    return note_issued(edit, changes_versions, &record->disabled_unix_ms);
}

static enum dispatch_record_action owner_enable(const struct edit *edit, struct key_record *record,
                                                struct status *why) {
    const bool changes_versions = edit->version < record->lowest_enabled_version;
    if (!key_use_check_exists(record, edit->version, why)) {
        return DISPATCH_RECORD_REFUSE;
    }
    if (changes_versions && edit->issued_unix_ms <= record->disabled_unix_ms) {
        return refuse_outdated("disabled", why);
    }
    record->lowest_enabled_version =
        changes_versions ? edit->version : record->lowest_enabled_version;
    return note_issued(edit, changes_versions, &record->enabled_unix_ms);
}

enum dispatch_outcome named_keys_switch_key(struct dispatch_worker *worker,
                                            struct dispatch_call *call,
                                            const struct named_keys_key_switch *in,
                                            Novakms__V1__KeyInfo **out) {
    const struct edit edit = { .name = in->name,
                               .version = in->version,
                               .issued_unix_ms = in->issued_unix_ms,
                               .is_by_owner = true,
                               .apply = in->is_enable ? owner_enable : owner_disable };
    return in->version == 0 ? fail_no_version(call) : edit_key(worker, call, &edit, out);
}
