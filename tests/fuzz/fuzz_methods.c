/* SPDX-License-Identifier: Apache-2.0 */
/* Sends sequences of requests to a new node (methods/world.h). They pass the real authorization, protobuf decoder,
 * dispatch table and handlers. The input is a script (methods/script.h). If it starts with the line "enclave", the node
 * runs as in an enclave. The harness signs whatever the callers "owner" and "delegate" request.
 *
 * Every call must end by its deadline, and no handler may run without the certificate, membership or signature that
 * its row requires. Custodians' proofs have no such assertion, because every caller here can make them.
 *
 * The corpus must make every handler succeed, so a new method needs a line in corpus/methods. To see each call's
 * result:
 *
 *   NOVA_FUZZ_TRACE=1 build/tests/fuzz/replay_methods tests/fuzz/corpus/methods */
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "crypto/sha256.h"
#include "dispatch/signed.h"
#include "formats/backup.h"
#include "formats/wrapped_key.h"
#include "fuzz.h"
#include "methods/script.h"
#include "methods/world.h"
#include "rpc/shared.h"

#define TIMEOUT_MS 3000u
#define TURN_MS 10u
#define TURN_COUNT_MAX 4
#define WAIT_MS_MAX 1000000000u
#define NONCE_BYTES 32

static const char *const callers[WORLD_PARTY_COUNT] = {
    [WORLD_PEER] = "peer",   [WORLD_APP] = "app",           [WORLD_OTHER_APP] = "other-app",
    [WORLD_OWNER] = "owner", [WORLD_DELEGATE] = "delegate", [WORLD_ANONYMOUS] = "anonymous",
};
static struct rpc_session sessions[WORLD_PARTY_COUNT];
static bool is_admitted[WORLD_PARTY_COUNT];

/* Over all inputs. A call's wire_id is its index here and in script_methods. */
static struct {
    bool has_run;
    bool has_succeeded;
} handlers[RPC_METHOD_COUNT_MAX];

static enum world_party party_of(const struct rpc_session *session) {
    return (enum world_party)(session - sessions);
}

/* ---- Dispatch ---- */

static struct span sign(struct arena *arena, enum world_party signer, struct span text) {
    struct eth_signature *signature = arena_take(arena, sizeof(*signature));
    ASSERT(signature != NULL);
    ASSERT(eth_sign_message(&world_keys[signer].key, text, signature).err == E_OK);
    return (struct span){ signature->bytes, sizeof(signature->bytes) };
}

static bool can_sign(enum world_party party) {
    return party == WORLD_OWNER || party == WORLD_DELEGATE;
}

/* Adds the signatures for the text that the node has made of the request. The node then verifies them. */
FUZZ_WRAP(method_verify);
RC wrap_method_verify(struct method_call *m) {
    const enum world_party party = party_of(m->rpc->session);
    struct method_claim *claim = &m->claim;
    if (claim->text.len == 0 || claim->was_verified || !can_sign(party)) {
        return real_method_verify(m);
    }
    claim->pass.own.signature = sign(m->arena, party, claim->text);
    struct permission permission = { .chain_id = m->env->shared.chain_id,
                                     .kms_registry = m->env->shared.kms_registry,
                                     .delegate = world_keys[party].wallet,
                                     .app_id = m->caller.app_id,
                                     .until_unix_s = claim->pass.permission.until_unix_s };
    if (party == WORLD_DELEGATE &&
        (claim->scope.len == 0 ||
         permission_scope_read(claim->scope, &permission.scope).err == E_OK)) {
        char text[PERMISSION_TEXT_BYTES];
        claim->pass.permission.signature =
            sign(m->arena, WORLD_OWNER, span_str(permission_text(&permission, text)));
    }
    return real_method_verify(m);
}

