/* SPDX-License-Identifier: Apache-2.0 */
/* Opens one client per node and calls the nodes individually. */
#include "novakmsctl/trust/nodes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/text.h"
#include "base/url.h"
#include "crypto/generation.h"
#include "libnovakms/call/raw.h"
#include "novakms/v1/approval.pb-c.h"
#include "novakms/v1/keys.pb-c.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/connect.h"

#define STATUS_SERVICE &novakms__v1__node_service__descriptor
#define KEY_SERVICE &novakms__v1__key_service__descriptor
#define RECOVERY_SERVICE &novakms__v1__recovery_service__descriptor
#define ROTATION_SERVICE &novakms__v1__rotation_service__descriptor

/* ---- Responses ---- */

void ctl_answer_close(struct ctl_answer *answer) {
    if (answer->message != NULL) {
        protobuf_c_message_free_unpacked(answer->message, NULL);
    }
    *answer = (struct ctl_answer){ 0 };
}

enum ctl_exit ctl_answer_report(const struct ctl_answer *answer) {
    struct novakms_result failed = { .code = answer->code, .reason = answer->reason };
    memcpy(failed.text, answer->text, sizeof(failed.text));
    return ctl_report(&failed);
}

/* Copies a response, which is valid only during its callback. Returns NULL if memory is
 * exhausted. */
static ProtobufCMessage *copy_of(const ProtobufCMessage *message) {
    size_t len = protobuf_c_message_get_packed_size(message);
    uint8_t *bytes = malloc(len + 1);
    if (bytes == NULL) {
        return NULL;
    }
    (void)protobuf_c_message_pack(message, bytes);
    ProtobufCMessage *copy = protobuf_c_message_unpack(message->descriptor, NULL, len, bytes);
    free(bytes);
    return copy;
}

static void on_answer(const ProtobufCMessage *message, void *data) {
    struct ctl_answer *answer = data;
    if (message == NULL) {
        answer->code = novakms_channel_error(answer->client, answer->text);
        answer->reason = client_channel_reason(answer->client);
    } else {
        answer->message = copy_of(message);
        answer->code = answer->message == NULL ? NOVAKMS_RESOURCE_EXHAUSTED : NOVAKMS_OK;
    }
    answer->client = NULL;
}

static void start(const struct ctl_node *node, const ProtobufCServiceDescriptor *of,
                  const char *name, const ProtobufCMessage *request, struct ctl_answer *answer) {
    ctl_answer_close(answer);
    ProtobufCService *service = novakms_channel_service(node->client, of);
    if (service == NULL) {
        answer->code = NOVAKMS_RESOURCE_EXHAUSTED;
        return;
    }
    answer->client = node->client;
    const ProtobufCMethodDescriptor *method =
        protobuf_c_service_descriptor_get_method_by_name(of, name);
    service->invoke(service, (unsigned)(method - of->methods), request, on_answer, answer);
}

static void await(struct ctl_nodes *nodes, const struct ctl_answer *answer) {
    while (answer->client != NULL) {
        (void)uv_run(&nodes->loop, UV_RUN_ONCE);
    }
}

/* ---- The policy ---- */

void ctl_node_complete_evidence(const struct ctl_options *o, const struct ctl_node *node) {
    if (!node->evidence->is_received) {
        const bool is_refused = node->status.code == NOVAKMS_UNAUTHENTICATED;
        status_set(&node->evidence->absence,
                   is_refused ? STATUS_UNAUTHENTICATED : STATUS_UNAVAILABLE, "%s",
                   node->status.text);
    } else if (node->standing != CTL_NODE_IGNORED) { /* Otherwise that has been tried. */
        ctl_evidence_complete(node->evidence, o);
    }
}

void ctl_node_ignore(struct ctl_node *node, enum novakms_code code, const char *reason) {
    node->standing = CTL_NODE_IGNORED;
    ctl_answer_close(&node->status);
    ctl_answer_close(&node->recovery);
    node->status.code = code;
    text_copy(reason, node->status.text, sizeof(node->status.text));
}

size_t ctl_nodes_ignored_count(const struct ctl_nodes *nodes) {
    size_t count = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        count += nodes->at[i].standing == CTL_NODE_IGNORED ? 1 : 0;
    }
    return count;
}

