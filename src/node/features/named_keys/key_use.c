/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a named key's record, and applies its rules to a version (key_use.h). */
#include "features/named_keys/key_use.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "dispatch/audit_calls.h"
#include "dispatch/checks.h"
#include "formats/wrapped_key.h"
#include "state/history.h"

bool key_use_may_have_lost(const struct state_shared *shared, uint64_t now_unix_ms) {
    (void)state_store_lock(shared->kv);
    const bool has_lost_majority = replica_has_lost_majority(shared->replica);
    state_store_unlock(shared->kv, false);
    return has_lost_majority || state_history_has_loss(shared, now_unix_ms);
}

/* Moves a final /TYPE from the selector to use->type. A lost key's name may since have gone to another type. */
static bool take_type(struct key_use *use, struct span *selector) {
    const uint8_t *slash = memchr(selector->ptr, '/', selector->len);
    if (slash == NULL) {
        return true;
    }
    const struct span name = { slash + 1, selector->len - (size_t)(slash - selector->ptr) - 1 };
    selector->len -= name.len + 1;
    if (named_key_type_parse(name, &use->type).err != E_OK) {
        status_set(&use->call->why, STATUS_INVALID_ARGUMENT,
                   "name: the type after @ and / must be " NAMED_KEY_TYPE_NAMES);
        return false;
    }
    return true;
}

/* Clients take the usual messages about a name with a prefix for those of an older node. */
bool key_use_check_name(struct span name, struct status *why) {
    if (child_name_is_key(name)) {
        return true;
    }
    if (named_key_has_prefix(name)) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "name: a key's name must follow the prefix, with at most 128 bytes in total. "
                   "Only a key under .export/ has children: " CHILD_NAME_RULE);
    } else if (child_name_has_context(name)) {
        status_set(why, STATUS_INVALID_ARGUMENT, "name: a child key is " CHILD_NAME_RULE);
    } else {
        return dispatch_check_name("name", name, why);
    }
    return false;
}

