/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the custodians' decisions, and decides who gets a secret (approval.h). */
#include "approval/approval.h"

#include <inttypes.h>

#include "auth_base/rules.h"
#include "base/hex.h"

/* A voter set that replaces a lost one skips to the next multiple of 2^16 (core/voters). */
#define ERA_SHIFT 16

static bool is_equal(const uint8_t *a, const uint8_t *b, size_t len) {
    return span_equal((struct span){ a, len }, (struct span){ b, len });
}

/* ---- Records ---- */

RC approval_decision_write(const struct approval_decision *decision, struct writer *out) {
    TRY(write_span(out, (struct span){ decision->id, APPROVAL_ID_BYTES }));
    TRY(write_span(out, (struct span){ decision->custodian, APPROVAL_KEY_BYTES }));
    TRY(write_span(out, (struct span){ decision->measurement, APPROVAL_MEASUREMENT_BYTES }));
    TRY(write_u64(out, decision->until_unix_s));
    TRY(write_u64(out, decision->era));
    return write_span(out, (struct span){ decision->withdrawals, APPROVAL_ID_BYTES });
}

static RC read_bytes(struct reader *in, uint8_t *out, size_t len) {
    struct span bytes = SPAN_EMPTY;
    TRY(read_span(in, len, &bytes));
    return span_copy(bytes, out, len);
}

RC approval_decision_read(struct reader *in, struct approval_decision *out) {
    TRY(read_bytes(in, out->id, APPROVAL_ID_BYTES));
    TRY(read_bytes(in, out->custodian, APPROVAL_KEY_BYTES));
    TRY(read_bytes(in, out->measurement, APPROVAL_MEASUREMENT_BYTES));
    TRY(read_u64(in, &out->until_unix_s));
    TRY(read_u64(in, &out->era));
    return read_bytes(in, out->withdrawals, APPROVAL_ID_BYTES);
}

bool approval_is_record(uint64_t app_id, struct span key) {
    return app_id == AUTH_APP_ID_CLUSTER && span_has_prefix(key, SPAN_LIT(APPROVAL_RECORD_PREFIX));
}

uint64_t approval_era(const struct voter_set *set) {
    return (set->number >> ERA_SHIFT) ^ set->lineage;
}

bool approval_may_decide(const struct adoption_standing *standing, const struct voter_set *set,
                         struct status *why) {
    /* Without a voter set, whoever controls the registry chooses the quorum. */
    if (set->number == 0) {
        status_set(why, STATUS_UNAVAILABLE,
                   "the cluster has no voter set yet; every listed instance must serve, or be "
                   "stopped on chain");
        return false;
    }
    if (standing->is_last_in_halt && !standing->is_current) {
        status_set(why, STATUS_UNAVAILABLE,
                   "the chain has halted; approvals are available again when it has caught up");
        return false;
    }
    /* A rotation voids approvals, and a withdrawal under a retired generation would reach no later one. */
    if (!standing->is_current) {
        status_set(why, STATUS_UNAVAILABLE,
                   "this node cannot tell that generation %" PRIu32
                   " is the newest: KMSGenerations "
                   "has a later entry, or cannot be read. %s`novakmsctl rotate "
                   "--status` names the next step",
                   standing->generation, standing->is_strict ? "" : "A skip is not enough; ");
    }
    return standing->is_current;
}

/* A rotation ends the admission of other code, so its transaction would split a cluster in mid-upgrade. */
bool approval_may_upgrade(const struct adoption_standing *standing, struct status *why) {
    if (standing->is_rotating) {
        status_set(why, STATUS_UNAVAILABLE,
                   "a rotation is pending, and would split the cluster during an upgrade; finish "
                   "it, or cancel its transaction and run `novakmsctl rotate --abandon`");
    }
    return !standing->is_rotating;
}

/* ---- Counting ---- */

static bool is_about(const struct approval_decision *d, const uint8_t *custodian,
                     const uint8_t *measurement) {
    return is_equal(d->measurement, measurement, APPROVAL_MEASUREMENT_BYTES) &&
           is_equal(d->custodian, custodian, APPROVAL_KEY_BYTES);
}

/* Nodes choose the ids at random, so their XOR identifies the set. */
static void digest_withdrawals(const struct approval_ledger *ledger, const uint8_t *custodian,
                               const uint8_t *measurement, uint8_t out[static APPROVAL_ID_BYTES]) {
    memset(out, 0, APPROVAL_ID_BYTES);
    for (size_t i = 0; i < ledger->count; i++) {
        const struct approval_decision *d = &ledger->at[i];
        if (d->until_unix_s != 0 || !is_about(d, custodian, measurement)) {
            continue;
        }
        for (size_t k = 0; k < APPROVAL_ID_BYTES; k++) {
            out[k] ^= d->id[k];
        }
    }
}

void approval_withdrawals(const struct approval_ledger *ledger,
                          const struct approval_decision *decision,
                          uint8_t out[static APPROVAL_ID_BYTES]) {
    digest_withdrawals(ledger, decision->custodian, decision->measurement, out);
}

static bool is_in_force(const struct approval_ledger *ledger, const struct approval_decision *d,
                        const uint8_t withdrawals[static APPROVAL_ID_BYTES]) {
    return d->until_unix_s > ledger->now_unix_s && d->era == ledger->era &&
           is_equal(d->withdrawals, withdrawals, APPROVAL_ID_BYTES);
}

