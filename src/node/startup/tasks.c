/* SPDX-License-Identifier: Apache-2.0 */
/* Executes the tasks of the bootstrap state machine: blocking calls to Odyn, the chain and other
 * members. */
#include "startup/tasks.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "auth_base/rules.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/url.h"
#include "ethereum/sources.h"
#include "formats/origin_claim.h"
#include "keys/named.h"
#include "odyn/lease.h"
#include "registry/chain.h"
#include "startup/hash_tx.h"
#include "state/owner.h"

#define SCHEME_PROBE "encryption scheme check"
/* An Odyn that hangs on encryption must not delay the other tasks forever. */
#define SCHEME_ATTEMPT_COUNT_MAX 5u

struct tasks {
    struct tasks_cfg cfg;
    struct chain *chain;
    struct odyn_lease odyn;
    atomic_bool is_cancelled; /* The chain client's stop flag. */
    struct hash_tx tx;
    struct registry_members *others; /* As of the last MEMBERSHIP. */
    bool has_others;
    /* Scratch list, such as of listed members that are not followed. */
    struct registry_members *probed;
    struct wallet wallet; /* As of the last IDENTITY. */
    struct cluster_survey survey;
    uint32_t scheme_attempt_count; /* The maximum once there is a result. */
    /* Storage that events point into. */
    uint8_t tee_pubkey[ENVELOPE_DER_BYTES];
    struct auth_facts facts;
    struct status verdict;
    struct status why;
};

/* ---- Lifecycle ---- */

static RC open_chain(struct tasks *tasks, struct status *why) {
    struct registry_chain_cfg cfg = tasks->cfg.chain;
    cfg.stop = &tasks->is_cancelled;
    return chain_init(&tasks->chain, &cfg, why);
}

RC tasks_init(struct tasks **out, const struct tasks_cfg *cfg, struct status *why) {
    *out = NULL;
    struct tasks *made = calloc(1, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    const struct odyn_cfg odyn = { .base_url = cfg->config->odyn_url };
    odyn_lease_init(&made->odyn, &odyn);
    AUTO(tasks_close) struct tasks *tasks = made;
    tasks->cfg = *cfg;
    tasks->others = calloc(1, sizeof(*tasks->others));
    tasks->probed = calloc(1, sizeof(*tasks->probed));
    ENSURE(tasks->others != NULL && tasks->probed != NULL, NOMEM);
    TRY(odyn_lease_open(&tasks->odyn, why));
    TRY(open_chain(tasks, why));
    *out = tasks;
    tasks = NULL;
    return OK;
}

void tasks_close(struct tasks **tasks) {
    struct tasks *self = *tasks;
    if (self == NULL) {
        return;
    }
    chain_close(&self->chain);
    odyn_lease_close(&self->odyn);
    free(self->others);
    free(self->probed);
    free(self);
    *tasks = NULL;
}

void tasks_cancel(struct tasks *tasks) {
    atomic_store(&tasks->is_cancelled, true);
    odyn_lease_cancel(&tasks->odyn);
}

/* ---- Identity ---- */

static RC ask_identity(struct tasks *tasks, struct wallet *wallet, struct envelope_public *key) {
    tasks->why = (struct status){ 0 };
    TRY(odyn_address(tasks->odyn.client, wallet, &tasks->why));
    return odyn_encryption_key(tasks->odyn.client, key, &tasks->why);
}

/* Has Odyn encrypt a text to a new key, and decrypts it as an application's proof of its enclave key is
 * decrypted. */
static RC probe_scheme(struct odyn *odyn, const struct envelope_public *odyn_key,
                       struct status *why) {
    AUTO(envelope_key_close) struct envelope_key own = { 0 };
    struct odyn_encrypted encrypted;
    uint8_t plain[sizeof(SCHEME_PROBE) - 1];
    TRY(envelope_key_init(&own));
    TRY(odyn_encrypt(odyn, SPAN_LIT(SCHEME_PROBE), &own.public_key, &encrypted, why));
    ENSURE(encrypted.len == sizeof(plain) + ENVELOPE_TAG_BYTES, MALFORMED);
    const struct envelope envelope = { &own, odyn_key, encrypted.nonce };
    return envelope_open(&envelope, (struct span){ encrypted.bytes, encrypted.len }, plain);
}

/* Only reports: a node joins and serves whatever the result is. */
static void check_scheme(struct tasks *tasks, const struct envelope_public *odyn_key) {
    struct status why = { 0 };
    if (tasks->scheme_attempt_count == SCHEME_ATTEMPT_COUNT_MAX) {
        return;
    }
    tasks->scheme_attempt_count++;
    const struct rc rc = probe_scheme(tasks->odyn.client, odyn_key, &why);
    const bool is_unknown = rc.err == E_BAD_AUTH || rc.err == E_MALFORMED || rc.err == E_INVALID;
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        /* Event identity.scheme: The runtime's encryption scheme is unknown, or could not be checked. See
         * docs/platform/runbooks/runtime-scheme.md. */
        LOG(WARN, "identity.scheme", "%s reason=\"cannot decrypt a test message from Odyn: %s\"",
            is_unknown ? "unknown" : "unchecked", why.text);
    }
    if (rc.err == E_OK || is_unknown) {
        tasks->scheme_attempt_count = SCHEME_ATTEMPT_COUNT_MAX;
        state_status_set_scheme(tasks->cfg.status,
                                is_unknown ? STATE_SCHEME_UNKNOWN : STATE_SCHEME_KNOWN);
    }
}

