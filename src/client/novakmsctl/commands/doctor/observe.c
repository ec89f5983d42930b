/* SPDX-License-Identifier: Apache-2.0 */
/* The I/O behind a survey (observe.h). */
#include "novakmsctl/commands/doctor/observe.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/default.h"
#include "base/http_client.h"
#include "base/text.h"
#include "novakmsctl/commands/doctor/report.h"
#include "novakmsctl/commands/doctor/responses.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/entries.h"
#include "novakmsctl/trust/evidence.h"
#include "novakmsctl/trust/trust.h"
#include "registry/chain_inventory.h"
#include "registry/deployment.h"

_Static_assert(CTL_INSTANCE_COUNT_MAX == REGISTRY_MEMBER_COUNT_MAX, "a survey holds an inventory");
_Static_assert(CTL_VERSION_COUNT_MAX == CHAIN_INVENTORY_VERSION_COUNT_MAX, "likewise");

/* ---- The chain ---- */

static RC open_chain(const struct ctl_options *o, struct wallet kms_registry, struct chain **out,
                     struct status *why) {
    const struct ctl_cluster cluster = ctl_cluster_of_options(o);
    const struct registry_chain_cfg cfg = { .rpc_url = o->where.rpc_url,
                                            .chain_id = cluster.chain_id,
                                            .nova_app_registry = cluster.app_registry,
                                            .kms_registry = kms_registry,
                                            .members_only = wallet_is_zero(&kms_registry),
                                            .kms_app_id = cluster.kms_app_id,
                                            .timeout_ms = o->where.timeout_ms };
    return ctl_chain_open(out, &cfg, why);
}

static RC read_contract(const struct ctl_options *o, struct wallet address, struct ctl_survey *s,
                        struct status *why) {
    static const uint8_t unset[CHAIN_HASH_BYTES] = { 0 };
    const struct ctl_cluster own = ctl_cluster_of_options(o);
    AUTO(chain_close) struct chain *chain = NULL;
    struct chain_cluster cluster;
    struct wallet owner;
    ENSURE(!wallet_is_zero(&address), NOT_FOUND);
    TRY(open_chain(o, address, &chain, why));
    TRY(chain_read_cluster(chain, &cluster, why));
    TRY(chain_read_owner(chain, &owner, why));
    s->is_owner_key = !chain_may_be_contract(chain, &owner);
    s->is_contract_foreign =
        !cluster.is_same_app || !wallet_equal(&cluster.app_registry, &own.app_registry);
    const struct span hash = { cluster.secret_hash, CHAIN_HASH_BYTES };
    s->is_hash_unset = span_equal(hash, (struct span){ unset, sizeof(unset) });
    if (!s->is_hash_unset) {
        (void)ctl_hex_text(hash, s->secret_hash);
    }
    return OK;
}

static RC recognize(const struct ctl_options *o, const struct wallet *dapp_contract,
                    struct ctl_survey *s, struct status *why) {
    static struct ctl_recognition known; /* A guide surveys often, and the result cannot change. */
    const struct ctl_cluster own = ctl_cluster_of_options(o);
    s->contracts = (struct ctl_cluster_file){ .chain_id = own.chain_id,
                                              .kms_app_id = own.kms_app_id,
                                              .app_registry = own.app_registry,
                                              .kms_registry = *dapp_contract };
    if (o->cluster.file != NULL) {
        s->contracts = *o->cluster.file;
    } else if (deployment_is_paired(&own.app_registry, dapp_contract)) {
        s->contracts.kms_generations = deployment_kms_generations(&own.app_registry);
    }
    if (known.kind == CTL_REGISTRY_UNKNOWN) {
        ctl_recognize(o, &s->contracts, &known);
    }
    s->registry = known;
    if (known.kind == CTL_REGISTRY_UNKNOWN && known.is_refused) {
        return FAIL(why, UNAVAILABLE, "%s", known.text);
    }
    return OK;
}