static void judge(const struct ctl_options *o, struct ctl_node *node) {
    struct ctl_findings findings = { 0 };
    ctl_node_complete_evidence(o, node);
    const struct ctl_expectation want = { .root = o->trust->root,
                                          .measurements = ctl_trust_measurements(o->trust),
                                          .now_unix_ms = clock_unix_ms() };
    ctl_evidence_check(node->evidence, &want, &findings);
    if (findings.code == CTL_DONE) {
        node->standing = CTL_NODE_ACCEPTED;
        memcpy(node->measurement, findings.report.measurement, sizeof(node->measurement));
        return;
    }
    struct status why = { 0 };
    const bool is_other_code = findings.count == CTL_STEP_EXPECTED + 1;
    status_set(&why, STATUS_UNAUTHENTICATED, "%s%s%s", ctl_findings_reason(&findings),
               is_other_code ? ": it is not " : "",
               is_other_code ? ctl_trust_origin(o->trust) : "");
    ctl_node_ignore(
        node, findings.code == CTL_UNAVAILABLE ? NOVAKMS_UNAVAILABLE : NOVAKMS_UNAUTHENTICATED,
        why.text);
}

/* ---- Calls ---- */

void ctl_nodes_ask(const struct ctl_options *o, struct ctl_nodes *nodes) {
    const Novakms__V1__GetStatusRequest status = NOVAKMS__V1__GET_STATUS_REQUEST__INIT;
    const Novakms__V1__GetRecoveryRequest recovery = NOVAKMS__V1__GET_RECOVERY_REQUEST__INIT;
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        if (node->client != NULL && node->standing != CTL_NODE_IGNORED) {
            start(node, STATUS_SERVICE, "GetStatus", &status.base, &node->status);
            start(node, RECOVERY_SERVICE, "GetRecovery", &recovery.base, &node->recovery);
        }
    }
    for (size_t i = 0; i < nodes->count; i++) {
        await(nodes, &nodes->at[i].status);
        await(nodes, &nodes->at[i].recovery);
    }
    /* Only now, because judging may block, and one node must not make the others time out. */
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        if (node->standing == CTL_NODE_UNPROVEN && node->evidence->is_received) {
            judge(o, node);
        }
        ASSERT(node->standing == CTL_NODE_ACCEPTED ||
               (node->status.message == NULL && node->recovery.message == NULL));
    }
}

static bool is_valid_entry(const Novakms__V1__GenerationEntry *entry) {
    return entry != NULL && entry->generation >= 1 && entry->generation <= GENERATION_MAX &&
           entry->hash.len == GENERATION_HASH_BYTES &&
           entry->parent_hash.len == GENERATION_HASH_BYTES &&
           entry->encrypted_parent.len == GENERATION_SECRET_BYTES;
}

static bool is_valid_pending(const Novakms__V1__PendingRotation *pending) {
    bool is_valid = pending->generation != NULL && is_valid_entry(pending->generation->entry);
    for (size_t i = 0; is_valid && i < pending->n_voters; i++) {
        is_valid = pending->voters[i]->wallet.len == WALLET_BYTES;
    }
    return is_valid;
}

const Novakms__V1__GetRotationResponse *ctl_node_rotation(const struct ctl_node *node) {
    const Novakms__V1__GetRotationResponse *view =
        (const Novakms__V1__GetRotationResponse *)node->rotation.message;
    if (view == NULL) {
        return NULL;
    }
    const size_t contract_len = view->generations_contract.len;
    bool is_valid = view->newest_generation <= GENERATION_MAX &&
                    view->entry_count <= GENERATION_MAX &&
                    (view->kms_registry.len == WALLET_BYTES || view->is_development) &&
                    (contract_len == 0 || contract_len == WALLET_BYTES) &&
                    (view->pending == NULL || is_valid_pending(view->pending));
    for (size_t i = 0; is_valid && i < view->n_held; i++) {
        is_valid = is_valid_entry(view->held[i]->entry);
    }
    for (size_t i = 0; is_valid && i < view->n_missing; i++) {
        is_valid = is_valid_entry(view->missing[i]);
    }
    return is_valid ? view : NULL;
}

