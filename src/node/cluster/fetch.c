/* SPDX-License-Identifier: Apache-2.0 */
/* Fetches the master secret. Members are tried one at a time, from a random start, until one
 * returns an envelope that decrypts, names both wallets, the hash and this request's nonce, and
 * contains a secret with the wanted hash. Any other response only costs time. The envelope is between two
 * ephemeral keys (key_claim.h) or, from nodes up to 0.2.0, between the two registered keys. */
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "cluster/answer.h"
#include "cluster/internal.h"
#include "cluster/key_claim.h"
#include "cluster/secret_text.h"
#include "crypto/envelope_label.h"
#include "crypto/keccak.h"
#include "crypto/random.h"
#include "state/moment.h"

/* With more members than this, the node first asks which of them have the secret. */
#define ONE_BY_ONE_COUNT_MAX 8u

/* A request to one member. */
struct fetching {
    struct cluster_job job; /* First. */
    struct cluster *cluster;
    const struct auth_instance *member;
    struct peer *peer;
    const struct bootstrap_hash *wanted;
    const struct cluster_generation *generation; /* NULL: the secret is a generation 0. */
    struct secret_text exchange;
    struct envelope_key key; /* Ephemeral: closed after each request. */
    struct eth_signature key_signature;
    struct rc rc; /* The result. */
    struct status why;
    uint8_t sender[AUTH_TEE_PUBKEY_BYTES_MAX];
    size_t sender_len;
    uint8_t sender_signature[ETH_SIGNATURE_BYTES];
    size_t sender_signature_len; /* 0 from nodes up to 0.2.0. */
    struct odyn_encrypted sealed;
    struct approval_gift gift;
};

/* ---- On the cluster's thread ---- */

static void finish(struct fetching *f, struct rc rc, const char *why) {
    f->rc = rc;
    f->why.code = status_of_err(rc.err);
    cluster_plain(why, f->why.text, sizeof(f->why.text));
    cluster_job_done(f->cluster, &f->job);
}

/* Keeps what the response says about the cluster. It counts only if the secret is right. */
static void keep_giver(struct fetching *f, const Novakms__V1__FetchMasterSecretResponse *answer) {
    memcpy(f->gift.hash, f->wanted->bytes, sizeof(f->gift.hash));
    memcpy(f->gift.root, f->generation == NULL ? f->wanted->bytes : f->cluster->data_hash,
           sizeof(f->gift.root));
    peer_admitted_in(answer, &f->member->wallet, &f->gift);
}

static void on_secret(const Novakms__V1__FetchMasterSecretResponse *answer, void *closure_data) {
    struct fetching *f = closure_data;
    if (answer == NULL) {
        const struct status *refusal = &rpc_channel_outcome(f->peer->channel)->status;
        f->why.reason = refusal->reason;
        finish(f, ERR(UNAVAILABLE), refusal->text);
        return;
    }
    if (answer->seal_nonce.len != sizeof(f->sealed.nonce) ||
        answer->key_signature.len > sizeof(f->sender_signature) ||
        answer->sender_public_key.len > sizeof(f->sender) || answer->sealed.len > SHARE_BYTES_MAX) {
        finish(f, ERR(MALFORMED), "its response has fields of the wrong size");
        return;
    }
    const char *fault = cluster_note_state(f->peer, answer->state);
    if (fault != NULL) {
        finish(f, ERR(DENIED), fault);
        return;
    }
    keep_giver(f, answer);
    memcpy(f->sealed.nonce, answer->seal_nonce.data, sizeof(f->sealed.nonce));
    memcpy(f->sealed.bytes, answer->sealed.data, answer->sealed.len);
    f->sealed.len = answer->sealed.len;
    memcpy(f->sender, answer->sender_public_key.data, answer->sender_public_key.len);
    f->sender_len = answer->sender_public_key.len;
    f->sender_signature_len = answer->key_signature.len;
    if (f->sender_signature_len > 0) {
        memcpy(f->sender_signature, answer->key_signature.data, f->sender_signature_len);
    }
    finish(f, OK, "");
}