/* Joins the name and the context that surround a child's selector. */
static enum dispatch_outcome join_child(struct key_use *use) {
    struct writer name = { arena_take(use->call->arena, CHILD_NAME_BYTES_MAX), 0,
                           CHILD_NAME_BYTES_MAX };
    if (name.ptr == NULL) {
        return dispatch_fail_internal(use->call, ERR(NOMEM));
    }
    if (child_name_drop_selector(use->name, &name).err != E_OK) {
        (void)key_use_check_name(use->name, &use->call->why); /* It is too long. */
        return DISPATCH_FAILED;
    }
    use->name = writer_span(&name);
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome key_use_take_selector(struct key_use *use) {
    const struct span head = child_name_parent(use->name);
    const uint8_t *at = head.len == 0 ? NULL : memchr(head.ptr, '@', head.len);
    if (at == NULL) {
        return DISPATCH_ANSWERED;
    }
    const size_t name_len = (size_t)(at - use->name.ptr);
    struct span selector = { at + 1, head.len - name_len - 1 };
    uint64_t generation = 0;
    if (!take_type(use, &selector)) {
        return DISPATCH_FAILED;
    }
    if (selector.len > 2 && selector.ptr[1] == 'x' && hex_check_prefixed(&selector)) {
        use->public_key_hex = selector;
    } else if (bytes_parse_decimal(selector, GENERATION_MAX, &generation).err != E_OK) {
        status_set(
            &use->call->why, STATUS_INVALID_ARGUMENT,
            "name: @ must be followed by a generation from 0 to 128, or by 0x and a public key");
        return DISPATCH_FAILED;
    }
    use->has_selector = true;
    use->generation = (uint32_t)generation;
    if (head.len < use->name.len) {
        return join_child(use);
    }
    use->name.len = name_len;
    return DISPATCH_ANSWERED;
}

bool key_use_parse(struct span bytes, struct key_record *out, struct status *why) {
    struct rc rc = key_record_read(bytes, out);
    if (rc.err == E_FUTURE) {
        status_set(why, STATUS_UNAVAILABLE,
                   "name: the key's record is of a later release; use an upgraded node");
    } else if (rc.err != E_OK) {
        status_set(why, STATUS_DATA_LOSS, "name: the key's record is damaged");
    }
    return rc.err == E_OK;
}

enum dispatch_outcome key_use_find(struct key_use *use, bool is_fresh) {
    const struct dispatch_record_id id = { DISPATCH_RECORD_KEY, child_name_parent(use->name) };
    struct dispatch_value value = { 0 };
    if (!key_use_check_name(use->name, &use->call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(dispatch_record_read(use->worker, use->call, &id, is_fresh, &value));
    use->is_found = value.is_found;
    return !value.is_found || key_use_parse(value.plain, &use->record, &use->call->why)
               ? DISPATCH_ANSWERED
               : DISPATCH_FAILED;
}

void key_use_explain_missing(struct status *why) {
    status_set(why, STATUS_NOT_FOUND, "name: the app has no such key; create it first");
}

enum dispatch_outcome key_use_read(struct key_use *use, bool is_fresh) {
    DISPATCH_TRY(key_use_find(use, is_fresh));
    if (!use->is_found) {
        key_use_explain_missing(&use->call->why);
        return DISPATCH_FAILED;
    }
    use->is_retyped = use->type != NAMED_KEY_SIGNER && use->type != use->record.type;
    /* Another signing type stays reachable, so that a wrongly recreated record locks no funds. */
    if (use->is_retyped && named_key_has_prefix(use->name) && !named_key_can_sign(use->type)) {
        status_set(&use->call->why, STATUS_NOT_FOUND,
                   "name: a key under .export/ or .import/ only signs");
        return DISPATCH_FAILED;
    }
    use->record.type = use->is_retyped ? use->type : use->record.type;
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome key_use_refresh(struct key_use *use, uint32_t lowest, uint32_t highest) {
    const struct key_record *record = &use->record;
    bool is_usable = !key_record_is_all_disabled(record) && highest <= record->newest_version &&
                     (lowest == 0 || lowest >= record->lowest_enabled_version);
    return is_usable ? DISPATCH_ANSWERED : key_use_read(use, true);
}

enum dispatch_outcome key_use_fail_type(const struct key_use *use, const char *what) {
    status_set(&use->call->why, STATUS_FAILED_PRECONDITION, "name: a key of type %s cannot %s",
               named_key_type_name(use->record.type), what);
    return DISPATCH_FAILED;
}

bool key_use_check_exists(const struct key_record *record, uint32_t version, struct status *why) {
    if (version <= record->newest_version) {
        return true;
    }
    status_set(why, STATUS_NOT_FOUND, "version: is %" PRIu32 "; the key's newest is %" PRIu32,
               version, record->newest_version);
    return false;
}

bool key_use_check_enabled(const struct key_record *record, uint32_t version, struct status *why) {
    if (key_record_is_all_disabled(record)) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "all versions of the key are disabled; only the app's owner can enable them");
    } else if (version < record->lowest_enabled_version) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "version %" PRIu32 " of the key is disabled; only the app's owner can enable it",
                   version);
    } else {
        return true;
    }
    return false;
}

struct named_key_id key_use_id(const struct key_use *use, uint32_t version) {
    const uint32_t generation =
        use->has_selector ? use->generation : key_record_generation(&use->record, version);
    return (struct named_key_id){ .app_id = use->call->caller->app_id,
                                  .name = use->name,
                                  .type = use->record.type,
                                  .generation = generation,
                                  .version = version };
}

enum dispatch_outcome key_use_search(const struct key_use *use, struct span public_key,
                                     uint32_t lowest, struct named_key_id *id, bool *is_found) {
    if (named_key_is_imported(use->name)) {
        status_set(&use->call->why, STATUS_INVALID_ARGUMENT,
                   "name: an imported key cannot be found by its public key; name its generation");
        return DISPATCH_FAILED;
    }
    for (*is_found = false;; id->generation--) {
        if (keys_apps_has_generation(use->worker->keys, id->generation)) {
            struct keys_named_key *key = NULL;
            DISPATCH_TRY(dispatch_take_turn(use->worker, use->call));
            struct rc rc = keys_named_get(use->worker->named, id, &key);
            if (rc.err != E_OK) {
                return dispatch_fail_internal(use->call, rc);
            }
            *is_found = span_equal(named_key_public(&key->key), public_key);
        }
        if (*is_found || id->generation <= lowest) {
            return DISPATCH_ANSWERED;
        }
    }
}

/* What a call keeps of its search for a selector's public key. In its arena. */
struct search {
    struct named_key_id id;
    bool is_found;
};