static void note_inventory(const struct chain_inventory *inventory, struct ctl_survey *s) {
    s->is_app_active = inventory->app.status == AUTH_APP_ACTIVE;
    s->app_owner = inventory->app.owner;
    s->version_count = (size_t)inventory->app.latest_version_id;
    for (size_t i = 0; i < s->version_count; i++) {
        const struct abi_version *version = &inventory->versions[i];
        s->versions[i + 1].status = version->status;
        (void)ctl_hex_text((struct span){ version->code_measurement.bytes, ABI_WORD_BYTES },
                           s->versions[i + 1].measurement);
    }
    s->count = inventory->active.count;
    s->unexamined_count = inventory->active.listed_count - s->count;
    for (size_t i = 0; i < s->count; i++) {
        const struct auth_instance *entry = &inventory->active.at[i];
        struct ctl_instance *node = &s->at[i];
        node->id = entry->id;
        node->version_id = entry->version_id;
        node->wallet = entry->wallet;
        node->traits |= inventory->is_member[i] ? IS_MEMBER : 0U;
        node->traits |=
            s->versions[entry->version_id].status == AUTH_VERSION_REVOKED ? IS_REVOKED : 0U;
        if (url_target(entry->url, node->url).err != E_OK ||
            node->url[strspn(node->url, CTL_URL_CHARACTERS)] != '\0') {
            node->url[0] = '\0';
        }
    }
}

/* ---- Calls ---- */

static void attest(const struct ctl_options *o, const struct ctl_node *from,
                   const struct chain_inventory *inventory, struct ctl_survey *s, size_t idx) {
    const struct ctl_instance *node = &s->at[idx];
    struct ctl_registration registration = { .instance = inventory->active.at[idx],
                                             .is_on_chain = true };
    struct ctl_findings findings;
    memcpy(registration.measurement,
           inventory->versions[node->version_id - 1].code_measurement.bytes,
           sizeof(registration.measurement));
    ctl_node_complete_evidence(o, from);
    const struct ctl_expectation want = { .root = o->trust->root,
                                          .measurements = ctl_trust_measurements(o->trust),
                                          .registration = &registration,
                                          .now_unix_ms = clock_unix_ms() };
    ctl_evidence_check(from->evidence, &want, &findings);
    const enum ctl_topic topic = from->evidence->absence.code == STATUS_OK
                                     ? TOPIC_ATTESTATION_FAILED
                                     : TOPIC_ATTESTATION_MISSING;
    ctl_note_attestation(s, idx, topic, findings.code == CTL_DONE);
}

static void note_node(const struct ctl_node *from, const struct wallet *kms_registry,
                      struct ctl_survey *s, size_t idx) {
    struct ctl_instance *node = &s->at[idx];
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(from);
    if (status != NULL &&
        (ctl_node_recovery(from) != NULL || from->recovery.code == NOVAKMS_UNIMPLEMENTED)) {
        node->traits |= IS_RUNNING;
        ctl_note_calls(s, idx, status, ctl_node_recovery(from), kms_registry);
    } else {
        node->traits |= from->evidence->is_received ? IS_RUNNING | IS_OPAQUE : 0U;
        text_copy(status == NULL ? from->status.text : from->recovery.text, node->reason,
                  sizeof(node->reason));
    }
}

static void compare_file(const struct ctl_options *o, const struct ctl_nodes *nodes,
                         const struct wallet *kms_registry, struct ctl_survey *s) {
    s->wrong_entry =
        ctl_cluster_file_mismatch(o->cluster.file, wallet_span(kms_registry), SPAN_EMPTY);
    for (size_t i = 0; i < s->count && s->wrong_entry == NULL; i++) {
        const Novakms__V1__GetStatusResponse *status = ctl_node_status(&nodes->at[i]);
        if (status != NULL) {
            const struct span address = { status->generations_contract.data,
                                          status->generations_contract.len };
            s->wrong_entry = ctl_cluster_file_mismatch(o->cluster.file, SPAN_EMPTY, address);
        }
        if (status != NULL && s->wrong_entry == NULL) {
            s->wrong_entry = ctl_build_mismatch(status, &s->contracts);
        }
    }
}