static void start(struct cluster *c, struct cluster_job *job) {
    struct fetching *f = (struct fetching *)(void *)job;
    const struct state_shared *shared = c->cfg.shared;
    struct replica_state state;
    f->peer = cluster_reach(c, f->member);
    if (f->peer == NULL || f->peer->channel == NULL) {
        finish(f, ERR(UNAVAILABLE),
               f->peer == NULL || f->peer->why == NULL ? "there is no connection to it"
                                                       : f->peer->why);
        return;
    }
    struct replica_now now;
    const struct store *store = state_lock_now(shared, &now);
    replica_own_state(shared->replica, store, &now, &state);
    state_store_unlock(shared->kv, false);
    if (f->generation == NULL) {
        /* A request for a generation 0 names no secret, so that it cannot yield a later generation of this node's. */
        memset(state.secret_hash, 0, sizeof(state.secret_hash));
    }
    Novakms__V1__FetchMasterSecretRequest request = NOVAKMS__V1__FETCH_MASTER_SECRET_REQUEST__INIT;
    ProtobufCService *service =
        rpc_channel_service(f->peer->channel, &novakms__v1__peer_service__descriptor);
    if (service == NULL || peer_state_out(&state, &c->out, &request.state).err != E_OK) {
        arena_reset(&c->out);
        finish(f, ERR(NOMEM), "out of memory");
        return;
    }
    uint8_t der[ENVELOPE_DER_BYTES];
    envelope_public_write(&f->key.public_key, der);
    request.ephemeral_key = (ProtobufCBinaryData){ sizeof(der), der };
    request.key_signature = (ProtobufCBinaryData){ ETH_SIGNATURE_BYTES, f->key_signature.bytes };
    request.wanted_hash = (ProtobufCBinaryData){ sizeof(f->exchange.hash), f->exchange.hash };
    request.nonce = (ProtobufCBinaryData){ sizeof(f->exchange.nonce), f->exchange.nonce };
    rpc_channel_set_timeout(f->peer->channel, c->cfg.fetch_timeout_ms);
    novakms__v1__peer_service__fetch_master_secret(service, &request, on_secret, f);
    arena_reset(&c->out);
}

/* ---- On the fetching thread ---- */

static RC refuse(struct fetching *f, const char *text) {
    return FAIL(&f->why, BAD_AUTH, "%s", text);
}

/* Must happen before another node can fetch the secret from this one. */
static void note_giver(const struct fetching *f) {
    const struct cluster_cfg *cfg = &f->cluster->cfg;
    struct replica_now now;
    if (cfg->admission != NULL) {
        admission_note_gift(cfg->admission, &f->gift);
    } else if (f->generation == NULL) {
        (void)state_lock_now(cfg->shared, &now);
        replica_note_giver(cfg->shared->replica, f->gift.root, &f->gift.state, &now);
        state_store_unlock(cfg->shared->kv, false);
    }
}

/* Checks that the envelope names this node, the sender, the nonce and the wanted hash. Then adds
 * the secret to the key ring. */
static RC check_text(struct fetching *f, struct span text) {
    AUTO(secret_close) struct secret bytes = { 0 };
    struct secret_text said;
    TRY(secret_init(&bytes, KDF_MASTER_BYTES));
    if (secret_text_read(text, bytes.ptr, &said).err != E_OK) {
        return refuse(f, "its envelope is malformed");
    }
    const struct span wanted = { f->wanted->bytes, KEYS_HASH_BYTES };
    if (!span_equal((struct span){ said.nonce, sizeof(said.nonce) },
                    (struct span){ f->exchange.nonce, sizeof(f->exchange.nonce) })) {
        return refuse(f, "its envelope was not made for this request");
    }
    if (!wallet_equal(&said.from, &f->member->wallet) || !wallet_equal(&said.to, &f->exchange.to)) {
        return refuse(f, "its envelope names other wallets");
    }
    if (!span_equal((struct span){ said.hash, sizeof(said.hash) }, wanted)) {
        return refuse(f, "its envelope names another hash");
    }
    uint8_t hash[KEYS_HASH_BYTES];
    keccak256((struct span){ bytes.ptr, bytes.len }, hash);
    if (!span_equal((struct span){ hash, sizeof(hash) }, wanted)) {
        return refuse(f, "the secret in its envelope has another hash");
    }
    note_giver(f);
    if (f->generation != NULL) {
        memcpy(f->generation->secret, bytes.ptr, KDF_MASTER_BYTES);
        return OK;
    }
    keys_ring_add(f->cluster->cfg.shared->keys, bytes.ptr, hash);
    keys_ring_set_origin(f->cluster->cfg.shared->keys, hash, "member", f->member);
    return OK;
}

