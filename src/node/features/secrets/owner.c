/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of an owner's changes. One signature covers several secrets, and each call changes one. */
#include <inttypes.h>

#include "base/secret.h"
#include "dispatch/checks.h"
#include "features/secrets/secrets.h"
#include "formats/owner_claim.h"

/* Fills all of *out but the value. Returns the number of names, or 0 with call->why set. */
static size_t select_secret(struct dispatch_call *call, const char *names, uint32_t idx,
                            struct secrets_change *out) {
    const size_t count = owner_claim_name(span_str(names), idx, &out->name);
    out->issued_unix_ms = call->caller->issued_unix_ms;
    out->set_by = call->caller->wallet;
    out->owner = call->caller->owner;
    if (idx >= count) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "index: is %" PRIu32 ", but there are only %zu names", idx, count);
        return 0;
    }
    return count;
}

/* Checks that the signed hash covers this value at this index. */
static RC check_value(struct dispatch_call *call, const Novakms__V1__OwnerSetSecretRequest *in,
                      size_t name_count) {
    uint8_t hash[SHA256_BYTES];
    uint8_t digest[SHA256_BYTES];
    if (in->value.len > OWNER_VALUE_BYTES_MAX) {
        return FAIL(&call->why, INVALID, "value: has %zu bytes; a secret has at most %u",
                    in->value.len, OWNER_VALUE_BYTES_MAX);
    }
    if (in->salt.len != OWNER_SALT_BYTES || in->digests.len != name_count * SHA256_BYTES) {
        return FAIL(&call->why, INVALID, "salt must have %u bytes, and digests %d for each name",
                    OWNER_SALT_BYTES, SHA256_BYTES);
    }
    uint8_t *scratch = arena_take(call->arena, OWNER_SALT_BYTES + in->value.len);
    ENSURE(scratch != NULL, NOMEM);
    TRY(sha256(dispatch_span(in->digests), hash));
    TRY(owner_claim_digest(in->salt.data, dispatch_span(in->value), scratch, digest));
    if (!secret_equal(hash, in->values_hash.data, SHA256_BYTES) ||
        !secret_equal(digest, in->digests.data + (size_t)in->index * SHA256_BYTES, SHA256_BYTES)) {
        return FAIL_FOR(&call->why, DENIED, SIGNATURE_REFUSED,
                        "value: is not the value that was signed");
    }
    return OK;
}

enum dispatch_outcome secrets_owner_set(struct dispatch_worker *worker, struct dispatch_call *call,
                                        const Novakms__V1__OwnerSetSecretRequest *in,
                                        Novakms__V1__OwnerSetSecretResponse *out) {
    bool existed = false;
    if (in->digests.len == 0 && in->value.len == 0 && in->salt.len == 0) {
        return DISPATCH_ANSWERED;
    }
    if (call->state == NULL) { /* A resumed call does not hash the value again. */
        struct secrets_change *change = arena_take(call->arena, sizeof(*change));
        if (change == NULL) {
            return dispatch_fail_internal(call, ERR(NOMEM));
        }
        *change = (struct secrets_change){ .value = dispatch_span(in->value) };
        const size_t name_count = select_secret(call, in->names, in->index, change);
        const struct rc rc = name_count == 0 ? ERR(INVALID) : check_value(call, in, name_count);
        if (rc.err != E_OK) {
            return rc.err == E_INVALID || rc.err == E_DENIED ? DISPATCH_FAILED
                                                             : dispatch_fail_internal(call, rc);
        }
        call->state = change;
    }
    return secrets_change(worker, call, call->state, &out->secret, &existed);
}

enum dispatch_outcome secrets_owner_delete(struct dispatch_worker *worker,
                                           struct dispatch_call *call,
                                           const Novakms__V1__OwnerDeleteSecretRequest *in,
                                           Novakms__V1__OwnerDeleteSecretResponse *out) {
    struct secrets_change change = { .is_delete = true };
    bool existed = false;
    if (select_secret(call, in->names, in->index, &change) == 0) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(secrets_change(worker, call, &change, NULL, &existed));
    out->existed = existed;
    return DISPATCH_ANSWERED;
}
