/* SPDX-License-Identifier: Apache-2.0 */
/* The methods of OwnerService (owner_service.h). Each turns its request into a claim, which `serve` authorizes
 * once. The run_ function then does the work, and is called again after every wait. */
#include "dispatch/owner_service.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/auth_rules.h"
#include "base/secret.h"
#include "dispatch/checks.h"
#include "features/audit/service.h"
#include "features/backup/service.h"
#include "features/named_keys/named_keys.h"
#include "features/secrets/secrets.h"
#include "formats/owner_claim.h"
#include "state/audit.h"

/* One call, until it is authorized. */
struct owner_call {
    const struct owner_service_cfg *cfg;
    struct rpc_call *call;
    struct registry_app app;
    bool is_cluster; /* KMSRegistry's owner signs. Its wallet is not in `app`. */
    struct wallet signer;
    struct status why;
};

/* What a run_ function finds in call->state. */
struct authorized {
    uint64_t issued_unix_ms;
    struct wallet signer;
    struct wallet owner;
    bool is_value_checked;
    struct service_status *status;
};

/* The request for `serve`, in a function that has `method` and `closure`. */
#define REQUEST(message)       \
    ((struct service_request){ \
        .method = &method, .in = (message), .closure = (ProtobufCClosure)closure })

static struct owner_call begin(const Novakms__V1__OwnerService_Service *service,
                               void *closure_data) {
    return (struct owner_call){ .cfg = &((const struct owner_service *)service)->cfg,
                                .call = rpc_call_from(closure_data) };
}

static void fail(struct owner_call *c, struct rc rc) {
    if (rc.err == E_DENIED) {
        audit_note(c->cfg->shared->audit, AUDIT_CALLER_REFUSED, NULL,
                   "reason=\"no valid signature of an owner\"");
    }
    status_complete(&c->why, rc);
    c->why.code = rc.err == E_NOMEM ? STATUS_UNAVAILABLE : c->why.code;
    rpc_call_fail(c->call, &c->why, NULL);
}

/* ---- Authorization ---- */

static RC check_ready(struct owner_call *c) {
    return service_readiness_admits(c->cfg->shared->readiness)
               ? OK
               : FAIL(&c->why, UNAVAILABLE, "this node is not in service; try another node");
}

static RC find_app(struct owner_call *c, uint64_t app_id) {
    if (auth_app_is_reserved(app_id)) {
        return FAIL(&c->why, INVALID, "app_id: is %" PRIu64 ", which no app can use", app_id);
    }
    TRY(check_ready(c));
    TRY(registry_service_app(c->cfg->registry, app_id, &c->app, &c->why));
    if (!c->app.is_found) {
        return FAIL(&c->why, NOT_FOUND, "app_id: the registry has no app %" PRIu64, app_id);
    }
    if (c->app.is_revoked) {
        return FAIL(&c->why, DENIED, "app_id: app %" PRIu64 " is revoked", app_id);
    }
    if (wallet_is_zero(&c->app.owner.wallet)) {
        c->app.owner.wallet = c->cfg->default_owner;
    }
    return OK;
}

static RC check_owner_cb(void *ctx, struct span text, struct span signature, struct status *why) {
    const struct owner_call *c = ctx;
    return c->is_cluster
               ? c->cfg->check_registry_owner(c->cfg->ctx, text, signature, why)
               : registry_service_verify(c->cfg->registry, &c->app.owner, text, signature, why);
}

/* A text from the future would block later changes. One that outlived the record of a delete could
 * resurrect the secret. */
static RC check_issued(const struct owner_claim *claim, uint64_t now_unix_ms, struct status *why) {
    if (claim->issued_unix_ms > now_unix_ms + OWNER_ISSUED_AHEAD_MS_MAX) {
        return FAIL(why, DENIED,
                    "issued_unix_ms: is more than a minute ahead of this node's clock; correct the "
                    "signer's clock");
    }
    if (claim->until_unix_s > claim->issued_unix_ms / 1000 + PASS_S_MAX) {
        return FAIL(why, DENIED, "signature: must expire within 2 days of issued_unix_ms");
    }
    return OK;
}