static RC open_ephemeral(struct fetching *f, struct secret *text) {
    struct envelope_public sender;
    const struct key_claim claim = { .exchange = &f->exchange,
                                     .requester_key = &f->key.public_key,
                                     .giver_key = &sender };
    if (envelope_public_parse((struct span){ f->sender, f->sender_len }, &sender).err != E_OK ||
        !key_claim_is_signed(&claim,
                             (struct span){ f->sender_signature, f->sender_signature_len })) {
        return refuse(f, "its wallet has not signed its key for this request");
    }
    if (f->sealed.len != SECRET_TEXT_BYTES + ENVELOPE_TAG_BYTES) {
        return refuse(f, "its envelope is malformed");
    }
    TRY(secret_init(text, SECRET_TEXT_BYTES));
    const struct envelope envelope = { &f->key, &sender, f->sealed.nonce };
    const struct span sealed = { f->sealed.bytes, f->sealed.len };
    const struct rc rc = envelope_open_labeled(&envelope, KEY_CLAIM_LABEL, sealed, text->ptr);
    return rc.err == E_BAD_AUTH ? refuse(f, "its envelope does not decrypt") : rc;
}

/* A response without a signature is authenticated by the member's registered key instead. */
static RC open_by_odyn(struct fetching *f, struct odyn *odyn, struct secret *text) {
    struct envelope_public sender;
    const struct span said = { f->sender, f->sender_len };
    const struct span registered = { f->member->tee_pubkey, f->member->tee_pubkey_len };
    if (!span_equal(said, registered) || envelope_public_parse(registered, &sender).err != E_OK) {
        return refuse(f, "its key is not the one in the registry");
    }
    const struct rc rc = odyn_decrypt(odyn, &f->sealed, &sender, text, &f->why);
    if (rc.err == E_INVALID) {
        status_lead(&f->why,
                    "it runs 0.2.0 or older, and its runtime may have another encryption scheme: ");
    }
    return rc;
}

/* Generates and signs the nonce and the key of one request. */
static RC prepare(struct fetching *f, struct odyn *odyn) {
    f->exchange.from = f->member->wallet;
    memcpy(f->exchange.hash, f->wanted->bytes, sizeof(f->exchange.hash));
    TRY(random_bytes(f->exchange.nonce, sizeof(f->exchange.nonce)));
    TRY(odyn_address(odyn, &f->exchange.to, &f->why));
    TRY(envelope_key_init(&f->key));
    const struct key_claim claim = { .exchange = &f->exchange,
                                     .requester_key = &f->key.public_key };
    return key_claim_sign(&claim, odyn, &f->key_signature, &f->why);
}

static RC run_exchange(struct fetching *f, struct odyn *odyn) {
    AUTO(secret_close) struct secret text = { 0 };
    TRY(prepare(f, odyn));
    ENSURE(cluster_job_run(f->cluster, &f->job), CLOSED);
    TRY(f->rc);
    TRY(f->sender_signature_len > 0 ? open_ephemeral(f, &text) : open_by_odyn(f, odyn, &text));
    return check_text(f, (struct span){ text.ptr, text.len });
}