static void note_handler(const struct rpc_call *call, const struct method_row *row) {
    ASSERT(row == script_methods[call->wire_id].row);
    ASSERT(call->session->has_wallet || !method_needs_certificate(row));
    ASSERT(party_of(call->session) == WORLD_PEER || row->caller != METHOD_BY_MEMBER);
    handlers[call->wire_id].has_run = true;
}

static bool needs_signature(const struct method_call *m) {
    const struct method_row *row = m->row;
    if (row->caller < METHOD_BY_APP_OWNER || m->claim.was_verified) {
        return false;
    }
    if (m->claim.text.len == 0) {
        return row->caller != METHOD_BY_REGISTRY_OWNER_IF_CLAIMED;
    }
    return !row->signing->is_waived_in_development || m->env->shared.is_on_chain;
}

FUZZ_WRAP(method_guard);
bool wrap_method_guard(struct method_call *m, const void *in) {
    const bool is_allowed = real_method_guard(m, in);
    ASSERT(!is_allowed || !needs_signature(m) || can_sign(party_of(m->rpc->session)));
    if (is_allowed && m->row->serve != NULL) {
        note_handler(m->rpc, m->row);
    }
    return is_allowed;
}

FUZZ_WRAP(dispatch_run);
void wrap_dispatch_run(struct dispatch_runner *kms, const struct dispatch_request *request) {
    note_handler(request->call, request->row);
    real_dispatch_run(kms, request);
}

/* ---- Variables that a client computes ---- */

/* Decrypts a variable as a custodian, and copies the end of the plaintext. */
static void decrypt(const char *name, uint8_t out[static NONCE_BYTES]) {
    const struct span file = script_get(span_str(name));
    uint8_t plain[2048];
    size_t len = 0;
    for (size_t i = 0; i < WORLD_CUSTODIAN_COUNT && file.len > 0 && file.len <= sizeof(plain);
         i++) {
        if (age_open(world_custodians[i], file, plain, &len).err == E_OK && len >= NONCE_BYTES) {
            memcpy(out, plain + len - NONCE_BYTES, NONCE_BYTES);
            return;
        }
    }
}

/* Sets $nonce, $plain_share and $proof. */
static void answer_challenge(void) {
    uint8_t both[2 * NONCE_BYTES] = { 0 };
    uint8_t proof[SHA256_BYTES];
    decrypt("challenge", both);
    decrypt("share", both + NONCE_BYTES);
    ASSERT(sha256((struct span){ both, sizeof(both) }, proof).err == E_OK);
    script_set("nonce", (struct span){ both, NONCE_BYTES });
    script_set("plain_share", (struct span){ both + NONCE_BYTES, NONCE_BYTES });
    script_set("proof", (struct span){ proof, sizeof(proof) });
}

/* Sets $age_file, if $address is an age recipient. */
static void encrypt_to_address(void) {
    struct age_recipient recipient;
    uint8_t file[1 + AGE_OVERHEAD_BYTES_MAX];
    size_t len = 0;
    if (age_recipient_read(script_get(SPAN_LIT("address")), &recipient).err == E_OK) {
        ASSERT(age_seal(&recipient, SPAN_LIT("a"), file, &len).err == E_OK);
        script_set("age_file", (struct span){ file, len });
    }
}

/* Sets $wrapped, a secp256k1 key for $recipient and the name .import/k of app 7. */
static void wrap_for_recipient(void) {
    static const uint8_t secret[WRAPPED_KEY_SECRET_BYTES] = { 1 };
    const struct named_key_id id = { 7, SPAN_LIT(".import/k"), NAMED_KEY_SECP256K1, 0, 1 };
    struct age_recipient recipient = { 0 };
    struct wrapped_key wrapped = { 0 };
    if (span_copy(script_get(SPAN_LIT("recipient")), recipient.key, sizeof(recipient.key)).err ==
            E_OK &&
        wrapped_key_seal(&recipient, &id, secret, &wrapped).err == E_OK) {
        script_set("wrapped", (struct span){ wrapped.bytes, wrapped.len });
    }
}

