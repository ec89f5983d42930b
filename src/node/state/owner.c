/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the last read of KMSRegistry's owner, and checks that owner's signatures (owner.h). */
#include "state/owner.h"

#include <stdlib.h>

#include "base/clock.h"
#include "crypto/keccak.h"
#include "state/stranded.h"

/* A change of KMSRegistry's owner takes effect within this time. */
#define OWNER_AGE_MS 300000u

/* A signature for backups that the owner's contract has accepted. */
#define ACCEPTED_COUNT_MAX 32
struct accepted {
    struct wallet owner;
    uint8_t text[KEYS_HASH_BYTES]; /* This and the next are keccak256 hashes. */
    uint8_t signature[KEYS_HASH_BYTES];
    uint64_t at_ms; /* Monotonic. 0: the slot is free. */
};

struct state_owner {
    pthread_mutex_t mutex;        /* Guards the rest. No other lock is taken while it is held. */
    struct state_owner_read read; /* Zero: not known. */
    uint64_t read_at_ms;
    struct accepted accepted[ACCEPTED_COUNT_MAX];
};

RC state_owner_init(struct state_owner **out) {
    *out = calloc(1, sizeof(**out));
    ENSURE(*out != NULL, NOMEM);
    ASSERT(pthread_mutex_init(&(*out)->mutex, NULL) == 0);
    return OK;
}

void state_owner_close(struct state_owner **self) {
    if (*self != NULL) {
        (void)pthread_mutex_destroy(&(*self)->mutex);
        free(*self);
        *self = NULL;
    }
}

static bool hash_equal(const uint8_t *a, const uint8_t *b) {
    return span_equal((struct span){ a, KEYS_HASH_BYTES }, (struct span){ b, KEYS_HASH_BYTES });
}

bool state_owner_is_due(struct state_owner *self) {
    (void)pthread_mutex_lock(&self->mutex);
    const bool is_due = self->read_at_ms == 0 || clock_mono_ms() - self->read_at_ms > OWNER_AGE_MS;
    (void)pthread_mutex_unlock(&self->mutex);
    return is_due;
}

void state_owner_set(struct state_owner *self, const struct state_owner_read *owner) {
    (void)pthread_mutex_lock(&self->mutex);
    self->read = *owner;
    self->read_at_ms = clock_mono_ms();
    (void)pthread_mutex_unlock(&self->mutex);
}

static struct state_owner_read owner_of(struct state_owner *self) {
    (void)pthread_mutex_lock(&self->mutex);
    const struct state_owner_read owner = self->read;
    (void)pthread_mutex_unlock(&self->mutex);
    return owner;
}

static RC verify(const struct state_owner_read *owner, struct span text, struct span signature,
                 struct status *why) {
    if (clock_mono_ms() >= owner->until_ms) {
        return FAIL(why, UNAVAILABLE,
                    "this node has not been able to read KMSRegistry's owner lately; try again in "
                    "a minute");
    }
    return registry_service_verify(owner->registry, &owner->signer, text, signature, why);
}

RC state_owner_check(struct state_owner *self, struct span text, struct span signature,
                     struct status *why) {
    const struct state_owner_read owner = owner_of(self);
    return verify(&owner, text, signature, why);
}

/* Records the contract's verdict, if there is one. Returns true if the signature was remembered before. A
 * text has only one slot, so variants of its signature cannot displace other permissions. */
static bool note_verdict(struct state_owner *self, const struct accepted *seen, enum err verdict) {
    (void)pthread_mutex_lock(&self->mutex);
    struct accepted *slot = &self->accepted[0];
    for (size_t i = 1; i < ACCEPTED_COUNT_MAX && !hash_equal(slot->text, seen->text); i++) {
        if (hash_equal(self->accepted[i].text, seen->text) ||
            self->accepted[i].at_ms < slot->at_ms) {
            slot = &self->accepted[i];
        }
    }
    const bool is_known = wallet_equal(&slot->owner, &seen->owner) &&
                          hash_equal(slot->text, seen->text) &&
                          hash_equal(slot->signature, seen->signature);
    if (verdict == E_OK) {
        *slot = *seen;
    } else if (verdict == E_DENIED && is_known) {
        *slot = (struct accepted){ 0 };
    }
    (void)pthread_mutex_unlock(&self->mutex);
    return is_known;
}

RC state_owner_check_taker(const struct state_shared *shared, struct span text,
                           struct span signature, struct status *why) {
    struct state_owner *self = shared->owner;
    const bool is_blind = state_has_standing(shared->readiness, STANDING_BLIND);
    struct state_owner_read owner = owner_of(self);
    if (is_blind && owner.until_ms != 0) {
        owner.until_ms = UINT64_MAX;
    }
    const struct rc rc = verify(&owner, text, signature, why);
    if (!owner.signer.may_be_contract) {
        return rc;
    }
    struct accepted seen = { .owner = owner.signer.wallet, .at_ms = clock_mono_ms() };
    keccak256(text, seen.text);
    keccak256(signature, seen.signature);
    if (note_verdict(self, &seen, rc.err) && is_blind && rc.err == E_UNAVAILABLE) {
        *why = (struct status){ 0 };
        return OK;
    }
    return rc;
}
