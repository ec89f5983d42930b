/* SPDX-License-Identifier: Apache-2.0 */
/* PeerService.FetchMasterSecret on the worker: validates and rate-limits the request, and waits for
 * the thread that checks the registry and encrypts the secret (share.h). */
#include "audit/audit.h"
#include "base/hex.h"
#include "base/log.h"
#include "cluster/admitted.h"
#include "cluster/answer_internal.h"
#include "cluster/key_claim.h"
#include "keys/generations.h"
#include "state/moment.h"
#include "state/status.h"

static void leave(struct share_wait *wait) {
    struct share_wait **at = &wait->peer->shares;
    while (*at != wait) {
        at = &(*at)->next;
    }
    *at = wait->next;
    wait->peer->share_count--;
}

/* The call ended without a response. A result that arrives later is dropped. */
static void ended_cb(void *ctx) {
    leave(ctx);
}

static bool check(struct peer_service *peer, const struct wallet *wallet,
                  const Novakms__V1__FetchMasterSecretRequest *in, struct replica_state *state,
                  struct status *why) {
    uint32_t retry_after_ms = 0;
    if (!peer_state_in(in->state, state, why)) {
        return false;
    }
    if (in->wanted_hash.len != REPLICA_HASH_BYTES) {
        status_set(why, STATUS_INVALID_ARGUMENT, "wanted_hash: has %zu bytes; it must have %d",
                   in->wanted_hash.len, REPLICA_HASH_BYTES);
        return false;
    }
    if (in->nonce.len != PEER_NONCE_BYTES) {
        status_set(why, STATUS_INVALID_ARGUMENT, "nonce: has %zu bytes; it must have %d",
                   in->nonce.len, PEER_NONCE_BYTES);
        return false;
    }
    if (!auth_limiter_take(peer->share_limiter, wallet, uv_now(peer->cfg.worker.loop),
                           &retry_after_ms)) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "at most %u requests for the master secret a minute; try again in %u ms",
                   SHARE_PER_MINUTE, retry_after_ms);
        why->reason = REASON_RATE_LIMITED;
        return false;
    }
    if (peer->cfg.share == NULL) {
        status_set(why, STATUS_UNIMPLEMENTED, "this node does not hand out the master secret");
        return false;
    }
    return true;
}

/* Adds the requester's ephemeral key to *ask, if the request has one. The connection's wallet must have
 * signed it: that is the wallet which the registry and the attestation document are checked for. */
static bool read_key(const struct peer_service *peer,
                     const Novakms__V1__FetchMasterSecretRequest *in, struct share_question *ask,
                     struct status *why) {
    const struct span der = { in->ephemeral_key.data, in->ephemeral_key.len };
    const struct span signature = { in->key_signature.data, in->key_signature.len };
    if (der.len == 0 && signature.len == 0) {
        return true;
    }
    if (envelope_public_parse(der, &ask->ephemeral_key).err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT, "ephemeral_key: must be a P-384 key in DER");
        return false;
    }
    struct secret_text exchange = { .from = state_status_wallet(peer->cfg.status),
                                    .to = ask->wallet };
    memcpy(exchange.hash, ask->wanted_hash, sizeof(exchange.hash));
    memcpy(exchange.nonce, ask->nonce, sizeof(exchange.nonce));
    const struct key_claim claim = { .exchange = &exchange, .requester_key = &ask->ephemeral_key };
    if (!key_claim_is_signed(&claim, signature)) {
        char wallet[WALLET_TEXT_BYTES];
        status_set(why, STATUS_PERMISSION_DENIED,
                   "key_signature: the caller's wallet has not signed this key for this request");
        /* Event secret.refused: The node refused to send the master secret. */
        LOG_LIMITED(WARN, "secret.refused", "to=%s reason=\"%s\"",
                    wallet_format(&ask->wallet, wallet), why->text);
        return false;
    }
    ask->has_ephemeral_key = true;
    return true;
}

static bool start(struct peer_service *peer, struct share_wait *wait,
                  const Novakms__V1__FetchMasterSecretRequest *in,
                  const struct replica_state *state, struct status *why) {
    const struct dispatch_caller *caller = rpc_call_context(wait->call);
    struct share_question ask = { .worker_idx = peer->cfg.worker.idx,
                                  .id = wait->id,
                                  .wallet = caller->wallet,
                                  .has_contract = peer_has_contract(peer, state) };
    memcpy(ask.wanted_hash, in->wanted_hash.data, sizeof(ask.wanted_hash));
    memcpy(wait->wanted_hash, in->wanted_hash.data, sizeof(wait->wanted_hash));
    memcpy(ask.root, state->secret_hash, sizeof(ask.root));
    memcpy(ask.nonce, in->nonce.data, sizeof(ask.nonce));
    if (!read_key(peer, in, &ask, why)) {
        return false;
    }
    if (peer->share_count >= SHARE_WAIT_COUNT_MAX || !peer->cfg.share(peer->cfg.ctx, &ask)) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "too many requests for the master secret are already waiting; try again");
        return false;
    }
    return true;
}