/* Returns until when the custodian approves the measurement, or 0. */
static uint64_t until_of(const struct approval_ledger *ledger, const uint8_t *custodian,
                         const uint8_t *measurement) {
    uint8_t withdrawals[APPROVAL_ID_BYTES];
    uint64_t until_unix_s = 0;
    digest_withdrawals(ledger, custodian, measurement, withdrawals);
    for (size_t i = 0; i < ledger->count; i++) {
        const struct approval_decision *d = &ledger->at[i];
        if (d->until_unix_s > until_unix_s && is_in_force(ledger, d, withdrawals) &&
            is_about(d, custodian, measurement)) {
            until_unix_s = d->until_unix_s;
        }
    }
    return until_unix_s;
}

void approval_count(const struct approval_ledger *ledger,
                    const uint8_t measurement[static APPROVAL_MEASUREMENT_BYTES],
                    struct approval_tally *out) {
    *out = (struct approval_tally){ 0 };
    memcpy(out->measurement, measurement, sizeof(out->measurement));
    for (uint32_t i = 0; i < ledger->custodian_count; i++) {
        out->until_unix_s[i] = until_of(ledger, ledger->custodians[i], measurement);
        out->count += out->until_unix_s[i] != 0 ? 1 : 0;
    }
    /* The latest time until which a threshold of the approvals lasts. */
    for (uint32_t i = 0; i < ledger->custodian_count; i++) {
        uint32_t lasting_count = 0;
        for (uint32_t k = 0; k < ledger->custodian_count; k++) {
            lasting_count += out->until_unix_s[k] >= out->until_unix_s[i] ? 1 : 0;
        }
        if (lasting_count >= ledger->threshold &&
            out->until_unix_s[i] > out->approved_until_unix_s) {
            out->approved_until_unix_s = out->until_unix_s[i];
        }
    }
}

static bool is_first_of_its_measurement(const struct approval_ledger *ledger, size_t idx) {
    bool is_first = true;
    for (size_t i = 0; i < idx && is_first; i++) {
        is_first = !is_equal(ledger->at[i].measurement, ledger->at[idx].measurement,
                             APPROVAL_MEASUREMENT_BYTES);
    }
    return is_first;
}

bool approval_next(const struct approval_ledger *ledger, size_t *cursor,
                   struct approval_tally *out) {
    while (*cursor < ledger->count) {
        size_t idx = (*cursor)++;
        if (!is_first_of_its_measurement(ledger, idx)) {
            continue;
        }
        approval_count(ledger, ledger->at[idx].measurement, out);
        if (out->count > 0) {
            return true;
        }
    }
    return false;
}

bool approval_may_add(const struct approval_ledger *ledger,
                      const struct approval_decision *decision, struct status *why) {
    uint8_t withdrawals[APPROVAL_ID_BYTES];
    uint32_t own_count = 0;
    for (size_t i = 0; i < ledger->count; i++) {
        if (is_equal(ledger->at[i].id, decision->id, APPROVAL_ID_BYTES)) {
            status_set(why, STATUS_ALREADY_EXISTS, "this challenge has been used");
            return false;
        }
        bool is_own = is_equal(ledger->at[i].custodian, decision->custodian, APPROVAL_KEY_BYTES);
        own_count += is_own ? 1 : 0;
    }
    bool is_withdrawal = decision->until_unix_s == 0;
    approval_withdrawals(ledger, decision, withdrawals);
    if (!is_withdrawal && !is_in_force(ledger, decision, withdrawals)) {
        status_set(why, STATUS_ABORTED,
                   "the approval has expired, or was withdrawn since its challenge was issued");
        return false;
    }
    if (own_count >= APPROVAL_PER_CUSTODIAN_COUNT_MAX &&
        !(is_withdrawal && until_of(ledger, decision->custodian, decision->measurement) != 0)) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "this custodian has %u approvals and withdrawals; approvals stop counting when "
                   "they expire, and withdrawals at the next rotation",
                   APPROVAL_PER_CUSTODIAN_COUNT_MAX);
        return false;
    }
    return true;
}

/* ---- Handing over a secret ---- */

bool approval_is_same_code(const struct approval_evidence *a, const struct approval_evidence *b) {
    return a->is_verified && b->is_verified &&
           is_equal(a->measurement, b->measurement, APPROVAL_MEASUREMENT_BYTES);
}

bool approval_may_give(const struct approval_ledger *ledger, const struct approval_request *request,
                       struct status *why) {
    const struct approval_evidence *requester = &request->requester;
    struct approval_tally tally;
    char measurement[HEX_TEXT_BYTES(APPROVAL_MEASUREMENT_BYTES)];
    if (!requester->is_verified) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "approval is on, and the requester's attestation is not verified: %s",
                   requester->reason);
        why->reason = REASON_APPROVAL_REQUIRED;
        return false;
    }
    approval_count(ledger, requester->measurement, &tally);
    if (approval_is_same_code(&request->giver, requester) ||
        (request->is_in_use && tally.approved_until_unix_s != 0)) {
        return true;
    }
    hex_encode((struct span){ requester->measurement, APPROVAL_MEASUREMENT_BYTES }, measurement);
    if (!request->giver.is_verified) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "approval is on, and the giver's own attestation is not verified: %s",
                   request->giver.reason);
    } else if (!request->is_in_use) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "approval is on, and a secret that is not in use goes only to the giver's own "
                   "measurement");
    } else {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "approval is on: waiting for %" PRIu32
                   " custodians to approve measurement 0x%s; %" PRIu32 " %s",
                   ledger->threshold, measurement, tally.count, tally.count == 1 ? "has" : "have");
    }
    why->reason = REASON_APPROVAL_REQUIRED;
    return false;
}