void ctl_nodes_ask_rotation(struct ctl_nodes *nodes) {
    const Novakms__V1__GetRotationRequest request = NOVAKMS__V1__GET_ROTATION_REQUEST__INIT;
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        ctl_answer_close(&node->rotation);
        if (ctl_node_status(node) != NULL) {
            start(node, ROTATION_SERVICE, "GetRotation", &request.base, &node->rotation);
        }
    }
    for (size_t i = 0; i < nodes->count; i++) {
        await(nodes, &nodes->at[i].rotation);
    }
}

void ctl_node_call(struct ctl_nodes *nodes, struct ctl_node *node, const char *method,
                   const ProtobufCMessage *request, struct ctl_answer *answer) {
    ASSERT(node->standing == CTL_NODE_ACCEPTED);
    const ProtobufCServiceDescriptor *const services[] = { RECOVERY_SERVICE, ROTATION_SERVICE,
                                                           KEY_SERVICE };
    size_t idx = 0;
    while (protobuf_c_service_descriptor_get_method_by_name(services[idx], method) == NULL) {
        idx++;
        ASSERT(idx < sizeof(services) / sizeof(services[0]));
    }
    start(node, services[idx], method, request, answer);
    await(nodes, answer);
}

void ctl_node_call_approval(struct ctl_nodes *nodes, const struct ctl_node *node,
                            const ProtobufCMessage *request, struct ctl_answer *answer) {
    const ProtobufCServiceDescriptor *service = &novakms__v1__approval_service__descriptor;
    unsigned idx = 0;
    while (service->methods[idx].input != request->descriptor) {
        idx++;
        ASSERT(idx < service->n_methods);
    }
    start(node, service, service->methods[idx].name, request, answer);
    await(nodes, answer);
}

const Novakms__V1__GetStatusResponse *ctl_node_status(const struct ctl_node *node) {
    return (const Novakms__V1__GetStatusResponse *)node->status.message;
}

const Novakms__V1__GetRecoveryResponse *ctl_node_recovery(const struct ctl_node *node) {
    return (const Novakms__V1__GetRecoveryResponse *)node->recovery.message;
}

struct wallet ctl_node_wallet(const struct ctl_node *node) {
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(node);
    struct wallet wallet = node->wallet;
    if (wallet_is_zero(&wallet) && status != NULL && status->wallet.len == WALLET_BYTES) {
        memcpy(wallet.bytes, status->wallet.data, WALLET_BYTES);
    }
    return wallet;
}

uint64_t ctl_node_version(const struct ctl_nodes *nodes, const struct ctl_node *node) {
    const struct wallet wallet = ctl_node_wallet(node);
    for (size_t i = 0; nodes->members != NULL && i < nodes->members->count; i++) {
        if (wallet_equal(&nodes->members->at[i].wallet, &wallet)) {
            return nodes->members->at[i].version_id;
        }
    }
    return node->version_id;
}

bool ctl_node_is_collector(const struct ctl_node *node) {
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(node);
    const struct wallet wallet = ctl_node_wallet(node);
    return state != NULL && state->is_waiting &&
           span_equal((struct span){ state->collector.data, state->collector.len },
                      wallet_span(&wallet));
}

/* ---- The registry ---- */

static enum ctl_exit report(struct status *why, struct rc rc) {
    struct novakms_result failed = { 0 };
    status_complete(why, rc);
    failed.code = (enum novakms_code)why->code;
    text_copy(why->text, failed.text, sizeof(failed.text));
    return ctl_report(&failed);
}

static struct novakms_cfg registry_cfg(const struct ctl_options *o, const char *rpc_url) {
    return (struct novakms_cfg){ .registry_path = rpc_url == NULL ? o->where.registry : NULL,
                                 .rpc_url = rpc_url,
                                 .registry_address = rpc_url == NULL ? NULL : o->where.registry,
                                 .kms_app_id = o->where.kms_app_id,
                                 .chain_id = o->where.chain_id };
}