/* Compares the build of a strict node that is still joining with each serving node of another version. */
static void check_rule(const struct ctl_options *o, const struct ctl_nodes *nodes,
                       struct ctl_survey *s, size_t idx) {
    const struct ctl_set old =
        ctl_set_without(ctl_select(s, IS_WORKING, 0), ctl_of_version(s, s->at[idx].version_id, 0));
    struct status *fault = &s->at[idx].rule_fault;
    const struct generation_list *chain = NULL;
    struct custody_rule rule = { 0 };
    struct status why = { 0 };
    if (old.count == 0) {
        return;
    }
    if (!ctl_rule_of_view(ctl_node_rotation(&nodes->at[idx]), &rule)) {
        status_set(fault, STATUS_UNAVAILABLE,
                   "cannot be checked, because its node has not reported its rule");
        return;
    }
    if (ctl_entries_read(o, &nodes->at[ctl_set_first(&old)], &chain, &why).err != E_OK) {
        status_set(fault, STATUS_UNAVAILABLE, "cannot be checked: %s", why.text);
        return;
    }
    for (size_t i = 0; i < s->count; i++) {
        if (old.has[i] &&
            ctl_rule_check(&rule, chain, ctl_node_rotation(&nodes->at[i]), fault).err != E_OK) {
            return;
        }
    }
}

static void ask_generations(const struct ctl_options *o, struct ctl_nodes *nodes,
                            struct ctl_survey *s) {
    const Novakms__V1__GetRotationResponse *views[CTL_INSTANCE_COUNT_MAX] = { 0 };
    ctl_nodes_ask_rotation(nodes);
    for (size_t i = 0; i < s->count; i++) {
        views[i] = ctl_node_rotation(&nodes->at[i]);
    }
    ctl_note_generations(s, views);
    for (size_t i = 0; i < s->count; i++) {
        if (ctl_instance_is(&s->at[i], IS_MEMBER | IS_STRICT, IS_WORKING)) {
            check_rule(o, nodes, s, i);
        }
    }
}

/* ---- Pages. The calls do not report voters, backups and capacity. ---- */

enum { PAGE_STATUS, PAGE_METRICS, PAGE_API, PAGE_COUNT };
#define BATCH_NODE_COUNT 8

static struct span body_of(const struct http_client_response *response) {
    const bool is_complete = response->rc.err == E_OK && response->status == 200;
    return (struct span){ response->body, is_complete ? response->body_len : 0 };
}

static void note_responses(struct ctl_survey *s, size_t idx,
                           const struct http_client_response *pages) {
    ctl_note_pages(s, idx, body_of(&pages[PAGE_STATUS]), body_of(&pages[PAGE_METRICS]));
    if (ctl_instance_is(&s->at[idx], IS_WORKING, 0)) {
        const unsigned status = pages[PAGE_API].status;
        /* On plain Nitro the URL is the node's TLS port, which has no such path. */
        const bool is_off = status == 503 || (status == 404 && s->registry.is_app_registry);
        s->at[idx].verdicts[TOPIC_HTTP_API] = status == 200 ? CTL_FAILS
                                              : is_off      ? CTL_PASSES
                                                            : CTL_NOT_REPORTED;
    }
}