/* Sets $head and $body to a backup's last chunk with records, and $end to the final head. */
static RC split_chunks(struct span chunks) {
    struct reader r = { chunks.ptr, chunks.len };
    while (r.len > 0) {
        uint32_t len = 0;
        struct span head;
        struct span body;
        TRY(read_u32(&r, &len));
        TRY(read_span(&r, BACKUP_HEAD_BYTES, &head));
        TRY(read_span(&r, len, &body));
        script_set(len == 0 ? "end" : "head", head);
        script_set("body", body);
    }
    return OK;
}

/* Sets $custodian1 and so on, and $root, the hash of the master secret. */
static void describe_node(const struct feature_env *env) {
    for (unsigned i = 0; i < WORLD_CUSTODIAN_COUNT; i++) {
        char name[32];
        char recipient[AGE_RECIPIENT_TEXT_BYTES];
        (void)snprintf(name, sizeof(name), "custodian%u", i + 1);
        age_recipient_write(&env->cfg->config->custodians.at[i].recipient, recipient);
        script_set(name, span_str(recipient));
    }
    script_set("root", (struct span){ env->shared.secret_hash, KEYS_HASH_BYTES });
}

/* ---- The transport ---- */

static void trace(const struct rpc_session *s, const struct rpc_call *call, const char *result) {
    if (getenv("NOVA_FUZZ_TRACE") != NULL) {
        (void)fprintf(stderr, "%s %s: %s\n", callers[party_of(s)],
                      script_methods[call->wire_id].name, result);
    }
}

static void answer_cb(struct rpc_session *s, struct rpc_call *call, const ProtobufCMessage *message,
                      size_t len) {
    uint8_t *packed = malloc(len + 1);
    ASSERT(packed != NULL);
    ASSERT(message->descriptor == call->method->output);
    ASSERT(protobuf_c_message_pack(message, packed) == len);
    script_remember(message->descriptor, (struct span){ packed, len });
    free(packed);
    if (script_find_field(message->descriptor, SPAN_LIT("challenge")) != NULL) {
        answer_challenge();
    } else if (script_find_field(message->descriptor, SPAN_LIT("address")) != NULL) {
        encrypt_to_address();
    } else if (strcmp(message->descriptor->short_name, "GetImportRecipientResponse") == 0) {
        wrap_for_recipient();
    } else if (script_find_field(message->descriptor, SPAN_LIT("chunks")) != NULL) {
        ASSERT(split_chunks(script_get(SPAN_LIT("chunks"))).err == E_OK);
    }
    handlers[call->wire_id].has_succeeded = true;
    trace(s, call, "ok");
}

static void fail_cb(struct rpc_session *s, struct rpc_call *call, const struct status *why,
                    const struct rpc_error_details *details) {
    (void)details;
    trace(s, call, why->text);
    ASSERT(why->text[0] != '\0');
}

static void admit_cb(struct rpc_session *s) {
    is_admitted[party_of(s)] = true;
}

static void refuse_cb(struct rpc_session *s, const struct status *why) {
    (void)why;
    is_admitted[party_of(s)] = false;
    session_drop_calls(s);
}

static void connect_as(const struct feature_env *env, enum world_party party) {
    static const struct wire wire = { .answer = answer_cb,
                                      .fail = fail_cb,
                                      .admit = admit_cb,
                                      .refuse = refuse_cb,
                                      .leave = refuse_cb };
    struct rpc_session *s = &sessions[party];
    if (s->wire != NULL) {
        session_end(s);
    }
    *s = (struct rpc_session){ .wire = &wire,
                               .worker = env->server->workers[0],
                               .answer_bytes_max = env->server->cfg.frame_bytes_max,
                               .has_wallet = party < WORLD_OWNER };
    is_admitted[party] = !s->has_wallet;
    if (s->has_wallet) {
        s->wallet = world_keys[party].wallet;
        session_offer(s);
    }
    for (int i = 0; i < TURN_COUNT_MAX && !is_admitted[party]; i++) {
        world_turn(TURN_MS);
    }
}