static RC check_signatures(struct owner_call *c, const Novakms__V1__OwnerAuthorization *in,
                           const struct pass_judge *judge, struct span text, unsigned scope) {
    struct pass pass = { .own = service_signed_of(in->pass),
                         .permission = service_signed_of(in->permission) };
    TRY(pass_read_scope(&pass, span_str(in->scope), &c->why));
    TRY(pass_check(&pass, text, judge, &c->signer, &c->why));
    if (wallet_is_zero(&c->signer) || wallet_equal(&c->signer, &c->app.owner.wallet)) {
        c->signer = c->app.owner.wallet;
        return OK;
    }
    if (scope == 0) {
        return FAIL(&c->why, DENIED, "only the app's owner can enable a key, never a delegate");
    }
    TRY(pass_check_scope(&pass, &c->signer, scope, &c->why));
    char detail[32];
    (void)snprintf(detail, sizeof(detail), "scope=%s", permission_scope_name(scope));
    const struct audit_event used = { .kind = AUDIT_PERMISSION_USED,
                                      .app_id = in->app_id,
                                      .wallet = c->signer,
                                      .detail = span_str(detail) };
    audit_add(c->cfg->shared->audit, &used);
    return OK;
}

/* Completes the claim. The checks that need no read of the chain come first. */
static RC authorize(struct owner_call *c, const Novakms__V1__OwnerAuthorization *in,
                    struct owner_claim *claim) {
    if (in == NULL || in->pass == NULL) {
        return FAIL(&c->why, DENIED,
                    "authorization: needs the signature of the owner or a delegate");
    }
    const struct service_shared *node = c->cfg->shared;
    const uint64_t now_unix_ms = service_clock_unix_ms(node->clock, uv_now(rpc_call_loop(c->call)));
    const struct pass_judge judge = { .chain_id = node->chain_id,
                                      .kms_registry = node->kms_registry,
                                      .app_id = in->app_id,
                                      .now_unix_s = now_unix_ms / 1000,
                                      .check_owner = check_owner_cb,
                                      .ctx = c };
    char text[OWNER_CLAIM_BYTES];
    claim->chain_id = judge.chain_id;
    claim->kms_registry = judge.kms_registry;
    claim->app_id = in->app_id;
    claim->issued_unix_ms = in->issued_unix_ms;
    claim->until_unix_s = in->pass->until;
    TRY(owner_claim_text(claim, text, &c->why));
    TRY(check_issued(claim, now_unix_ms, &c->why));
    c->is_cluster = claim->operation == OWNER_READ_AUDIT && in->app_id == 0;
    TRY(c->is_cluster ? check_ready(c) : find_app(c, in->app_id));
    return check_signatures(c, in, &judge, span_str(text), owner_claim_scope(claim->operation));
}

/* Authorizes a call, and runs it. `request` lacks the call, the app and the state. */
static void serve(struct owner_call c, const Novakms__V1__OwnerAuthorization *authorization,
                  struct owner_claim claim, struct service_request request) {
    struct authorized *state = arena_take(rpc_call_arena(c.call), sizeof(*state));
    struct rc rc = state == NULL ? ERR(NOMEM) : authorize(&c, authorization, &claim);
    if (state == NULL || rc.err != E_OK) {
        fail(&c, rc);
        return;
    }
    rpc_call_trust(c.call);
    *state = (struct authorized){ .issued_unix_ms = claim.issued_unix_ms,
                                  .signer = c.signer,
                                  .owner = c.app.owner.wallet,
                                  .status = c.cfg->status };
    request.call = c.call;
    request.app_id = claim.app_id;
    request.wallet = c.signer;
    request.state = state;
    service_kms_run(c.cfg->kms, &request);
}