/* After a restart Odyn reports another wallet or key. A client pins the first ones, so it is
 * replaced. This process is then a different member, if the registry lists it. */
static RC do_identity(struct tasks *tasks, struct bootstrap_identity *out) {
    struct envelope_public key;
    struct rc rc = ask_identity(tasks, &out->wallet, &key);
    if (rc.err == E_BAD_AUTH) {
        /* Event identity.changed: Odyn reports another wallet or key. */
        LOG(WARN, "identity.changed", "reason=\"%s\"", tasks->why.text);
        TRY(odyn_lease_open(&tasks->odyn, &tasks->why));
        tasks->scheme_attempt_count = 0;
        rc = ask_identity(tasks, &out->wallet, &key);
    }
    TRY(rc);
    check_scheme(tasks, &key);
    envelope_public_write(&key, tasks->tee_pubkey);
    out->tee_pubkey = (struct span){ tasks->tee_pubkey, sizeof(tasks->tee_pubkey) };
    tasks->wallet = out->wallet;
    return OK;
}

/* The identity is read at every tick, so that read also shows whether Odyn still works. */
static RC check_odyn(struct tasks *tasks, struct bootstrap_identity *out) {
    const struct rc rc = do_identity(tasks, out);
    if (rc.err != E_OK) {
        status_complete(&tasks->why, rc);
    }
    state_status_set_odyn(tasks->cfg.status, rc.err == E_OK ? "" : tasks->why.text);
    return rc;
}

static RC sign_origin(struct tasks *tasks, const uint8_t *hash, struct eth_signature *out) {
    const struct node_config *config = tasks->cfg.config;
    const struct custodians *list = &config->custodians;
    struct origin_claim claim = { .chain_id = config->chain_id,
                                  .app_registry = config->nova_app_registry,
                                  .kms_app_id = config->kms_app_id,
                                  .kms_registry = config->kms_registry,
                                  .kms_generations = config->kms_generations,
                                  .requires_approval = list->requires_approval,
                                  .threshold = list->needed,
                                  .custodian_count = list->count };
    char text[ORIGIN_TEXT_BYTES];
    memcpy(claim.secret_hash, hash, sizeof(claim.secret_hash));
    for (uint32_t i = 0; i < list->count; i++) {
        claim.custodians[i].recipient = list->at[i].recipient;
        memcpy(claim.custodians[i].name, list->at[i].name, CUSTODIAN_NAME_BYTES);
    }
    TRY(keys_signer_address(tasks->cfg.keys, hash, 0, &claim.signer));
    return odyn_sign(tasks->odyn.client, origin_claim_text(&claim, text), out, &tasks->why);
}

/* The origin is signed only here, so no request can obtain one for another secret, or cause a call to Odyn. */
static RC do_generate(struct tasks *tasks, struct bootstrap_hash *out) {
    AUTO(secret_close) struct secret bytes = { 0 };
    TRY(odyn_random(tasks->odyn.client, &bytes, &tasks->why));
    ASSERT(bytes.len == KDF_MASTER_BYTES);
    keys_ring_add(tasks->cfg.keys, bytes.ptr, out->bytes);
    struct eth_signature signature;
    const struct rc rc = sign_origin(tasks, out->bytes, &signature);
    if (rc.err != E_OK) {
        keys_ring_drop(tasks->cfg.keys, out->bytes);
        return rc;
    }
    keys_ring_set_generated(tasks->cfg.keys, out->bytes, &signature);
    return OK;
}

/* ---- Chain ---- */

/* Removes this node from the list, and its previous incarnations, which the registry still lists
 * at the same URL. */