void peer_fetch(const struct method_call *m, const Novakms__V1__FetchMasterSecretRequest *in,
                Novakms__V1__FetchMasterSecretResponse_Closure closure) {
    struct peer_service *peer = peer_service_of(m);
    struct rpc_call *call = m->rpc;
    const struct dispatch_caller *caller = rpc_call_context(call);
    struct status why = { 0 };
    struct replica_state state;
    if (!check(peer, &caller->wallet, in, &state, &why)) {
        peer_fail(peer, call, &why);
        return;
    }
    if (!peer_pass_generations(peer, call, &state)) {
        return;
    }
    struct share_wait *wait = arena_take(rpc_call_arena(call), sizeof(*wait));
    if (wait == NULL) {
        peer_fail_nomem(call);
        return;
    }
    *wait = (struct share_wait){ .next = peer->shares,
                                 .peer = peer,
                                 .call = call,
                                 .closure = (ProtobufCClosure)closure,
                                 .id = ++peer->last_share_id };
    if (!start(peer, wait, in, &state, &why)) {
        peer_fail(peer, call, &why);
        return;
    }
    peer->shares = wait;
    peer->share_count++;
    rpc_call_on_end(call, ended_cb, wait);
}

static void log_given(const struct state_shared *shared, const struct share_wait *wait) {
    const struct dispatch_caller *caller = rpc_call_context(wait->call);
    char detail[sizeof("hash=0x") - 1 + HEX_TEXT_BYTES(REPLICA_HASH_BYTES)] = "hash=0x";
    hex_encode((struct span){ wait->wanted_hash, REPLICA_HASH_BYTES }, detail + strlen(detail));
    const struct audit_event event = { .kind = AUDIT_SECRET_GIVEN,
                                       .wallet = caller->wallet,
                                       .instance_id = caller->instance_id,
                                       .version_id = caller->version_id,
                                       .detail = span_str(detail) };
    audit_add(shared->audit, &event);
    audit_commit(shared->audit);
}

/* The response is sent before this returns, because its bytes are borrowed. */
static void answer(struct peer_service *peer, struct share_wait *wait,
                   const struct share_answer *answer) {
    struct share_answer copy = *answer;
    struct replica_state state;
    const struct state_shared *shared = peer->cfg.shared;
    struct replica_now now;
    uint32_t generation = 0;
    const struct store *store = state_lock_now(shared, &now);
    replica_note_shared(shared->replica, &now);
    replica_own_state(shared->replica, store, &now, &state);
    (void)keys_generation_find(shared->keys, state.secret_hash, wait->wanted_hash, &generation);
    if (generation == 0) { /* A later generation comes with the state of its root. */
        replica_giver_state(shared->replica, store, wait->wanted_hash, &now, &state);
    }
    state_store_unlock(shared->kv, false);
    Novakms__V1__FetchMasterSecretResponse out = NOVAKMS__V1__FETCH_MASTER_SECRET_RESPONSE__INIT;
    struct arena *arena = rpc_call_arena(wait->call);
    if (peer_state_out(&state, arena, &out.state).err != E_OK ||
        peer_admitted_out(peer->cfg.admission, wait->wanted_hash, arena, &out).err != E_OK) {
        peer_fail_nomem(wait->call);
        return;
    }
    out.sender_public_key =
        (ProtobufCBinaryData){ sizeof(copy.sender_public_key), copy.sender_public_key };
    out.seal_nonce = (ProtobufCBinaryData){ sizeof(copy.seal_nonce), copy.seal_nonce };
    out.sealed = (ProtobufCBinaryData){ copy.sealed_len, copy.sealed };
    if (copy.is_ephemeral) {
        out.key_signature = (ProtobufCBinaryData){ ETH_SIGNATURE_BYTES, copy.key_signature.bytes };
    }
    log_given(shared, wait);
    wait->closure(&out.base, wait->call);
}

void peer_service_shared(struct peer_service *peer, uint64_t id,
                         const struct share_answer *result) {
    struct share_wait *wait = peer->shares;
    while (wait != NULL && wait->id != id) {
        wait = wait->next;
    }
    if (wait == NULL) {
        return;
    }
    leave(wait);
    rpc_call_on_end(wait->call, NULL, NULL);
    if (result->why.code != STATUS_OK) {
        peer_fail(peer, wait->call, &result->why);
        return;
    }
    answer(peer, wait, result);
}