static void read_batch(struct http_client *client, uint32_t timeout_ms, struct ctl_survey *s,
                       const size_t *indexes, size_t count) {
    static const char *const paths[PAGE_COUNT] = { "/status", "/metrics", "/nonce" };
    char urls[BATCH_NODE_COUNT * PAGE_COUNT][URL_TARGET_BYTES + 8] = { "" };
    struct http_client_request requests[BATCH_NODE_COUNT * PAGE_COUNT] = { 0 };
    struct http_client_response responses[BATCH_NODE_COUNT * PAGE_COUNT] = { 0 };
    for (size_t i = 0; i < count * PAGE_COUNT; i++) {
        struct url_parts parts;
        ctl_append(urls[i], sizeof(urls[i]), "%s%s", s->at[indexes[i / PAGE_COUNT]].url,
                   paths[i % PAGE_COUNT]);
        requests[i].url = urls[i];
        requests[i].proxy = url_parse(urls[i], &parts).err == E_OK && parts.is_loopback ? "" : NULL;
        requests[i].timeout_ms = timeout_ms;
        requests[i].body_bytes_max = CTL_PAGE_BYTES_MAX;
    }
    http_client_send(client, requests, responses, count * PAGE_COUNT);
    for (size_t i = 0; i < count; i++) {
        note_responses(s, indexes[i], &responses[i * PAGE_COUNT]);
    }
    for (size_t i = 0; i < count * PAGE_COUNT; i++) {
        http_client_response_close(&responses[i]);
    }
}

static RC read_pages(const struct ctl_options *o, struct ctl_survey *s) {
    /* A node's own port has a self-signed certificate, and a proxy's certificate would not prove the node. */
    struct http_client_cfg cfg = { .protocols = "https",
                                   .connect_timeout_ms = o->where.timeout_ms,
                                   .accepts_any_certificate = true };
    AUTO(http_client_close) struct http_client *client = NULL;
    size_t indexes[BATCH_NODE_COUNT] = { 0 };
    size_t count = 0;
    DEFAULT(cfg.connect_timeout_ms, NOVAKMS_TIMEOUT_DEFAULT_MS);
    TRY(http_client_init(&client, &cfg));
    for (size_t i = 0; i < s->count; i++) {
        if (ctl_instance_is(&s->at[i], IS_MEMBER | HAS_SECRET, IS_STRANDED)) {
            indexes[count++] = i;
        }
        if (count == BATCH_NODE_COUNT || i + 1 == s->count) {
            read_batch(client, cfg.connect_timeout_ms, s, indexes, count);
            count = 0;
        }
    }
    return OK;
}

static void inventory_close(struct chain_inventory **inventory) {
    free(*inventory);
}

RC ctl_observe(const struct ctl_options *o, struct ctl_nodes *nodes, struct ctl_survey *s,
               struct status *why) {
    AUTO(inventory_close) struct chain_inventory *inventory = calloc(1, sizeof(*inventory));
    AUTO(chain_close) struct chain *chain = NULL;
    ENSURE(inventory != NULL, NOMEM);
    TRY(open_chain(o, (struct wallet){ 0 }, &chain, why));
    TRY(chain_read_inventory(chain, inventory, why));
    note_inventory(inventory, s);
    s->is_app_owner_key = !chain_may_be_contract(chain, &s->app_owner);
    const struct rc rc = read_contract(o, inventory->app.dapp_contract, s, why);
    s->has_contract = rc.err == E_OK;
    if (!s->has_contract && rc.err != E_NOT_FOUND && rc.err != E_MALFORMED) {
        return rc; /* Those two mean that the app names no KMSRegistry, which is a finding. */
    }
    *why = (struct status){ 0 };
    TRY(recognize(o, &inventory->app.dapp_contract, s, why));
    s->is_head_old = ctl_chain_take_halt();

    ctl_nodes_close(nodes);
    nodes->wants_evidence = true;
    ENSURE(ctl_nodes_open_members(nodes, o, &inventory->active) == CTL_DONE, NOMEM);
    ctl_nodes_ask(o, nodes);
    for (size_t i = 0; i < s->count; i++) {
        note_node(&nodes->at[i], &inventory->app.dapp_contract, s, i);
        if (ctl_instance_is(&s->at[i], IS_RUNNING, 0)) {
            attest(o, &nodes->at[i], inventory, s, i);
        }
    }
    compare_file(o, nodes, &inventory->app.dapp_contract, s);
    ask_generations(o, nodes, s);
    s->now_unix_s = clock_unix_ms() / 1000;
    return read_pages(o, s);
}