/* A large on-chain registry takes several reads. */
static RC read_all(struct registry *registry, struct registry_members *members,
                   struct status *why) {
    uint32_t before = UINT32_MAX;
    TRY(registry_members(registry, members, why));
    while (members->unread_count > 0 && members->unread_count < before) {
        before = members->unread_count;
        TRY(registry_members(registry, members, why));
    }
    return OK;
}

enum ctl_exit ctl_members_read(const struct ctl_options *o, const char *rpc_url,
                               struct registry_members *members, struct client_members *registry) {
    const struct novakms_cfg cfg = registry_cfg(o, rpc_url);
    struct status why = { 0 };
    struct rc rc = client_members_init(registry, &cfg, &why);
    if (rc.err == E_OK) {
        rc = read_all(registry->source, members, &why);
    }
    return rc.err == E_OK ? CTL_DONE : report(&why, rc);
}

enum ctl_exit ctl_registry_open(const struct ctl_options *o, struct client_members *registry) {
    const struct novakms_cfg cfg = registry_cfg(o, o->where.rpc_url);
    struct status why = { 0 };
    const struct rc rc = client_members_init(registry, &cfg, &why);
    return rc.err == E_OK ? CTL_DONE : report(&why, rc);
}

/* ---- Opening ---- */

static bool take(struct ctl_nodes *nodes, size_t count) {
    nodes->at = calloc(count + 1, sizeof(*nodes->at));
    nodes->evidence = calloc(count + 1, sizeof(*nodes->evidence));
    nodes->has_loop =
        nodes->at != NULL && nodes->evidence != NULL && uv_loop_init(&nodes->loop) == 0;
    if (!nodes->has_loop) {
        ctl_complain("out of memory.");
    }
    return nodes->has_loop;
}

/* Adds a node. If its client cannot be opened, the error becomes the node's status. */
static struct ctl_node *add(struct ctl_nodes *nodes, const struct ctl_options *o,
                            struct novakms_cfg cfg) {
    const bool is_pinned = ctl_trust_measurements(o->trust) != NULL;
    struct ctl_node *node = &nodes->at[nodes->count];
    node->evidence = &nodes->evidence[nodes->count++];
    node->standing = is_pinned ? CTL_NODE_UNPROVEN : CTL_NODE_ACCEPTED;
    cfg.chain_id = o->where.chain_id;
    cfg.timeout_ms = o->where.timeout_ms;
    const struct ctl_connection connection = {
        .cfg = cfg,
        .loop = &nodes->loop,
        .evidence = is_pinned || nodes->wants_evidence ? node->evidence : NULL,
        .accepts_any_wallet = nodes->accepts_any_wallet,
    };
    node->status.code = ctl_connect(o->trust, &connection, &node->client, node->status.text);
    return node;
}

static void add_member(struct ctl_nodes *nodes, const struct ctl_options *o,
                       const struct auth_instance *member) {
    char target[URL_TARGET_BYTES];
    char wallet[WALLET_TEXT_BYTES];
    struct novakms_cfg cfg = { .servers = target,
                               .server_wallets = wallet_format(&member->wallet, wallet) };
    if (url_target(member->url, target).err != E_OK) {
        cfg.servers = "-"; /* An invalid target, which yields an error message. */
    }
    struct ctl_node *node = add(nodes, o, cfg);
    (void)snprintf(node->server, sizeof(node->server), "%s", member->url);
    node->wallet = member->wallet;
    node->instance_id = member->id;
    node->version_id = member->version_id;
}

enum ctl_exit ctl_nodes_open_members(struct ctl_nodes *nodes, const struct ctl_options *o,
                                     const struct registry_members *members) {
    if (!take(nodes, members->count)) {
        return CTL_OTHER;
    }
    nodes->revoked_count = members->revoked_count;
    for (size_t i = 0; i < members->count; i++) {
        add_member(nodes, o, &members->at[i]);
    }
    return CTL_DONE;
}

bool ctl_nodes_warn_of_revoked(const struct ctl_nodes *nodes) {
    if (nodes->revoked_count > 0) {
        ctl_warn("warning: instances of a revoked version are not stopped on chain (%" PRIu32
                 "). If they run, they "
                 "may have the newest data, and they return if the revocation is undone: see "
                 "docs/operators/runbooks/nodes-stranded.md.",
                 nodes->revoked_count);
    }
    return nodes->revoked_count > 0;
}