static void get_owner(Novakms__V1__OwnerService_Service *service,
                      const Novakms__V1__GetOwnerRequest *in,
                      Novakms__V1__GetOwnerResponse_Closure closure, void *closure_data) {
    Novakms__V1__GetOwnerResponse out = NOVAKMS__V1__GET_OWNER_RESPONSE__INIT;
    struct owner_call c = begin(service, closure_data);
    struct rc rc = find_app(&c, in->app_id);
    if (rc.err != E_OK) {
        fail(&c, rc);
        return;
    }
    out.owner = service_bytes(wallet_span(&c.app.owner.wallet));
    out.kms_registry = service_bytes(wallet_span(&c.cfg->shared->kms_registry));
    closure(&out, closure_data);
}

/* ---- Secrets ---- */

/* Fills all of *out but the value. Returns the number of names, or 0 with call->why set. */
static size_t select_secret(struct service_call *call, const char *names, uint32_t idx,
                            struct service_secret_change *out) {
    const struct authorized *state = call->state;
    const size_t count = owner_claim_name(span_str(names), idx, &out->name);
    out->issued_unix_ms = state->issued_unix_ms;
    out->set_by = state->signer;
    out->owner = state->owner;
    if (idx >= count) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "index: is %" PRIu32 ", but there are only %zu names", idx, count);
        return 0;
    }
    return count;
}

/* Checks that the signed hash covers this value at this index. */
static RC check_value(struct service_call *call, const Novakms__V1__OwnerSetSecretRequest *in,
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
    TRY(sha256(service_span(in->digests), hash));
    TRY(owner_claim_digest(in->salt.data, service_span(in->value), scratch, digest));
    if (!secret_equal(hash, in->values_hash.data, SHA256_BYTES) ||
        !secret_equal(digest, in->digests.data + (size_t)in->index * SHA256_BYTES, SHA256_BYTES)) {
        return FAIL(&call->why, DENIED, "value: is not the value that was signed");
    }
    return OK;
}

static enum service_outcome run_set_secret(struct service_worker *worker, struct service_call *call,
                                           const void *request, void *response) {
    const Novakms__V1__OwnerSetSecretRequest *in = request;
    Novakms__V1__OwnerSetSecretResponse *out = response;
    struct authorized *state = call->state;
    struct service_secret_change change = { .value = service_span(in->value) };
    bool existed = false;
    if (in->digests.len == 0 && in->value.len == 0 && in->salt.len == 0) {
        return SERVICE_ANSWERED;
    }
    const size_t name_count = select_secret(call, in->names, in->index, &change);
    if (name_count == 0) {
        return SERVICE_FAILED;
    }
    struct rc rc = state->is_value_checked ? OK : check_value(call, in, name_count);
    if (rc.err != E_OK) {
        return rc.err == E_INVALID || rc.err == E_DENIED ? SERVICE_FAILED
                                                         : service_fail_internal(call, rc);
    }
    state->is_value_checked = true;
    return service_secret_change(worker, call, &change, &out->secret, &existed);
}

static enum service_outcome run_delete_secret(struct service_worker *worker,
                                              struct service_call *call, const void *request,
                                              void *response) {
    const Novakms__V1__OwnerDeleteSecretRequest *in = request;
    struct service_secret_change change = { .is_delete = true };
    bool existed = false;
    if (select_secret(call, in->names, in->index, &change) == 0) {
        return SERVICE_FAILED;
    }
    SERVICE_TRY(service_secret_change(worker, call, &change, NULL, &existed));
    ((Novakms__V1__OwnerDeleteSecretResponse *)response)->existed = existed;
    return SERVICE_ANSWERED;
}

static void set_secret(Novakms__V1__OwnerService_Service *service,
                       const Novakms__V1__OwnerSetSecretRequest *in,
                       Novakms__V1__OwnerSetSecretResponse_Closure closure, void *closure_data) {
    static const struct service_method method = {
        "owner_set_secret", &novakms__v1__owner_set_secret_response__descriptor, run_set_secret
    };
    const struct owner_claim claim = { .operation = OWNER_SET_SECRETS,
                                       .names = span_str(in->names),
                                       .values_hash = service_span(in->values_hash) };
    serve(begin(service, closure_data), in->authorization, claim, REQUEST(in));
}

