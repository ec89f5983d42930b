/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that authorizes requests for the master secret against the registry, and
 * encrypts the secret for the requester (share.h). */
#include "cluster/share.h"

#include <pthread.h>
#include <stdlib.h>

#include "adoption/generation.h"
#include "auth_base/rules.h"
#include "base/clock.h"
#include "base/log.h"
#include "cluster/key_claim.h"
#include "cluster/secret_text.h"
#include "crypto/envelope_label.h"
#include "crypto/random.h"
#include "ethereum/sources.h"
#include "features/approval/admission.h"
#include "keys/generations.h"
#include "odyn/lease.h"
#include "registry/chain.h"

/* The most that attestation may delay a request, including the waits for the requests ahead of it and
 * for the same member's previous requests. A joining node makes one for each generation. */
#define ATTESTATION_WAIT_MS_MAX 400u
#define REFUSED_COUNT_MAX 16u
#define DENIAL_REFRESH_COUNT \
    3u /* With chain sources, a denial stands for this many refresh intervals. */
#define NOT_HELD "this node does not hold the master secret with that hash"
#define HALTED "the chain has halted, and no node gets a secret until it has caught up"

/* A refusal that the registry's state has caused. */
struct denial {
    struct wallet wallet;
    uint8_t wanted_hash[KEYS_HASH_BYTES];
    uint64_t until_ms;
    struct status why;
};

struct share {
    struct share_cfg cfg;
    struct chain *chain;      /* Used only by the thread. */
    struct odyn_lease odyn;   /* Likewise, except for cancelling. */
    uint64_t waited_ms;       /* Likewise. For attestation; see ATTESTATION_WAIT_MS_MAX. */
    struct wallet waited_for; /* Likewise. The latest requester. */
    bool was_idle;            /* Likewise. The queue has been empty since that request. */
    /* Likewise. The latest members that were refused, by instance id modulo the count. */
    struct auth_instance refused[REFUSED_COUNT_MAX];
    struct denial denials[REFUSED_COUNT_MAX]; /* Likewise. A ring. */
    size_t denial_count;
    pthread_t thread;
    pthread_mutex_t mutex; /* Guards the rest. */
    pthread_cond_t changed;
    bool is_stopping;
    struct share_question queue[SHARE_QUEUE_COUNT_MAX]; /* Oldest first. */
    size_t queue_count;
    struct share_stats stats;
};

/* The requester, according to the registry. */
struct receiver {
    struct envelope_public key;
    uint64_t version_id;
};

/* ---- Authorization ---- */

static void refuse(struct share_answer *answer, enum status_code code, const char *why) {
    status_set(&answer->why, code, "%s", why);
}

static bool may_receive(const struct share *share, const struct auth_facts *facts,
                        struct share_answer *answer) {
    enum auth_verdict verdict = auth_judge_secret(facts, share->cfg.chain.kms_app_id);
    if (verdict != AUTH_VERDICT_PERMITTED) {
        refuse(answer, STATUS_PERMISSION_DENIED, auth_verdict_text(verdict));
    }
    return verdict == AUTH_VERDICT_PERMITTED;
}

/* Without approval, a slow or failed check does not keep the secret from a member. */
static void check_attestation(struct share *share, const struct auth_instance *requester) {
    if (share->cfg.attest_members == NULL) {
        return;
    }
    if (share->was_idle && !wallet_equal(&share->waited_for, &requester->wallet)) {
        share->waited_ms = 0;
    }
    share->was_idle = false;
    share->waited_for = requester->wallet;
    const uint64_t started_at_ms = clock_mono_ms();
    const uint64_t left_ms =
        share->waited_ms < ATTESTATION_WAIT_MS_MAX ? ATTESTATION_WAIT_MS_MAX - share->waited_ms : 0;
    struct attest_result result;
    attest_members_check(share->cfg.attest_members, requester, (uint32_t)left_ms, &result);
    share->waited_ms += clock_mono_ms() - started_at_ms;
}

static void remember_denial(struct share *share, const struct share_question *ask,
                            const struct status *why) {
    struct denial *denial = &share->denials[share->denial_count++ % REFUSED_COUNT_MAX];
    const uint64_t hold_ms = (uint64_t)DENIAL_REFRESH_COUNT * share->cfg.chain.refresh_ms;
    *denial = (struct denial){ .wallet = ask->wallet,
                               .until_ms = clock_mono_ms() + hold_ms,
                               .why = *why };
    memcpy(denial->wanted_hash, ask->wanted_hash, KEYS_HASH_BYTES);
}

