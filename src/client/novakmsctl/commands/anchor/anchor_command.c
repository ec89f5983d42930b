/* SPDX-License-Identifier: Apache-2.0 */
/* The anchor command: shows the user's anchor for a cluster, and adds and removes entries. It calls no node. */
#include "novakmsctl/commands/anchor/anchor_command.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"

#define ENTRY_TEXT_BYTES (2 + HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES))

static const char *entry_text(const uint8_t *measurement, char text[static ENTRY_TEXT_BYTES]) {
    text[0] = '0';
    text[1] = 'x';
    hex_encode((struct span){ measurement, ATTESTATION_MEASUREMENT_BYTES }, text + 2);
    return text;
}

static enum ctl_exit print_json(const struct ctl_anchor *anchor, const char *path) {
    json_auto_t *entries = json_array();
    for (size_t i = 0; i < anchor->accepted.count; i++) {
        char text[ENTRY_TEXT_BYTES];
        const uint64_t until = anchor->until_unix_s[i];
        char rule[CTL_RULE_TEXT_BYTES];
        json_t *entry =
            json_pack("{s:s,s:o,s:s*}", "measurement", entry_text(anchor->accepted.at[i], text),
                      "until", until == 0 ? json_null() : ctl_json_u64(until), "strict",
                      anchor->rules[i] == NULL ? NULL : ctl_rule_text(anchor->rules[i], rule));
        if (json_array_append_new(entries, entry) != 0) {
            return ctl_json_print(NULL);
        }
    }
    return ctl_json_print(json_pack("{s:o,s:b,s:b,s:O}", "file", ctl_json_text(path), "is_set",
                                    anchor->is_set, "approval_seen", anchor->has_seen_approval,
                                    "entries", entries));
}

static void print_anchor(const struct ctl_cluster *cluster, const struct ctl_anchor *anchor,
                         const char *path) {
    char registry[WALLET_TEXT_BYTES];
    printf("cluster  chain %" PRIu64 ", app %" PRIu64 " of NovaAppRegistry %s\nfile     ",
           cluster->chain_id, cluster->kms_app_id, wallet_format(&cluster->app_registry, registry));
    ctl_print_text(stdout, path);
    printf("\n");
    for (size_t i = 0; i < anchor->accepted.count; i++) {
        char text[ENTRY_TEXT_BYTES];
        char until[CLOCK_TEXT_BYTES];
        printf("accepts  %s", entry_text(anchor->accepted.at[i], text));
        if (anchor->until_unix_s[i] != 0) {
            printf(" until %s, unless a sync confirms it",
                   clock_text(anchor->until_unix_s[i], until));
        }
        printf("\n");
        if (anchor->rules[i] != NULL) {
            char rule[CTL_RULE_TEXT_BYTES];
            printf("         strict %s\n", ctl_rule_text(anchor->rules[i], rule));
        }
    }
    if (anchor->accepted.count == 0) {
        printf("%s\n", anchor->is_set ? "The anchor is empty, so no node is accepted."
                                      : "You have no anchor for this cluster.");
    }
    if (anchor->has_seen_approval) {
        printf("This cluster has required approval, so no share is fetched or given without a "
               "measurement.\n");
    }
}

static bool read_change(const struct ctl_options *o, struct ctl_anchor_change *out) {
    const bool is_add = strcmp(o->operands[0], "add") == 0;
    if (o->operand_count != 2 || (!is_add && strcmp(o->operands[0], "remove") != 0)) {
        ctl_complain("anchor takes add or remove with a MEASUREMENT, or no operand.");
        return false;
    }
    if (!client_measurements_read(o->operands[1], &out->measurements)) {
        ctl_complain("MEASUREMENT must be " CLIENT_MEASUREMENTS_RULE ".");
        return false;
    }
    out->kind = is_add ? CTL_ANCHOR_ADD : CTL_ANCHOR_REMOVE;
    return true;
}

/* A file could direct a change to another cluster's anchor, and leave the real cluster without one. */
static enum ctl_exit check_file(const struct ctl_options *o, const struct ctl_cluster *cluster) {
    struct ctl_anchor anchor = { 0 };
    if (o->operand_count == 0 || !o->cluster.names_cluster) {
        return CTL_DONE;
    }
    if (!ctl_anchor_read(o, cluster, &anchor)) {
        return CTL_OTHER;
    }
    if (!anchor.is_set) {
        ctl_complain("you have no anchor for the file's cluster, and a cluster file never creates "
                     "one. " CTL_OWN_CLUSTER_ADVICE);
        return CTL_PERMISSION;
    }
    return ctl_trust_check_file(o, &anchor, true);
}

enum ctl_exit ctl_anchor_command(const struct ctl_options *o) {
    const struct ctl_cluster cluster = ctl_cluster_of_options(o);
    struct ctl_anchor_change change = { .strict = o->strict };
    struct ctl_anchor anchor = { 0 };
    char path[PATH_MAX];
    if (o->operand_count > 0 && !read_change(o, &change)) {
        return CTL_USAGE;
    }
    if (o->strict.is_given && (change.kind != CTL_ANCHOR_ADD || change.measurements.count != 1)) {
        ctl_complain("--strict-rule describes one build, so it needs add with one MEASUREMENT.");
        return CTL_USAGE;
    }
    if (cluster.kms_app_id == 0) {
        ctl_complain("anchor needs the cluster: --registry 0x..., the address of NovaAppRegistry, "
                     "and --kms-app-id N. Take them from your own records.");
        return CTL_USAGE;
    }
    CTL_TRY(check_file(o, &cluster));
    if (!ctl_anchor_path(o, &cluster, path) ||
        !(o->operand_count > 0 ? ctl_anchor_change(o, &cluster, &change, &anchor)
                               : ctl_anchor_read(o, &cluster, &anchor))) {
        return CTL_OTHER;
    }
    if (o->json) {
        return print_json(&anchor, path);
    }
    print_anchor(&cluster, &anchor, path);
    return CTL_DONE;
}