/* Returns the wallets that --server may have: --server-wallet's and the members'. The caller frees
 * the list. */
static char *list_wallets(const struct ctl_options *o, const struct registry_members *members) {
    const char *given = o->where.server_wallet == NULL ? "" : o->where.server_wallet;
    size_t list_bytes = strlen(given) + members->count * WALLET_TEXT_BYTES + 1;
    char *list = malloc(list_bytes);
    if (list == NULL) {
        return NULL;
    }
    size_t len = (size_t)snprintf(list, list_bytes, "%s", given);
    for (size_t i = 0; i < members->count; i++) {
        char wallet[WALLET_TEXT_BYTES];
        len += (size_t)snprintf(list + len, list_bytes - len, "%s%s", len == 0 ? "" : ",",
                                wallet_format(&members->at[i].wallet, wallet));
    }
    return list;
}

/* NULL: the node of --dev-dir. */
static void add_named(struct ctl_nodes *nodes, const struct ctl_options *o, const char *server,
                      const char *wallets) {
    const struct novakms_cfg cfg = { .servers = server,
                                     .server_wallets = wallets,
                                     .dev_dir = o->where.dev_dir };
    struct ctl_node *node = add(nodes, o, cfg);
    (void)snprintf(node->server, sizeof(node->server), "%s",
                   server == NULL ? o->where.dev_dir : server);
}

static enum ctl_exit open_named(struct ctl_nodes *nodes, const struct ctl_options *o,
                                const char *wallets) {
    struct span left = text_setting(o->where.server == NULL ? "" : o->where.server);
    struct span one = SPAN_EMPTY;
    if (!take(nodes, left.len + 1)) {
        return CTL_OTHER;
    }
    if (o->where.server == NULL) {
        add_named(nodes, o, NULL, wallets);
    }
    while (text_next(&left, &one)) {
        char *server = strndup((const char *)one.ptr, one.len);
        if (server != NULL) {
            add_named(nodes, o, server, wallets);
        }
        free(server);
    }
    return CTL_DONE;
}

static bool is_named(const struct ctl_options *o) {
    return o->where.server != NULL || o->where.dev_dir != NULL;
}

enum ctl_exit ctl_nodes_open_among(struct ctl_nodes *nodes, const struct ctl_options *o,
                                   const struct registry_members *members) {
    if (!is_named(o)) {
        return ctl_nodes_open_members(nodes, o, members);
    }
    char *wallets = list_wallets(o, members);
    const enum ctl_exit code = open_named(nodes, o, wallets);
    free(wallets);
    return code;
}

enum ctl_exit ctl_nodes_open(struct ctl_nodes *nodes, const struct ctl_options *o) {
    if (is_named(o) && o->where.registry == NULL) {
        return open_named(nodes, o, o->where.server_wallet);
    }
    struct registry_members *members = calloc(1, sizeof(*members));
    if (members == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    struct client_members registry = { 0 };
    enum ctl_exit code = ctl_members_read(o, o->where.rpc_url, members, &registry);
    client_members_close(&registry);
    if (code == CTL_DONE) {
        code = ctl_nodes_open_among(nodes, o, members);
    }
    free(nodes->members);
    nodes->members = members;
    return code;
}

bool ctl_nodes_are_late(const struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        if (nodes->at[i].status.code == NOVAKMS_DEADLINE_EXCEEDED) {
            return true;
        }
    }
    return nodes->has_loop && nodes->loop.active_reqs.count > 0;
}

void ctl_nodes_close(struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        novakms_close(&nodes->at[i].client);
        ctl_answer_close(&nodes->at[i].status);
        ctl_answer_close(&nodes->at[i].recovery);
        ctl_answer_close(&nodes->at[i].rotation);
    }
    if (nodes->has_loop) {
        (void)uv_run(&nodes->loop, UV_RUN_DEFAULT);
        (void)uv_loop_close(&nodes->loop);
    }
    free(nodes->evidence);
    free(nodes->at);
    free(nodes->members);
    *nodes = (struct ctl_nodes){ 0 };
}