static bool lacks(const struct share *share, const uint8_t *hash) {
    AUTO(secret_close) struct secret copy = { 0 };
    return secret_init(&copy, KDF_MASTER_BYTES).err == E_OK &&
           !keys_ring_copy(share->cfg.keys, hash, copy.ptr);
}

/* Keeps hand-overs within the chain sources' budget. A member may ask for days before its code is approved. */
static bool may_read(struct share *share, const struct share_question *ask,
                     struct share_answer *answer) {
    if (share->cfg.chain.sources == NULL) {
        return true;
    }
    if (sources_halt_until_ms(share->cfg.chain.sources) != 0) {
        refuse(answer, STATUS_UNAVAILABLE, HALTED);
        return false;
    }
    if (lacks(share, ask->wanted_hash)) { /* Waiting members also ask each other. */
        refuse(answer, STATUS_FAILED_PRECONDITION, NOT_HELD);
        return false;
    }
    for (size_t i = 0; i < REFUSED_COUNT_MAX; i++) {
        const struct denial *denial = &share->denials[i];
        if (clock_mono_ms() < denial->until_ms && wallet_equal(&denial->wallet, &ask->wallet) &&
            generation_hash_equal(denial->wanted_hash, ask->wanted_hash)) {
            answer->why = denial->why;
            return false;
        }
        if (wallet_equal(&share->refused[i].wallet, &ask->wallet) &&
            admission_refuses(share->cfg.admission, &share->refused[i], ask->wanted_hash,
                              &answer->why)) {
            return false;
        }
    }
    if (sources_wait_ms(share->cfg.chain.sources, BUDGET_HAND_OVER) > 0) {
        refuse(answer, STATUS_UNAVAILABLE,
               "too many requests for secrets are being checked on chain; try again");
        return false;
    }
    return true;
}

/* Reads the registry at the chain's head for each request, so that a member that was just removed
 * gets nothing. The registration must also be confirmed, so that a reorganization cannot undo
 * it. */
static bool judge(struct share *share, const struct share_question *ask, struct receiver *receiver,
                  struct share_answer *answer) {
    struct status why;
    struct auth_facts facts = { 0 };
    bool is_confirmed = false;
    if (!may_read(share, ask, answer)) {
        return false;
    }
    struct rc rc = chain_read_instance(share->chain, &ask->wallet, &facts, &is_confirmed, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        refuse(answer, STATUS_UNAVAILABLE, why.text);
        return false;
    }
    if (chain_is_halted(share->chain)) {
        refuse(answer, STATUS_UNAVAILABLE, HALTED);
        return false;
    }
    struct auth_instance *refused = &share->refused[facts.instance.id % REFUSED_COUNT_MAX];
    if (!may_receive(share, &facts, answer)) {
        remember_denial(share, ask, &answer->why);
        *refused = facts.instance;
        return false;
    }
    if (!is_confirmed) {
        status_set(
            &answer->why, STATUS_FAILED_PRECONDITION,
            "the requester was registered less than %u blocks or %u s ago; retry in a few seconds",
            share->cfg.chain.confirmation_count, share->cfg.chain.confirmation_s);
        return false;
    }
    const struct span key = { facts.instance.tee_pubkey, facts.instance.tee_pubkey_len };
    receiver->version_id = facts.instance.version_id;
    if (envelope_public_parse(key, &receiver->key).err != E_OK) {
        refuse(answer, STATUS_FAILED_PRECONDITION, "the registered teePubkey is not a P-384 key");
        remember_denial(share, ask, &answer->why);
        *refused = facts.instance;
        return false;
    }
    check_attestation(share, &facts.instance);
    if (!admission_may_give(share->cfg.admission, &facts.instance, ask->wanted_hash,
                            &answer->why)) {
        *refused = facts.instance;
        return false;
    }
    return true;
}

/* Returns why the requester may not have a later generation, or NULL. */
static const char *generation_fault(const struct share *share, const struct share_question *ask,
                                    const struct receiver *receiver,
                                    const struct rotation_held *held) {
    const struct adoption_hand_over request = {
        .is_used = held->is_used,
        .has_contract = ask->has_contract,
        .is_same_version = receiver->version_id == share->cfg.version_id(share->cfg.ctx),
        .names_root = keys_generation_is_held(share->cfg.keys, ask->root, ask->wanted_hash),
    };
    return adoption_hand_over_fault(&request);
}

/* ---- Encryption ---- */

