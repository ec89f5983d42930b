/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a named key's record, and applies its rules to a version (key_use.h). */
#include "service/key_use.h"

#include <inttypes.h>

#include "service/audit_calls.h"
#include "service/checks.h"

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

enum service_outcome key_use_find(struct key_use *use, bool is_fresh) {
    const struct service_record_id id = { SERVICE_RECORD_KEY, use->name };
    struct service_value value = { 0 };
    if (!service_check_name("name", use->name, &use->call->why)) {
        return SERVICE_FAILED;
    }
    SERVICE_TRY(service_record_read(use->worker, use->call, &id, is_fresh, &value));
    use->is_found = value.is_found;
    return !value.is_found || key_use_parse(value.plain, &use->record, &use->call->why)
               ? SERVICE_ANSWERED
               : SERVICE_FAILED;
}

void key_use_explain_missing(struct status *why) {
    status_set(why, STATUS_NOT_FOUND, "name: the app has no such key; create it first");
}

enum service_outcome key_use_read(struct key_use *use, bool is_fresh) {
    SERVICE_TRY(key_use_find(use, is_fresh));
    if (!use->is_found) {
        key_use_explain_missing(&use->call->why);
        return SERVICE_FAILED;
    }
    return SERVICE_ANSWERED;
}

enum service_outcome key_use_refresh(struct key_use *use, uint32_t lowest, uint32_t highest) {
    const struct key_record *record = &use->record;
    bool is_usable = !key_record_is_all_disabled(record) && highest <= record->newest_version &&
                     (lowest == 0 || lowest >= record->lowest_enabled_version);
    return is_usable ? SERVICE_ANSWERED : key_use_read(use, true);
}

enum service_outcome key_use_fail_type(const struct key_use *use, const char *what) {
    status_set(&use->call->why, STATUS_FAILED_PRECONDITION, "name: a key of type %s cannot %s",
               named_key_type_name(use->record.type), what);
    return SERVICE_FAILED;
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
    return (struct named_key_id){ .app_id = use->call->caller->app_id,
                                  .name = use->name,
                                  .type = use->record.type,
                                  .generation = key_record_generation(&use->record, version),
                                  .version = version };
}

enum service_outcome key_use_select(struct key_use *use, uint32_t version,
                                    struct named_key_id *id) {
    struct status *why = &use->call->why;
    SERVICE_TRY(key_use_refresh(use, version, version));
    *id = key_use_id(use, version == 0 ? use->record.newest_version : version);
    return key_use_check_exists(&use->record, id->version, why) &&
                   key_use_check_enabled(&use->record, id->version, why)
               ? SERVICE_ANSWERED
               : SERVICE_FAILED;
}

enum service_outcome key_use_derive(const struct key_use *use, const struct named_key_id *id,
                                    struct keys_named_key **out) {
    /* Checked first, because the node may begin to use the generation at any moment. */
    if (!service_check_in_use(use->worker, id->generation, &use->call->why)) {
        return SERVICE_FAILED;
    }
    struct rc rc = keys_named_get(use->worker->named, id, out);
    if (rc.err != E_OK) {
        return service_fail_internal(use->call, rc);
    }
    service_audit_use(use->worker, use->call, AUDIT_KEY_USED, id->name, id->version);
    return SERVICE_ANSWERED;
}

bool key_use_check_length(const char *field, size_t len, size_t bytes_max, struct status *why) {
    if (len <= bytes_max) {
        return true;
    }
    status_set(why, STATUS_INVALID_ARGUMENT, "%s: has %zu bytes; it must have at most %zu", field,
               len, bytes_max);
    return false;
}
