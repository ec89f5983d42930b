/* SPDX-License-Identifier: Apache-2.0 */
/* Stores, reads and lists the secrets of an application (secrets.h). Each is one internal record.
 *
 * The time of issue orders all changes of a secret. A deleted secret therefore keeps its record, without
 * the value, until every text that was issued before the delete has expired. */
#include "features/secrets/secrets.h"

#include "base/secret.h"
#include "dispatch/audit_calls.h"
#include "dispatch/checks.h"
#include "dispatch/records.h"
#include "formats/permission.h"
#include "formats/secret_record.h"

/* The extra hour covers the differences between clocks. */
#define DELETED_TTL_MS (((uint64_t)PASS_S_MAX + 3600) * 1000)

/* ---- The record ---- */

static bool decode(struct span plain, struct secret_record *out, struct status *why) {
    if (secret_record_read(plain, out).err != E_OK) {
        status_set(why, STATUS_DATA_LOSS,
                   "name: the secret's record is damaged, or was written by a later release");
        return false;
    }
    return true;
}

static RC encode(const struct secrets_change *change, struct dispatch_call *call,
                 struct span *out) {
    const size_t bytes = SECRET_RECORD_HEADER_BYTES + change->value.len;
    struct writer w = { arena_take(call->arena, bytes), 0, bytes };
    ENSURE(w.ptr != NULL, NOMEM);
    TRY(write_u8(&w, SECRET_RECORD_FORMAT));
    TRY(write_u8(&w, change->is_delete ? 1 : 0));
    TRY(write_u64(&w, change->issued_unix_ms));
    TRY(write_u64(&w, call->now_unix_ms));
    TRY(write_span(&w, wallet_span(&change->set_by)));
    TRY(write_span(&w, wallet_span(&change->owner)));
    TRY(write_span(&w, change->value));
    *out = writer_span(&w);
    return OK;
}

static enum dispatch_outcome describe(struct dispatch_call *call, struct span name,
                                      const struct secret_record *stored,
                                      Novakms__V1__SecretInfo **out) {
    Novakms__V1__SecretInfo *info = arena_take(call->arena, sizeof(*info) + name.len + 1);
    if (info == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    novakms__v1__secret_info__init(info);
    info->name = (char *)(info + 1);
    memcpy(info->name, name.ptr, name.len);
    info->name[name.len] = '\0';
    info->value_bytes = stored->value.len;
    info->set_by = dispatch_bytes(stored->set_by);
    info->owner = dispatch_bytes(stored->owner);
    info->set_unix_ms = stored->set_unix_ms;
    *out = info;
    return DISPATCH_ANSWERED;
}

/* ---- Writing ---- */

/* Returns true if the record already has the effect of a change that is not newer. */
static bool is_done(const struct secrets_change *change, const struct secret_record *stored) {
    if (change->is_delete || stored->is_deleted) {
        return change->is_delete && stored->is_deleted;
    }
    return change->issued_unix_ms == stored->issued_unix_ms &&
           change->value.len == stored->value.len &&
           secret_equal(change->value.ptr, stored->value.ptr, stored->value.len);
}

static enum dispatch_record_action decide(const void *ctx, struct dispatch_call *call,
                                          const struct dispatch_value *latest, struct span *next) {
    const struct secrets_change *change = ctx;
    struct secret_record stored = { 0 };
    if (latest->is_found && !decode(latest->plain, &stored, &call->why)) {
        return DISPATCH_RECORD_REFUSE;
    }
    if (latest->is_found && change->issued_unix_ms <= stored.issued_unix_ms) {
        if (is_done(change, &stored)) {
            return DISPATCH_RECORD_KEEP;
        }
        status_set(
            &call->why, STATUS_FAILED_PRECONDITION,
            "%.*s was %s by a request that was issued later; sign a new request to change it",
            (int)change->name.len, (const char *)change->name.ptr,
            stored.is_deleted ? "deleted" : "set");
        return DISPATCH_RECORD_REFUSE;
    }
    struct rc rc = encode(change, call, next);
    if (rc.err != E_OK) {
        (void)dispatch_fail_internal(call, rc);
        return DISPATCH_RECORD_REFUSE;
    }
    return DISPATCH_RECORD_PUT;
}

/* A deleted secret is remembered by a record that expires. */
static bool describe_cb(const struct dispatch_record_change *change,
                        const struct dispatch_value *latest, struct span next,
                        struct audit_event *out) {
    (void)latest;
    (void)next;
    out->kind = change->ttl_ms == 0 ? AUDIT_SECRET_SET : AUDIT_SECRET_DELETED;
    return true;
}

enum dispatch_outcome secrets_change(struct dispatch_worker *worker, struct dispatch_call *call,
                                     const struct secrets_change *change,
                                     Novakms__V1__SecretInfo **info, bool *existed) {
    const struct dispatch_record_change write = { .id = { DISPATCH_RECORD_SECRET, change->name },
                                                  .ttl_ms = change->is_delete ? DELETED_TTL_MS : 0,
                                                  .describe = describe_cb,
                                                  .decide = decide,
                                                  .ctx = change };
    struct dispatch_record_changed changed = { 0 };
    struct secret_record stored = { 0 };
    if (SECRET_RECORD_HEADER_BYTES + change->value.len > worker->shared->value_bytes_max) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "value: with a header of %d bytes, it exceeds this node's MAX_VALUE_SIZE",
                   SECRET_RECORD_HEADER_BYTES);
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(dispatch_record_change(worker, call, &write, &changed));
    *existed = changed.is_written && changed.existed &&
               decode(changed.previous, &stored, &call->why) && !stored.is_deleted;
    if (change->is_delete) {
        return DISPATCH_ANSWERED;
    }
    return decode(changed.plain, &stored, &call->why) ? describe(call, change->name, &stored, info)
                                                      : DISPATCH_FAILED;
}