_Static_assert(SECRET_TEXT_BYTES + ENVELOPE_TAG_BYTES <= SHARE_BYTES_MAX, "the envelope fits");

/* Odyn only signs, so its encryption scheme does not matter. */
static RC seal_ephemeral(struct share *share, struct span text, const struct secret_text *exchange,
                         const struct envelope_public *receiver, struct share_answer *answer) {
    AUTO(envelope_key_close) struct envelope_key own = { 0 };
    TRY(envelope_key_init(&own));
    const struct key_claim claim = { .exchange = exchange,
                                     .requester_key = receiver,
                                     .giver_key = &own.public_key };
    TRY(key_claim_sign(&claim, share->odyn.client, &answer->key_signature, &answer->why));
    TRY(random_bytes(answer->seal_nonce, sizeof(answer->seal_nonce)));
    const struct envelope envelope = { &own, receiver, answer->seal_nonce };
    TRY(envelope_seal_labeled(&envelope, KEY_CLAIM_LABEL, text, answer->sealed));
    envelope_public_write(&own.public_key, answer->sender_public_key);
    answer->sealed_len = text.len + ENVELOPE_TAG_BYTES;
    answer->is_ephemeral = true;
    return OK;
}

static RC seal_by_odyn(struct share *share, struct span text,
                       const struct envelope_public *receiver, struct share_answer *answer) {
    struct odyn_encrypted sealed;
    struct envelope_public own;
    TRY(odyn_encryption_key(share->odyn.client, &own, &answer->why));
    TRY(odyn_encrypt(share->odyn.client, text, receiver, &sealed, &answer->why));
    ENSURE(sealed.len <= sizeof(answer->sealed), TOO_BIG);
    envelope_public_write(&own, answer->sender_public_key);
    memcpy(answer->seal_nonce, sealed.nonce, sizeof(answer->seal_nonce));
    memcpy(answer->sealed, sealed.bytes, sealed.len);
    answer->sealed_len = sealed.len;
    return OK;
}

static RC seal(struct share *share, const struct share_question *ask,
               const struct receiver *receiver, struct share_answer *answer) {
    AUTO(secret_close) struct secret memory = { 0 };
    struct secret_text said = { .to = ask->wallet };
    TRY(secret_init(&memory, KDF_MASTER_BYTES + SECRET_TEXT_BYTES));
    uint8_t *text = memory.ptr + KDF_MASTER_BYTES;
    struct rotation_held held;
    if (!keys_generation_copy(share->cfg.keys, ask->wanted_hash, memory.ptr, &held) ||
        held.is_provisional) {
        refuse(answer, STATUS_FAILED_PRECONDITION, NOT_HELD);
        return ERR(NOT_FOUND);
    }
    const char *fault =
        held.entry.number == 0 ? NULL : generation_fault(share, ask, receiver, &held);
    if (fault != NULL) {
        refuse(answer, STATUS_PERMISSION_DENIED, fault);
        remember_denial(share, ask, &answer->why);
        return ERR(NOT_FOUND);
    }
    TRY(odyn_address(share->odyn.client, &said.from, &answer->why));
    memcpy(said.hash, ask->wanted_hash, sizeof(said.hash));
    memcpy(said.nonce, ask->nonce, sizeof(said.nonce));
    secret_text_write(memory.ptr, &said, text);
    const struct span plain = { text, SECRET_TEXT_BYTES };
    return ask->has_ephemeral_key ? seal_ephemeral(share, plain, &said, &ask->ephemeral_key, answer)
                                  : seal_by_odyn(share, plain, &receiver->key, answer);
}

static void settle(struct share *share, const struct share_question *ask,
                   struct share_answer *answer) {
    struct receiver receiver = { 0 };
    if (!judge(share, ask, &receiver, answer)) {
        return;
    }
    struct rc rc = seal(share, ask, &receiver, answer);
    /* A restarted Odyn has another wallet or key. */
    if (rc.err == E_BAD_AUTH && odyn_lease_open(&share->odyn, &answer->why).err == E_OK) {
        answer->why.code = STATUS_OK;
        rc = seal(share, ask, &receiver, answer);
    }
    if (rc.err == E_OK) {
        answer->why = (struct status){ .code = STATUS_OK };
    } else if (rc.err != E_NOT_FOUND) {
        /* Odyn's error goes to the local log, not to the requester. */
        /* Event secret.seal: The master secret could not be encrypted for a member. */
        LOG_LIMITED(WARN, "secret.seal", "failed reason=\"%s\"",
                    answer->why.text[0] == '\0' ? err_text(rc.err) : answer->why.text);
        refuse(answer, STATUS_UNAVAILABLE,
               ask->has_ephemeral_key ? "this node's Odyn did not sign the response"
                                      : "this node's Odyn did not encrypt the secret");
    }
}