/* A call that does not end at once stays in flight during the next lines. */
static void call_as(const struct feature_env *env, enum world_party party, struct span line) {
    const struct script_method *method = script_find_method(script_word(&line));
    struct rpc_session *s = &sessions[party];
    char name[2 * FRAME_METHOD_BYTES_MAX];
    if (!is_admitted[party]) {
        connect_as(env, party);
    }
    if (method == NULL || !is_admitted[party]) {
        return;
    }
    (void)snprintf(name, sizeof(name), "%.60s/%.60s", method->service->name,
                   method->name + strlen(method->service->short_name) + 1);
    const struct span request = script_encode(script_request_type(method), line);
    uint8_t *copy = malloc(request.len == 0 ? 1 : request.len); /* ASan guards its end. */
    struct rpc_call *call =
        call_begin(s, method_table_find(&env->server->methods, span_str(name)), TIMEOUT_MS);
    ASSERT(copy != NULL && call != NULL);
    call->wire_id = (uint64_t)(method - script_methods);
    call_run(call, NULL, (struct span){ memcpy(copy, request.ptr, request.len), request.len });
    free(copy);
    if (text_find(line, "no-wait").len > 0) {
        return; /* The next line runs before the node's loops and threads do. */
    }
    for (int i = 0; i == 0 || (i < TURN_COUNT_MAX && s->call_count > 0); i++) {
        world_turn(TURN_MS);
    }
}

/* ---- The script ---- */

static void run_line(const struct feature_env *env, struct span line) {
    const struct span word = script_word(&line);
    if (text_is(word, "wait")) {
        world_turn(script_number(line) % WAIT_MS_MAX);
        world_turn(TURN_MS);
    } else if (text_is(word, "add-peer")) {
        world_add_peer();
    } else if (text_is(word, "await-restore")) {
        world_await_restore();
    } else if (text_is(word, "await-shares")) {
        world_await_shares();
    }
    const bool cancels = text_is(word, "cancel");
    for (enum world_party party = WORLD_PEER; party < WORLD_PARTY_COUNT; party++) {
        if (cancels) {
            session_drop_calls(&sessions[party]);
        } else if (span_equal(word, span_str(callers[party]))) {
            call_as(env, party, line);
        }
    }
}

static void serving_cb(struct feature_env *env, struct span script) {
    struct span line;
    describe_node(env);
    for (int i = 0; i < SCRIPT_LINE_COUNT_MAX && text_next_line(&script, &line); i++) {
        run_line(env, line);
    }
    world_turn(TIMEOUT_MS);
    for (size_t i = 0; i < WORLD_PARTY_COUNT; i++) {
        ASSERT(sessions[i].call_count == 0);
        if (sessions[i].wire != NULL) {
            session_end(&sessions[i]);
        }
        sessions[i] = (struct rpc_session){ 0 };
        is_admitted[i] = false;
    }
    script_forget();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct span script = { data, size };
    world_run(span_has_prefix(script, SPAN_LIT("enclave")), script, serving_cb);
    return 0;
}

bool fuzz_corpus_is_complete(void) {
    size_t count = 0;
    size_t run_count = 0;
    size_t success_count = 0;
    for (size_t i = 0; i < script_method_count; i++) {
        if (script_methods[i].service == NULL) {
            continue;
        }
        count++;
        run_count += handlers[i].has_run ? 1 : 0;
        success_count += handlers[i].has_succeeded ? 1 : 0;
        if (!handlers[i].has_succeeded) {
            (void)printf(
                "%s: the handler never %s; add a valid call to tests/fuzz/corpus/methods\n",
                script_methods[i].name, handlers[i].has_run ? "succeeded" : "ran");
        }
    }
    (void)printf("%zu handlers, %zu ran, %zu succeeded\n", count, run_count, success_count);
    return run_count == count && success_count == count;
}