static void delete_secret(Novakms__V1__OwnerService_Service *service,
                          const Novakms__V1__OwnerDeleteSecretRequest *in,
                          Novakms__V1__OwnerDeleteSecretResponse_Closure closure,
                          void *closure_data) {
    static const struct service_method method = {
        "owner_delete_secret", &novakms__v1__owner_delete_secret_response__descriptor,
        run_delete_secret
    };
    const struct owner_claim claim = { .operation = OWNER_DELETE_SECRETS,
                                       .names = span_str(in->names) };
    serve(begin(service, closure_data), in->authorization, claim, REQUEST(in));
}

static enum service_outcome run_list_secrets(struct service_worker *worker,
                                             struct service_call *call, const void *in, void *out) {
    return service_list_secrets(worker, call, in, out);
}

static void list_secrets(Novakms__V1__OwnerService_Service *service,
                         const Novakms__V1__OwnerListSecretsRequest *in,
                         Novakms__V1__ListSecretsResponse_Closure closure, void *closure_data) {
    static const Novakms__V1__ListSecretsRequest empty = NOVAKMS__V1__LIST_SECRETS_REQUEST__INIT;
    static const struct service_method method = { "owner_list_secrets",
                                                  &novakms__v1__list_secrets_response__descriptor,
                                                  run_list_secrets };
    const struct owner_claim claim = { .operation = OWNER_LIST_SECRETS };
    serve(begin(service, closure_data), in->authorization, claim,
          REQUEST(in->request == NULL ? &empty : in->request));
}

/* ---- Keys ---- */

static enum service_outcome run_create_key(struct service_worker *worker, struct service_call *call,
                                           const void *in, void *out) {
    return service_create_key(worker, call, in, out);
}

static void create_key(Novakms__V1__OwnerService_Service *service,
                       const Novakms__V1__OwnerCreateKeyRequest *in,
                       Novakms__V1__CreateKeyResponse_Closure closure, void *closure_data) {
    static const struct service_method method = { "owner_create_key",
                                                  &novakms__v1__create_key_response__descriptor,
                                                  run_create_key };
    struct owner_claim claim = { .operation = OWNER_CREATE_KEY };
    if (in->request != NULL) { /* Otherwise the empty name is refused. */
        claim.names = span_str(in->request->name);
        claim.type = (uint32_t)in->request->type;
        claim.is_public = in->request->is_public != 0;
        claim.expected_public_key = service_span(in->request->expected_public_key);
        claim.has_generation = in->request->optional_generation_case ==
                               NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
        claim.generation = claim.has_generation ? in->request->generation : 0;
    }
    serve(begin(service, closure_data), in->authorization, claim, REQUEST(in->request));
}

static enum service_outcome run_describe_key(struct service_worker *worker,
                                             struct service_call *call, const void *in, void *out) {
    return service_describe_key(worker, call, in, out);
}

static void describe_key(Novakms__V1__OwnerService_Service *service,
                         const Novakms__V1__OwnerDescribeKeyRequest *in,
                         Novakms__V1__DescribeKeyResponse_Closure closure, void *closure_data) {
    static const struct service_method method = { "owner_describe_key",
                                                  &novakms__v1__describe_key_response__descriptor,
                                                  run_describe_key };
    const struct owner_claim claim = { .operation = OWNER_SHOW_KEY,
                                       .names =
                                           span_str(in->request == NULL ? "" : in->request->name) };
    serve(begin(service, closure_data), in->authorization, claim, REQUEST(in->request));
}

static enum service_outcome run_list_keys(struct service_worker *worker, struct service_call *call,
                                          const void *in, void *out) {
    return service_list_keys(worker, call, in, out);
}

static void list_keys(Novakms__V1__OwnerService_Service *service,
                      const Novakms__V1__OwnerListKeysRequest *in,
                      Novakms__V1__ListKeysResponse_Closure closure, void *closure_data) {
    static const Novakms__V1__ListKeysRequest empty = NOVAKMS__V1__LIST_KEYS_REQUEST__INIT;
    static const struct service_method method = { "owner_list_keys",
                                                  &novakms__v1__list_keys_response__descriptor,
                                                  run_list_keys };
    const struct owner_claim claim = { .operation = OWNER_LIST_KEYS };
    serve(begin(service, closure_data), in->authorization, claim,
          REQUEST(in->request == NULL ? &empty : in->request));
}

