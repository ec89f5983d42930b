/* SPDX-License-Identifier: Apache-2.0 */
/* The phrases in the errors of released nodes. Released clients search for them too, so current nodes
 * must keep them (tests/integration/test_reasons.py). */
#include "wire/released.h"

#include <string.h>

static const struct {
    enum status_code code;
    enum status_reason reason;
    const char *phrase;
} phrases[] = {
    { STATUS_PERMISSION_DENIED, REASON_APPROVAL_REQUIRED, "approval is on" },
    { STATUS_PERMISSION_DENIED, REASON_WALLET_NOT_REGISTERED, "wallet is not registered" },
    { STATUS_UNAVAILABLE, REASON_CHAIN_CHECK_PENDING, "being checked on chain" },
    { STATUS_UNAVAILABLE, REASON_NO_CONSENSUS, "nothing was written" },
    { STATUS_RESOURCE_EXHAUSTED, REASON_RATE_LIMITED, "try again in" },
    { STATUS_RESOURCE_EXHAUSTED, REASON_BACKLOG, "make fewer large ones at once" },
    { STATUS_INVALID_ARGUMENT, REASON_FRAME_TOO_LARGE, "allowed on this connection" },
    { STATUS_INVALID_ARGUMENT, REASON_BACKUP_DAMAGED, "the backup is damaged" },
};

enum status_reason released_reason(const struct status *status) {
    for (size_t i = 0; i < sizeof(phrases) / sizeof(phrases[0]); i++) {
        if (status->code == phrases[i].code && strstr(status->text, phrases[i].phrase) != NULL) {
            return phrases[i].reason;
        }
    }
    return REASON_UNSPECIFIED;
}

const char *released_cause(const char *reason) {
    if (strstr(reason, "membership is not known") != NULL ||
        strstr(reason, "on chain is not known") != NULL) {
        return "chain_unknown";
    }
    if (strstr(reason, "approval is on") != NULL) {
        return "approval_required";
    }
    return reason[0] == '\0' ? "" : "not_ready";
}

bool released_refuses_key_name(const struct status *status) {
    return status->code == STATUS_INVALID_ARGUMENT &&
           strstr(status->text, "name: must have 1 to 128 characters") != NULL;
}

bool released_refuses_key_type(const struct status *status) {
    if (status->code == STATUS_UNAVAILABLE) {
        return strstr(status->text, "the key's record is of a later release") != NULL;
    }
    /* An application's call and an owner's call have different messages. */
    return status->code == STATUS_INVALID_ARGUMENT &&
           (strstr(status->text, "type: is 6; it must be") != NULL ||
            strstr(status->text, "type: is 6, which is not") != NULL);
}

bool released_refuses_key_prefix(const struct status *status) {
    return released_refuses_key_name(status) ||
           (status->code == STATUS_INVALID_ARGUMENT &&
            strstr(status->text, "name: a child key is NAME") != NULL);
}