static void drop_self(struct registry_members *members, const struct wallet *self,
                      const char *url) {
    size_t kept = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct auth_instance *member = &members->at[i];
        if (!wallet_equal(&member->wallet, self) && !url_equal(member->url, url)) {
            members->at[kept] = members->at[i];
            kept++;
        }
    }
    members->count = kept;
}

/* Returns true if the registered URL is one that peers can dial, and equals NODE_URL if that is
 * set. */
static bool is_own_url(const struct tasks *tasks) {
    const char *told = tasks->cfg.config->node_url;
    const char *url = tasks->facts.instance.url;
    char target[URL_TARGET_BYTES];
    return url_target(url, target).err == E_OK && (told[0] == '\0' || url_equal(told, url));
}

/* Writes tasks->verdict: what the node is waiting for, or what is wrong with its registry entry. */
static void explain_entry(struct tasks *tasks, enum auth_verdict verdict) {
    const char *told = tasks->cfg.config->node_url;
    const char *url = tasks->facts.instance.url;
    char text[WALLET_TEXT_BYTES];
    const char *wallet = wallet_format(&tasks->wallet, text);
    struct status *out = &tasks->verdict;
    if (verdict == AUTH_VERDICT_NOT_REGISTERED) {
        status_set(out, STATUS_FAILED_PRECONDITION,
                   "waiting until wallet %s is registered as an instance of app %" PRIu64, wallet,
                   tasks->cfg.config->kms_app_id);
    } else if (verdict != AUTH_VERDICT_PERMITTED) {
        status_set(out, STATUS_FAILED_PRECONDITION, "wallet %s: %s", wallet,
                   auth_verdict_text(verdict));
    } else if (told[0] == '\0') {
        status_set(out, STATUS_FAILED_PRECONDITION,
                   "the registered instanceUrl must be https://HOST or https://HOST:PORT: it "
                   "is \"%s\"",
                   url);
    } else {
        status_set(out, STATUS_FAILED_PRECONDITION,
                   "the registered instanceUrl is not NODE_URL: it is %s", url);
    }
}

/* If the list cannot be read, for example because it is too long, the previous list stays in
 * use. The node's membership depends only on its own entry. */
static RC read_others(struct tasks *tasks) {
    struct status why;
    struct rc rc = registry_service_members(tasks->cfg.registry, tasks->probed, &why);
    if (rc.err == E_OK) {
        struct registry_members *others = tasks->probed;
        tasks->probed = tasks->others;
        tasks->others = others;
        tasks->has_others = true;
        return OK;
    }
    if (!tasks->has_others) {
        tasks->why = why;
    }
    return tasks->has_others ? OK : rc;
}

/* Updates the list of members to ask, which may have changed since the last task. */
static RC refresh_others(struct tasks *tasks) {
    TRY(read_others(tasks));
    drop_self(tasks->others, &tasks->wallet, tasks->facts.instance.url);
    return OK;
}

/* The registry may list more instances than a node follows. Contacting some of the rest tells
 * any live node among them that this node exists. Their responses do not matter. */
static void probe_others(struct tasks *tasks) {
    const struct cluster_questions *peers = tasks->cfg.peers;
    const struct bootstrap_hash none = { 0 };
    struct bootstrap_peers answers;
    struct status why;
    if (registry_service_others(tasks->cfg.registry, tasks->probed) > 0) {
        struct rc rc = peers->ask(peers->ctx, tasks->probed, &none, &answers, &why);
        (void)rc.err; /* They are probed again in their next turn. */
    }
}

/* Reads the node's own entry, and then the member list from the registry's thread. Only a
 * permitted node needs the list, so a refusal does not wait for it. */
static RC do_membership(struct tasks *tasks, struct bootstrap_membership *out) {
    const struct node_config *config = tasks->cfg.config;
    struct auth_facts *facts = &tasks->facts;
    /* The member that sends the secret checks that the registration is confirmed. */
    TRY(chain_read_instance(tasks->chain, &tasks->wallet, facts, NULL, &tasks->why));
    enum auth_verdict verdict = auth_judge(facts, AUTH_PEER, config->kms_app_id);
    explain_entry(tasks, verdict);
    if (tasks->cfg.recovery != NULL) {
        recovery_note_version(tasks->cfg.recovery,
                              facts->version_status == AUTH_VERSION_DEPRECATED);
    }
    *out = (struct bootstrap_membership){
        .is_permitted = verdict == AUTH_VERDICT_PERMITTED,
        .verdict = tasks->verdict.text,
        .wallet = facts->instance.wallet,
        .tee_pubkey = { facts->instance.tee_pubkey, facts->instance.tee_pubkey_len },
        .url = facts->instance.url,
        .is_same_url = is_own_url(tasks),
        .as_of_mono_ms = facts->as_of_mono_ms,
    };
    if (!out->is_permitted) {
        return OK;
    }
    TRY(refresh_others(tasks));
    probe_others(tasks);
    out->other_count = (uint32_t)tasks->others->count;
    return OK;
}