static enum service_outcome run_disable_key(struct service_worker *worker,
                                            struct service_call *call, const void *request,
                                            void *out) {
    const Novakms__V1__DisableKeyRequest *in = request;
    const struct authorized *state = call->state;
    const struct service_key_switch change = { in->name, in->version, false,
                                               state->issued_unix_ms };
    return service_switch_key(worker, call, &change,
                              &((Novakms__V1__DisableKeyResponse *)out)->key);
}

static void disable_key(Novakms__V1__OwnerService_Service *service,
                        const Novakms__V1__OwnerDisableKeyRequest *in,
                        Novakms__V1__DisableKeyResponse_Closure closure, void *closure_data) {
    static const struct service_method method = { "owner_disable_key",
                                                  &novakms__v1__disable_key_response__descriptor,
                                                  run_disable_key };
    struct owner_claim claim = { .operation = OWNER_DISABLE_KEY };
    if (in->request != NULL) {
        claim.names = span_str(in->request->name);
        claim.version = in->request->version;
    }
    serve(begin(service, closure_data), in->authorization, claim, REQUEST(in->request));
}

static enum service_outcome run_enable_key(struct service_worker *worker, struct service_call *call,
                                           const void *request, void *out) {
    const Novakms__V1__OwnerEnableKeyRequest *in = request;
    const struct authorized *state = call->state;
    const struct service_key_switch change = { in->name, in->version, true, state->issued_unix_ms };
    return service_switch_key(worker, call, &change,
                              &((Novakms__V1__OwnerEnableKeyResponse *)out)->key);
}

static void enable_key(Novakms__V1__OwnerService_Service *service,
                       const Novakms__V1__OwnerEnableKeyRequest *in,
                       Novakms__V1__OwnerEnableKeyResponse_Closure closure, void *closure_data) {
    static const struct service_method method = {
        "owner_enable_key", &novakms__v1__owner_enable_key_response__descriptor, run_enable_key
    };
    const struct owner_claim claim = { .operation = OWNER_ENABLE_KEY,
                                       .names = span_str(in->name),
                                       .version = in->version };
    serve(begin(service, closure_data), in->authorization, claim, REQUEST(in));
}

/* ---- The audit log ---- */

static enum service_outcome run_read_audit(struct service_worker *worker, struct service_call *call,
                                           const void *in, void *out) {
    const struct authorized *state = call->state;
    return service_read_audit(worker, call, state->status, in, out);
}

static void read_audit(Novakms__V1__OwnerService_Service *service,
                       const Novakms__V1__OwnerReadAuditRequest *in,
                       Novakms__V1__ReadAuditResponse_Closure closure, void *closure_data) {
    static const Novakms__V1__ReadAuditRequest empty = NOVAKMS__V1__READ_AUDIT_REQUEST__INIT;
    static const struct service_method method = { "owner_read_audit",
                                                  &novakms__v1__read_audit_response__descriptor,
                                                  run_read_audit };
    const struct owner_claim claim = { .operation = OWNER_READ_AUDIT };
    serve(begin(service, closure_data), in->authorization, claim,
          REQUEST(in->request == NULL ? &empty : in->request));
}

void owner_service_init(struct owner_service *service, const struct owner_service_cfg *cfg) {
    service->cfg = *cfg;
    service->service = (Novakms__V1__OwnerService_Service){
        .base = NOVAKMS__V1__OWNER_SERVICE__BASE_INIT,
        .get_owner = get_owner,
        .set_secret = set_secret,
        .delete_secret = delete_secret,
        .list_secrets = list_secrets,
        .create_key = create_key,
        .describe_key = describe_key,
        .list_keys = list_keys,
        .disable_key = disable_key,
        .enable_key = enable_key,
        .read_audit = read_audit,
    };
}