static RC fetch_one(struct fetching *f) {
    struct odyn_lease *odyn = f->generation != NULL ? f->generation->odyn : &f->cluster->odyn;
    f->job = (struct cluster_job){ .start = start };
    f->why = (struct status){ 0 };
    TRY(odyn_lease_open(odyn, &f->why));
    const struct rc rc = run_exchange(f, odyn->client);
    envelope_key_close(&f->key);
    odyn_lease_end(odyn);
    return rc;
}

static void count(const struct fetching *f, bool is_good) {
    struct cluster *c = f->cluster;
    (void)pthread_mutex_lock(&c->mutex);
    *(is_good ? &c->stats.fetched_count : &c->stats.fetch_failed_count) += 1;
    (void)pthread_mutex_unlock(&c->mutex);
}

/* A random starting point is enough: it spreads the load, and every member is still tried. */
static size_t random_below(size_t end) {
    uint32_t number = 0;
    struct rc rc = random_bytes((uint8_t *)&number, sizeof(number));
    ASSERT(rc.err == E_OK);
    return number % end;
}

/* In a long list most instances may be dead but still active in the registry. Trying them one by
 * one would take minutes. */
static RC choose_holders(struct fetching *f, const struct registry_members *members,
                         bool is_holder[static REGISTRY_MEMBER_COUNT_MAX], struct status *why) {
    if (members->count > ONE_BY_ONE_COUNT_MAX) {
        return cluster_find_holders(f->cluster, members, f->wanted, is_holder, why);
    }
    for (size_t i = 0; i < members->count; i++) {
        is_holder[i] = true;
    }
    return OK;
}

static RC fetch_any(struct fetching *f, const struct registry_members *members,
                    struct status *why) {
    bool is_holder[REGISTRY_MEMBER_COUNT_MAX] = { 0 };
    TRY(choose_holders(f, members, is_holder, why));
    struct rc rc = FAIL(why, UNAVAILABLE, "there is no other member");
    size_t first = members->count == 0 ? 0 : random_below(members->count);
    for (size_t i = 0; i < members->count; i++) {
        char wallet[WALLET_TEXT_BYTES];
        if (!is_holder[(first + i) % members->count]) {
            continue;
        }
        f->member = &members->at[(first + i) % members->count];
        rc = fetch_one(f);
        count(f, rc.err == E_OK);
        (void)wallet_format(&f->member->wallet, wallet);
        if (rc.err == E_OK) {
            /* Event secret.fetched: The node received the master secret from a member. */
            LOG(INFO, "secret.fetched", "from=%s", wallet);
            return OK;
        }
        status_complete(&f->why, rc);
        /* Event secret.fetch: A member did not supply the master secret. */
        LOG_LIMITED(WARN, "secret.fetch", "failed from=%s reason=\"%s\"", wallet, f->why.text);
        /* A dead member's error must not hide what the node is waiting for. */
        if (why->reason != REASON_APPROVAL_REQUIRED) {
            *why = f->why;
            status_lead(why, "%s: ", wallet);
        }
        if (rc.err == E_CLOSED) {
            break;
        }
    }
    return rc;
}

RC cluster_fetch(void *ctx, const struct registry_members *members,
                 const struct bootstrap_hash *wanted, struct status *why) {
    struct fetching *f = calloc(1, sizeof(*f));
    ENSURE(f != NULL, NOMEM);
    f->cluster = ctx;
    f->wanted = wanted;
    struct rc rc = fetch_any(f, members, why);
    free(f);
    return rc;
}

RC cluster_fetch_generation(struct cluster *cluster, const struct cluster_generation *wanted,
                            struct status *why) {
    struct bootstrap_hash hash;
    struct fetching *f = calloc(1, sizeof(*f));
    ENSURE(f != NULL, NOMEM);
    memcpy(hash.bytes, wanted->hash, sizeof(hash.bytes));
    f->cluster = cluster;
    f->member = wanted->member;
    f->wanted = &hash;
    f->generation = wanted;
    struct rc rc = fetch_one(f);
    *why = f->why;
    free(f);
    return rc;
}