enum dispatch_outcome key_use_resolve(struct key_use *use, uint32_t version) {
    struct dispatch_call *call = use->call;
    uint8_t bytes[NAMED_KEY_PUBLIC_BYTES_MAX] = { 0 };
    const struct span public_key = { bytes, named_key_public_len(use->record.type) };
    if (use->has_selector && (version == 0 || version > KEY_RECORD_VERSION_MAX)) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "version: is required for a name with @; it must be 1 to %u",
                   KEY_RECORD_VERSION_MAX);
        return DISPATCH_FAILED;
    }
    if (use->public_key_hex.len == 0) {
        return DISPATCH_ANSWERED;
    }
    if (hex_decode(use->public_key_hex, bytes, public_key.len).err != E_OK) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "name: the public key after @ has %zu bytes; one of type %s has %zu",
                   use->public_key_hex.len / 2, named_key_type_name(use->record.type),
                   public_key.len);
        return DISPATCH_FAILED;
    }
    struct search *search = call->written.kept;
    if (search == NULL) {
        search = arena_take(call->arena, sizeof(*search));
        if (search == NULL) {
            return dispatch_fail_internal(call, ERR(NOMEM));
        }
        use->generation = keys_apps_newest(use->worker->keys);
        *search = (struct search){ .id = key_use_id(use, version) };
        call->written.kept = search;
    }
    if (!search->is_found) {
        DISPATCH_TRY(key_use_search(use, public_key, 0, &search->id, &search->is_found));
    }
    if (!search->is_found) {
        status_set(&call->why, STATUS_NOT_FOUND,
                   "name: version %" PRIu32
                   " has that public key in no generation that this node uses",
                   version);
        return DISPATCH_FAILED;
    }
    use->generation = search->id.generation;
    return DISPATCH_ANSWERED;
}

/* A selector reaches versions that the record lacks, but not the keys that later rotations will add: a compromised
 * instance could sign with them in advance. A caller who knows a public key shows that it has existed. */
static bool check_reachable(const struct key_use *use, uint32_t version, struct status *why) {
    if (!use->has_selector || (version > 1 && named_key_is_imported(use->name))) {
        return key_use_check_exists(&use->record, version, why);
    }
    const bool is_used = version <= use->record.newest_version;
    if (use->public_key_hex.len > 0 ||
        (is_used && !use->is_retyped &&
         use->generation == key_record_generation(&use->record, version))) {
        return true;
    }
    /* A development node does not notice its losses. */
    const struct state_shared *shared = use->worker->shared;
    if (shared->is_on_chain && !key_use_may_have_lost(shared, use->call->now_unix_ms)) {
        status_set(why, STATUS_NOT_FOUND,
                   "name: the key's record has no such version %" PRIu32
                   ", and the cluster knows of no loss of data. If the key has existed, put its "
                   "public key after the @",
                   version);
        return false;
    }
    if (is_used || use->is_retyped || use->generation < keys_apps_newest(use->worker->keys)) {
        return true;
    }
    status_set(
        why, STATUS_NOT_FOUND,
        "version: is %" PRIu32 "; the key's newest is %" PRIu32
        ". If the version was lost, put its public key after the @, or rotate the key up to it",
        version, use->record.newest_version);
    return false;
}