static void note(struct share *share, const struct share_question *ask, const struct status *why) {
    char wallet[WALLET_TEXT_BYTES];
    (void)wallet_format(&ask->wallet, wallet);
    (void)pthread_mutex_lock(&share->mutex);
    if (why->code == STATUS_OK) {
        share->stats.given_count++;
    } else if (why->code == STATUS_UNAVAILABLE) {
        share->stats.failed_count++;
    } else {
        share->stats.refused_count++;
    }
    (void)pthread_mutex_unlock(&share->mutex);
    if (why->code == STATUS_OK) {
        /* Event secret.given: The node sent the master secret to a member. */
        LOG(INFO, "secret.given", "to=%s", wallet);
    } else {
        LOG_LIMITED(WARN, "secret.refused", "to=%s reason=\"%s\"", wallet, why->text);
    }
}

/* ---- The thread ---- */

static void *thread_main(void *arg) {
    struct share *share = arg;
    (void)pthread_mutex_lock(&share->mutex);
    while (!share->is_stopping) {
        if (share->queue_count == 0) {
            share->was_idle = true;
            (void)pthread_cond_wait(&share->changed, &share->mutex);
            continue;
        }
        const struct share_question ask = share->queue[0];
        share->queue_count--;
        memmove(share->queue, share->queue + 1, share->queue_count * sizeof(share->queue[0]));
        (void)pthread_mutex_unlock(&share->mutex);
        struct share_answer answer = { .why = { .code = STATUS_OK } };
        settle(share, &ask, &answer);
        note(share, &ask, &answer.why);
        share->cfg.answer(share->cfg.ctx, &ask, &answer);
        (void)pthread_mutex_lock(&share->mutex);
    }
    (void)pthread_mutex_unlock(&share->mutex);
    return NULL;
}

bool share_ask(struct share *share, const struct share_question *ask) {
    (void)pthread_mutex_lock(&share->mutex);
    bool has_capacity = !share->is_stopping && share->queue_count < SHARE_QUEUE_COUNT_MAX;
    if (has_capacity) {
        share->queue[share->queue_count] = *ask;
        share->queue_count++;
        (void)pthread_cond_signal(&share->changed);
    }
    (void)pthread_mutex_unlock(&share->mutex);
    return has_capacity;
}

void share_stats(struct share *share, struct share_stats *out) {
    (void)pthread_mutex_lock(&share->mutex);
    *out = share->stats;
    (void)pthread_mutex_unlock(&share->mutex);
}

/* ---- Lifecycle ---- */

static RC open_chain(struct share *share, struct status *why) {
    share->cfg.chain.account = BUDGET_HAND_OVER;
    return chain_init(&share->chain, &share->cfg.chain, why);
}

static void free_share(struct share *share) {
    chain_close(&share->chain);
    odyn_lease_close(&share->odyn);
    (void)pthread_cond_destroy(&share->changed);
    (void)pthread_mutex_destroy(&share->mutex);
    free(share);
}

RC share_init(struct share **out, const struct share_cfg *cfg, struct status *why) {
    *out = NULL;
    struct share *share = calloc(1, sizeof(*share));
    ENSURE(share != NULL, NOMEM);
    share->cfg = *cfg;
    const struct odyn_cfg odyn = { .base_url = cfg->odyn_url };
    odyn_lease_init(&share->odyn, &odyn);
    ASSERT(pthread_mutex_init(&share->mutex, NULL) == 0);
    ASSERT(pthread_cond_init(&share->changed, NULL) == 0);
    struct rc rc = open_chain(share, why);
    if (rc.err == E_OK) {
        rc = odyn_lease_open(&share->odyn, why);
    }
    if (rc.err == E_OK && pthread_create(&share->thread, NULL, thread_main, share) != 0) {
        rc = ERR(NOMEM);
    }
    if (rc.err != E_OK) {
        free_share(share);
        return rc;
    }
    *out = share;
    return OK;
}

void share_close(struct share **share) {
    struct share *self = *share;
    if (self == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&self->mutex);
    self->is_stopping = true;
    (void)pthread_cond_broadcast(&self->changed);
    (void)pthread_mutex_unlock(&self->mutex);
    odyn_lease_cancel(&self->odyn);
    (void)pthread_join(self->thread, NULL);
    free_share(self);
    *share = NULL;
}