/* ---- Reading ---- */

enum dispatch_outcome secrets_get(struct dispatch_worker *worker, struct dispatch_call *call,
                                  const Novakms__V1__GetSecretRequest *in,
                                  Novakms__V1__GetSecretResponse *out) {
    const struct dispatch_record_id id = { DISPATCH_RECORD_SECRET, span_str(in->name) };
    struct dispatch_value value = { 0 };
    struct secret_record stored = { .is_deleted = true };
    if (!dispatch_check_name("name", id.name, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(dispatch_record_read(worker, call, &id, true, &value));
    if (value.is_found && !decode(value.plain, &stored, &call->why)) {
        return DISPATCH_FAILED;
    }
    if (stored.is_deleted) {
        status_set(&call->why, STATUS_NOT_FOUND, "name: the app's owner has not set a secret %s",
                   in->name);
        return DISPATCH_FAILED;
    }
    dispatch_audit_use(worker, call, AUDIT_SECRET_READ, id.name, 0);
    out->value = dispatch_bytes(stored.value);
    return describe(call, id.name, &stored, &out->secret);
}

enum dispatch_outcome secrets_list(struct dispatch_worker *worker, struct dispatch_call *call,
                                   const Novakms__V1__ListSecretsRequest *in,
                                   Novakms__V1__ListSecretsResponse *out) {
    const struct dispatch_record_id after = { DISPATCH_RECORD_SECRET, span_str(in->after) };
    struct dispatch_record_page page = { 0 }; /* It has no deleted secrets, because they expire. */
    if (after.name.len > 0 && !dispatch_check_name("after", after.name, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(dispatch_record_list(worker, call, &after, in->limit, &page));
    out->secrets = arena_take(call->arena, (page.count + 1) * sizeof(Novakms__V1__SecretInfo *));
    if (out->secrets == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    for (size_t i = 0; i < page.count; i++) {
        struct secret_record stored = { 0 };
        if (!decode(page.records[i].plain, &stored, &call->why)) {
            return DISPATCH_FAILED;
        }
        DISPATCH_TRY(describe(call, span_str(page.records[i].name), &stored, &out->secrets[i]));
    }
    out->n_secrets = page.count;
    out->has_more = page.has_more;
    return DISPATCH_ANSWERED;
}