enum dispatch_outcome key_use_select(struct key_use *use, uint32_t version,
                                     struct named_key_id *id) {
    struct status *why = &use->call->why;
    if (version == 0 && child_name_has_context(use->name)) {
        status_set(
            why, STATUS_INVALID_ARGUMENT,
            "version: is required for a child key, because a rotation would otherwise change "
            "every child's public key; the first version is 1");
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(key_use_refresh(use, version, version));
    *id = key_use_id(use, version == 0 ? use->record.newest_version : version);
    return check_reachable(use, id->version, why) &&
                   key_use_check_enabled(&use->record, id->version, why)
               ? DISPATCH_ANSWERED
               : DISPATCH_FAILED;
}

/* Counts a use of a key's version, with the selector that chose its generation. All children of a key count as
 * one event, so that they cannot flood the log. */
static void audit_key(const struct key_use *use, const struct named_key_id *id) {
    if (use->worker->counter == NULL || use->call->is_unauthenticated) {
        return;
    }
    struct audit_event event = dispatch_audit_event(use->call, AUDIT_KEY_USED);
    char detail[96];
    event.name = child_name_parent(id->name);
    event.number = id->version;
    const bool is_child = event.name.len < id->name.len;
    /* A rewrap encrypts with the record's generation, whatever the selector. */
    if (use->has_selector && id->generation == use->generation) {
        (void)snprintf(detail, sizeof(detail), "%sselector=%s generation=%" PRIu32 "%s%.16s",
                       is_child ? "child=yes " : "",
                       use->public_key_hex.len > 0 ? "public_key" : "generation", id->generation,
                       use->is_retyped ? " type=" : "",
                       use->is_retyped ? named_key_type_name(use->type) : "");
        event.detail = span_str(detail);
    } else if (is_child) {
        event.detail = SPAN_LIT("child=yes");
    }
    dispatch_audit_count(use->worker, &event);
}

static RC get_key(const struct key_use *use, const struct named_key_id *id,
                  struct keys_named_key **out) {
#ifdef NOVA_KMS_STAND_INS
    if (!use->worker->shared->is_on_chain &&
        span_equal(use->wrapped, SPAN_LIT(WRAPPED_KEY_STAND_IN))) {
        struct named_key_id stand_in = *id;
        stand_in.name = (struct span){ id->name.ptr + 1, id->name.len - 1 };
        stand_in.version = 0; /* No other key has it. */
        return keys_named_get(use->worker->named, &stand_in, out);
    }
#endif
    return keys_named_unwrap(use->worker->named, id, use->wrapped, out);
}

enum dispatch_outcome key_use_derive(const struct key_use *use, const struct named_key_id *id,
                                     struct keys_named_key **out) {
    /* Checked first, because the node may begin to use the generation at any moment. */
    if (!dispatch_check_in_use(use->worker, id->generation, &use->call->why)) {
        return DISPATCH_FAILED;
    }
    if (named_key_is_imported(id->name) != (use->wrapped.len > 0)) {
        status_set(&use->call->why, STATUS_INVALID_ARGUMENT, "wrapped_key: %s",
                   use->wrapped.len > 0 ? "is only for a name under .import/"
                                        : "is required, because only the application file has an "
                                          "imported key and its public key; use that file (--app)");
        return DISPATCH_FAILED;
    }
    const struct rc rc =
        use->wrapped.len > WRAPPED_KEY_BYTES_MAX ? ERR(BAD_AUTH) : get_key(use, id, out);
    if (rc.err == E_BAD_AUTH) {
        status_set(&use->call->why, STATUS_INVALID_ARGUMENT,
                   "wrapped_key: is damaged, or belongs to another cluster, app, name, type or "
                   "generation");
        return DISPATCH_FAILED;
    }
    if (rc.err != E_OK) {
        return dispatch_fail_internal(use->call, rc);
    }
    audit_key(use, id);
    return DISPATCH_ANSWERED;
}

bool key_use_check_length(const char *field, size_t len, size_t bytes_max, struct status *why) {
    if (len <= bytes_max) {
        return true;
    }
    status_set(why, STATUS_INVALID_ARGUMENT, "%s: has %zu bytes; it must have at most %zu", field,
               len, bytes_max);
    return false;
}

enum dispatch_outcome key_use_describe(struct dispatch_call *call, const char *name,
                                       const struct key_record *record,
                                       Novakms__V1__KeyInfo **out) {
    Novakms__V1__KeyInfo *info = arena_take(call->arena, sizeof(*info));
    Novakms__V1__VersionRun *runs = arena_take(call->arena, record->run_count * sizeof(*runs));
    Novakms__V1__VersionRun **list =
        arena_take(call->arena, record->run_count * sizeof(Novakms__V1__VersionRun *));
    if (info == NULL || runs == NULL || list == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    for (size_t i = 0; i < record->run_count; i++) {
        novakms__v1__version_run__init(&runs[i]);
        runs[i].first_version = record->runs[i].first_version;
        runs[i].generation = record->runs[i].generation;
        list[i] = &runs[i];
    }
    novakms__v1__key_info__init(info);
    info->n_runs = record->run_count;
    info->runs = list;
    info->enabled_unix_ms = record->enabled_unix_ms;
    info->disabled_unix_ms = record->disabled_unix_ms;
    info->name = (char *)(uintptr_t)name; /* A response is only read. */
    info->type = (Novakms__V1__KeyType)record->type;
    info->is_public = record->is_public;
    info->newest_version = record->newest_version;
    info->lowest_enabled_version = record->lowest_enabled_version;
    info->generation = key_record_newest_generation(record);
    info->created_unix_ms = record->created_unix_ms;
    info->changed_unix_ms = record->changed_unix_ms;
    *out = info;
    return DISPATCH_ANSWERED;
}