/* The owner is read ahead of need, so that an unauthenticated client cannot make the node read it. */
static void read_owner(struct tasks *tasks) {
    struct recovery *recovery = tasks->cfg.recovery;
    struct state_owner_read owner = { .registry = tasks->cfg.registry,
                                      .until_ms = clock_mono_ms() + STATE_OWNER_TRUST_MS };
    struct status why;
    if (recovery == NULL ||
        !(state_owner_is_due(tasks->cfg.owner) || recovery_expects_signature(recovery))) {
        return;
    }
    struct rc rc = chain_read_owner(tasks->chain, &owner.signer.wallet, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        /* Event recovery.owner: The owner of `KMSRegistry` could not be read. */
        LOG_LIMITED(WARN, "recovery.owner", "unreadable reason=\"%s\"", why.text);
        return;
    }
    owner.signer.may_be_contract = chain_may_be_contract(tasks->chain, &owner.signer.wallet);
    state_owner_set(tasks->cfg.owner, &owner);
}

static RC do_hash(struct tasks *tasks, struct bootstrap_hashes *out) {
    struct chain_secret_hash hash;
    TRY(chain_read_secret_hash(tasks->chain, &hash, &tasks->why));
    read_owner(tasks);
    if (tasks->cfg.rotator != NULL) {
        TRY(rotator_confirm_root(tasks->cfg.rotator, hash.confirmed, &tasks->why));
    }
    memcpy(out->latest.bytes, hash.latest, sizeof(out->latest.bytes));
    memcpy(out->confirmed.bytes, hash.confirmed, sizeof(out->confirmed.bytes));
    out->as_of_mono_ms = hash.as_of_mono_ms;
    return OK;
}

static struct hash_tx_world world_of(const struct tasks *tasks) {
    const struct node_config *config = tasks->cfg.config;
    return (struct hash_tx_world){
        .chain = tasks->chain,
        .odyn = tasks->odyn.client,
        .sender = tasks->wallet,
        .kms_registry = config->kms_registry,
        .chain_id = config->chain_id,
        .now_ms = clock_mono_ms(),
        .stuck_ms = tasks->cfg.tx_stuck_ms,
    };
}

static RC do_send(struct tasks *tasks, const struct bootstrap_action *action,
                  enum bootstrap_tx *out) {
    const struct hash_tx_world world = world_of(tasks);
    TRY(hash_tx_send(&tasks->tx, &world, action, &tasks->why));
    *out = BOOTSTRAP_TX_SENT;
    const struct eip1559_tx *tx = &tasks->tx.tx;
    /* Event bootstrap.tx: The transaction that sets the master secret's hash. */
    LOG(INFO, "bootstrap.tx", "nonce=%llu max_fee_wei=%llu resend=%d dearer=%d",
        (unsigned long long)tx->nonce, (unsigned long long)tx->max_fee_per_gas_wei,
        (int)action->is_resend, (int)action->raises_fee);
    return OK;
}

/* ---- The secret ---- */

/* Returns true if no reachable member has the secret, so that custodians must recover it. Sets
 * tasks->why to that. */
static bool is_lost(struct tasks *tasks, const struct bootstrap_hash *wanted) {
    const struct cluster_questions *peers = tasks->cfg.peers;
    const struct recovery_round round = { .members = tasks->others,
                                          .survey = &tasks->survey,
                                          .self = tasks->wallet,
                                          .self_id = tasks->facts.instance.id,
                                          .self_version_id = tasks->facts.instance.version_id };
    struct status why;
    tasks->survey.wanted = *wanted;
    return peers->survey(peers->ctx, tasks->others, &tasks->survey, &why).err == E_OK &&
           recovery_wait(tasks->cfg.recovery, &round, &tasks->why);
}

/* Members refuse a DEPRECATED version, but older members do not, so the node does not ask. It must not
 * become the collector either: no custodian could give it a share. */
static RC check_own_version(struct tasks *tasks) {
    if (tasks->facts.version_status != AUTH_VERSION_DEPRECATED) {
        return OK;
    }
    if (tasks->cfg.recovery != NULL) {
        recovery_end_wait(tasks->cfg.recovery);
    }
    return FAIL(&tasks->why, UNAVAILABLE, "this node's %s",
                auth_verdict_text(AUTH_VERDICT_VERSION_DEPRECATED));
}

