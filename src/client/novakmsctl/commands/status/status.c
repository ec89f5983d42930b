/* SPDX-License-Identifier: Apache-2.0 */
/* The commands usage, status and nodes. */
#include "novakmsctl/commands/status/status.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "libnovakms/novakms_usage.h"
#include "novakmsctl/common/output.h"

enum ctl_exit ctl_usage(const struct ctl_options *o, struct novakms *client) {
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_usage(client, NULL, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    const struct novakms_app_usage *u = result->usage;
    if (o->json) {
        return ctl_json_print(json_pack(
            "{s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o}", "used_bytes", ctl_json_u64(u->used_bytes),
            "quota_bytes", ctl_json_u64(u->quota_bytes), "keys_and_secrets_bytes",
            ctl_json_u64(u->keys_and_secrets_bytes), "value_count", ctl_json_u64(u->value_count),
            "tombstone_count", ctl_json_u64(u->tombstone_count), "max_tombstones",
            ctl_json_u64(u->max_tombstones), "tombstone_retention_ms",
            ctl_json_u64(u->tombstone_retention_ms), "max_value_bytes",
            ctl_json_u64(u->max_value_bytes), "rate_limit_per_minute",
            ctl_json_u64(u->rate_limit_per_minute)));
    }
    printf("storage           %" PRIu64 " of %" PRIu64 " bytes\n", u->used_bytes, u->quota_bytes);
    printf("keys and secrets  %" PRIu64 " bytes\n", u->keys_and_secrets_bytes);
    printf("values            %" PRIu64 ", each of at most %" PRIu64 " bytes\n", u->value_count,
           u->max_value_bytes);
    printf("tombstones        %" PRIu64 " of %" PRIu64 ", each kept for at least %" PRIu64 " s\n",
           u->tombstone_count, u->max_tombstones, u->tombstone_retention_ms / 1000);
    if (u->rate_limit_per_minute == 0) {
        printf("rate limit        none\n");
    } else {
        printf("rate limit        %" PRIu64 " calls a minute\n", u->rate_limit_per_minute);
    }
    return CTL_DONE;
}

static json_t *signers_json(const struct novakms_result *result) {
    json_t *object = json_object();
    for (size_t i = 0; i < result->signer_count; i++) {
        char name[sizeof("4294967295")];
        (void)snprintf(name, sizeof(name), "%" PRIu32, result->signers[i].generation);
        if (json_object_set_new(object, name, ctl_json_wallet(result->signers[i].address)) != 0) {
            json_decref(object);
            return NULL;
        }
    }
    return object;
}

static json_t *status_json(const struct novakms_result *result) {
    const struct novakms_node_status *n = &result->node;
    const uint8_t *signer = result->statement_signer.ptr;
    json_t *degraded = json_array();
    for (size_t i = 0; i < result->degraded_count; i++) {
        degraded = ctl_json_add_degradation(degraded, &result->degraded[i]);
    }
    json_t *sources = json_array();
    for (size_t i = 0; i < result->chain_source_count; i++) {
        sources = ctl_json_add_source(sources, result->chain_sources[i]);
    }
    return json_pack("{s:b,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:{s:o,s:o,s:o,s:o}}",
                     "serving", (int)n->serving, "reason", ctl_json_text(n->reason), "degraded",
                     degraded, "chain_sources", sources, "version", ctl_json_text(n->version),
                     "uptime_ms", ctl_json_u64(n->uptime_ms), "wallet", ctl_json_wallet(n->wallet),
                     "chain_id", ctl_json_u64(n->chain_id), "kms_app_id",
                     ctl_json_u64(n->kms_app_id), "master_secret_hash",
                     ctl_json_bytes(n->master_secret_hash, CTL_FORMAT_HEX), "statement_signer",
                     signer == NULL ? json_null() : ctl_json_wallet(signer), "statement_signers",
                     signers_json(result), "total_instances", ctl_json_u64(n->instance_count),
                     "data_store", "namespaces", ctl_json_u64(n->namespace_count), "total_keys",
                     ctl_json_u64(n->key_count), "total_bytes", ctl_json_u64(n->stored_bytes),
                     "tombstones", ctl_json_u64(n->tombstone_count));
}

enum ctl_exit ctl_status(const struct ctl_options *o, struct novakms *client) {
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_status(client, NULL, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    const struct novakms_node_status *n = &result->node;
    if (o->json) {
        return ctl_json_print(status_json(result));
    }
    char wallet[NOVAKMS_WALLET_TEXT_BYTES];
    char hash[HEX_TEXT_BYTES(NOVAKMS_HASH_BYTES)] = "none";
    if (n->master_secret_hash.len == NOVAKMS_HASH_BYTES) {
        hex_encode((struct span){ n->master_secret_hash.ptr, NOVAKMS_HASH_BYTES }, hash);
    }
    printf("serving      %s", n->serving ? "yes" : "no: ");
    ctl_print_text(stdout, n->serving ? "" : n->reason);
    printf("\n");
    for (size_t i = 0; i < result->degraded_count; i++) {
        ctl_print_degradation("degraded     ", &result->degraded[i]);
    }
    for (size_t i = 0; i < result->chain_source_count; i++) {
        ctl_print_source("source       ", result->chain_sources[i]);
    }
    printf("version      ");
    ctl_print_text(stdout, n->version);
    printf("\nuptime       %" PRIu64 " s\nwallet       %s\n", n->uptime_ms / 1000,
           ctl_wallet_text(n->wallet, wallet));
    printf("chain        %" PRIu64 "\nkms app      %" PRIu64
           "\nsecret hash  %s\ninstances    %" PRIu64 "\n",
           n->chain_id, n->kms_app_id, hash, n->instance_count);
    printf("namespaces   %" PRIu64 "\nkeys         %" PRIu64 "\nstored       %" PRIu64
           " bytes\ntombstones   %" PRIu64 "\n",
           n->namespace_count, n->key_count, n->stored_bytes, n->tombstone_count);
    const uint8_t *signer = result->statement_signer.ptr;
    printf("signer       %s\n", signer == NULL ? "none" : ctl_wallet_text(signer, wallet));
    for (size_t i = 0; i < result->signer_count; i++) { /* In the syntax of --signer. */
        printf("%s%" PRIu32 "=%s%s", i == 0 ? "signers      " : ",", result->signers[i].generation,
               ctl_wallet_text(result->signers[i].address, wallet),
               i + 1 == result->signer_count ? "\n" : "");
    }
    return CTL_DONE;
}

static json_t *node_json(const struct novakms_node *n) {
    return json_pack("{s:o,s:o,s:o,s:o,s:b}", "wallet", ctl_json_wallet(n->wallet), "instance_id",
                     ctl_json_u64(n->instance_id), "version_id", ctl_json_u64(n->version_id), "url",
                     ctl_json_text(n->url), "is_self", (int)n->is_self);
}

static void print_node(const struct novakms_node *n) {
    char wallet[NOVAKMS_WALLET_TEXT_BYTES];
    printf("%s  instance %" PRIu64 "  version %" PRIu64 "%s", ctl_wallet_text(n->wallet, wallet),
           n->instance_id, n->version_id, n->url[0] == '\0' ? "" : "  ");
    ctl_print_text(stdout, n->url);
    printf("%s\n", n->is_self ? "  (answered)" : "");
}

enum ctl_exit ctl_members(const struct ctl_options *o, struct novakms *client) {
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_nodes(client, NULL, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    json_t *nodes = o->json ? json_array() : NULL;
    for (size_t i = 0; i < result->node_count; i++) {
        if (!o->json) {
            print_node(&result->nodes[i]);
        } else if (json_array_append_new(nodes, node_json(&result->nodes[i])) != 0) {
            json_decref(nodes);
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
    }
    return o->json ? ctl_json_print(json_pack("{s:o}", "nodes", nodes)) : CTL_DONE;
}