/* While the node waits for custodians, it only surveys the members until one has the secret. A
 * fetch from dead members would take long and bring nothing. */
static RC do_fetch(struct tasks *tasks, const struct bootstrap_hash *wanted,
                   struct bootstrap_event *event) {
    struct recovery *recovery = tasks->cfg.recovery;
    const struct cluster_questions *peers = tasks->cfg.peers;
    bool can_recover = recovery != NULL && recovery_has_custodians(recovery);
    event->result.secret_hash = *wanted;
    if (can_recover && recovery_take(recovery, wanted->bytes)) {
        return OK;
    }
    TRY(check_own_version(tasks));
    TRY(refresh_others(tasks));
    bool was_lost = can_recover && recovery_is_waiting(recovery, wanted->bytes);
    event->is_lost = was_lost && is_lost(tasks, wanted);
    ENSURE(!event->is_lost, UNAVAILABLE);
    struct rc rc = peers->fetch(peers->ctx, tasks->others, wanted, &tasks->why);
    event->is_lost = rc.err != E_OK && can_recover && !was_lost && is_lost(tasks, wanted);
    return rc;
}

/* ---- Tasks ---- */

static RC run(struct tasks *tasks, const struct bootstrap_action *action,
              struct bootstrap_event *event) {
    const struct cluster_questions *peers = tasks->cfg.peers;
    struct hash_tx_world world;
    switch (action->task) {
    case BOOTSTRAP_IDENTITY:
        return check_odyn(tasks, &event->result.identity);
    case BOOTSTRAP_MEMBERSHIP:
        return do_membership(tasks, &event->result.membership);
    case BOOTSTRAP_HASH:
        return do_hash(tasks, &event->result.hashes);
    case BOOTSTRAP_PEERS:
        TRY(refresh_others(tasks));
        return peers->ask(peers->ctx, tasks->others, &action->hash, &event->result.peers,
                          &tasks->why);
    case BOOTSTRAP_GENERATE:
        return do_generate(tasks, &event->result.secret_hash);
    case BOOTSTRAP_SEND_TX:
        return do_send(tasks, action, &event->result.tx);
    case BOOTSTRAP_CHECK_TX:
        world = world_of(tasks);
        return hash_tx_check(&tasks->tx, &world, &event->result.tx, &tasks->why);
    case BOOTSTRAP_FETCH:
        return do_fetch(tasks, &action->hash, event);
    case BOOTSTRAP_SNAPSHOT:
        return peers->snapshot(peers->ctx, tasks->others, &tasks->why);
    case BOOTSTRAP_TASK_COUNT:
        break;
    }
    return ERR(INVALID);
}

/* Returns how long a task that has read the chain sources must rest. A registration may take days. */
static uint32_t sources_pause_ms(const struct tasks *tasks, const struct bootstrap_event *event,
                                 struct rc rc) {
    struct sources *sources = tasks->cfg.chain.sources;
    const uint32_t wait_ms = sources_wait_ms(sources, BUDGET_NODE);
    const bool is_unregistered = sources != NULL && rc.err == E_OK &&
                                 event->task == BOOTSTRAP_MEMBERSHIP &&
                                 !event->result.membership.is_permitted;
    const uint32_t poll_ms = is_unregistered ? tasks->cfg.chain.refresh_ms : 0;
    return wait_ms > poll_ms ? wait_ms : poll_ms;
}

void tasks_do(struct tasks *tasks, const struct bootstrap_action *action,
              struct bootstrap_event *event) {
    tasks->why = (struct status){ 0 };
    *event = (struct bootstrap_event){ .task = action->task, .ticket = action->ticket };
    struct rc rc = run(tasks, action, event);
    event->rest_ms = chain_take_rest_ms(tasks->chain);
    if (action->task == BOOTSTRAP_MEMBERSHIP || action->task == BOOTSTRAP_HASH ||
        action->task == BOOTSTRAP_SEND_TX || action->task == BOOTSTRAP_CHECK_TX) {
        const uint32_t wait_ms = sources_pause_ms(tasks, event, rc);
        event->rest_ms = wait_ms > event->rest_ms ? wait_ms : event->rest_ms;
    }
    if (rc.err == E_OK) {
        return;
    }
    status_complete(&tasks->why, rc);
    event->reason = tasks->why.text;
    event->is_unapproved = tasks->why.reason == REASON_APPROVAL_REQUIRED;
}
