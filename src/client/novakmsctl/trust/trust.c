/* SPDX-License-Identifier: Apache-2.0 */
/* Decides a command's trust policy (trust.h). */
#include "novakmsctl/trust/trust.h"

#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"

/* For options that name only a node. That node must not choose which anchor applies. */
static enum ctl_exit guess_cluster(const struct ctl_options *o, struct ctl_trust *trust) {
    struct ctl_anchor_survey survey;
    const bool is_read = ctl_anchor_survey(o, &survey);
    if (!o->command->is_custodian) {
        if ((!is_read || survey.set_count > 0) && trust->source != CTL_TRUST_OPTION) {
            ctl_warn(
                "warning: no anchor applies, because the options name a node but no cluster. Add "
                "--measurement to check its code.");
        }
        return CTL_DONE;
    }
    if (is_read && survey.set_count <= 1) {
        trust->cluster = survey.last_set;
        return CTL_DONE;
    }
    if (is_read) {
        ctl_complain("you have anchors for several clusters: name the cluster with --rpc-url, "
                     "--registry and --kms-app-id.");
    }
    return is_read ? CTL_USAGE : CTL_OTHER;
}

/* A forgotten variable could bring back a measurement that the user has removed. */
static void warn_of_override(const struct ctl_trust *trust) {
    for (size_t i = 0; trust->anchor.is_set && i < trust->accepted.count; i++) {
        if (!client_measurements_have(&trust->anchor.accepted, trust->accepted.at[i])) {
            ctl_warn("warning: --measurement or its variable accepts code that is not in your "
                     "anchor, for this call.");
            return;
        }
    }
}

enum ctl_exit ctl_trust_check_file(const struct ctl_options *o, const struct ctl_anchor *anchor,
                                   bool is_strict) {
    struct ctl_anchor_survey survey;
    if (!o->cluster.names_cluster ||
        (!is_strict && (anchor->is_set || o->where.measurements != NULL))) {
        return CTL_DONE;
    }
    if (!ctl_anchor_survey(o, &survey)) {
        return CTL_OTHER;
    }
    if (survey.file_count <= (anchor->is_set || anchor->has_seen_approval ? 1U : 0U)) {
        return CTL_DONE;
    }
    ctl_complain("you require measurements for another cluster than the cluster file names, and a "
                 "file must not decide which anchor applies. " CTL_OWN_CLUSTER_ADVICE);
    return CTL_PERMISSION;
}

enum ctl_exit ctl_trust_decide(const struct ctl_options *o) {
    struct ctl_trust trust = { .source = CTL_TRUST_REGISTRY,
                               .root = o->where.attestation_root,
                               .cluster = ctl_cluster_of_options(o) };
    if (o->where.measurements != NULL) {
        const bool is_valid = client_measurements_read(o->where.measurements, &trust.accepted);
        ASSERT(is_valid); /* The option's parser has checked it. */
        trust.source = CTL_TRUST_OPTION;
    }
    if (trust.cluster.kms_app_id == 0 && o->where.dev_dir == NULL) {
        CTL_TRY(guess_cluster(o, &trust));
    }
    if (trust.cluster.kms_app_id != 0 && !ctl_anchor_read(o, &trust.cluster, &trust.anchor)) {
        return CTL_OTHER;
    }
    const enum ctl_exit checked = ctl_trust_check_file(o, &trust.anchor, o->command->is_custodian);
    if (checked != CTL_DONE) {
        return checked;
    }
    warn_of_override(&trust);
    if (trust.source != CTL_TRUST_OPTION && trust.anchor.is_set) {
        trust.source = CTL_TRUST_ANCHOR;
        trust.accepted = trust.anchor.accepted;
    }
    if (trust.source == CTL_TRUST_REGISTRY && trust.cluster.kms_app_id != 0) {
        cli_warn_if_blank("NOVAKMS_ANCHOR_DIR", o->anchor_dir, "novakmsctl");
        ctl_anchor_warn_if_missed(o, &trust.cluster);
    }
    if (trust.source == CTL_TRUST_REGISTRY) {
        cli_warn_if_blank("NOVAKMS_MEASUREMENT", o->where.measurements, "novakmsctl");
    }
    *o->trust = trust;
    return CTL_DONE;
}

const struct client_measurements *ctl_trust_measurements(const struct ctl_trust *trust) {
    ASSERT(trust->source != CTL_TRUST_UNDECIDED);
    return trust->source == CTL_TRUST_REGISTRY ? NULL : &trust->accepted;
}

bool ctl_trust_replaces_anchor(const struct ctl_options *o) {
    return o->where.measurements != NULL;
}

bool ctl_trust_is_chosen(const struct ctl_trust *trust) {
    return trust->source == CTL_TRUST_ANCHOR || trust->source == CTL_TRUST_OPTION;
}

bool ctl_trust_lapses(const struct ctl_trust *trust, const uint8_t *measurement) {
    const size_t idx = ctl_anchor_find(&trust->anchor, measurement);
    return idx < trust->anchor.accepted.count && trust->anchor.until_unix_s[idx] != 0;
}

const struct custody_rule *ctl_trust_rule(const struct ctl_options *o, const uint8_t *measurement) {
    const struct ctl_anchor *anchor = &o->trust->anchor;
    const size_t idx = ctl_anchor_find(anchor, measurement);
    return o->strict.is_given || idx == anchor->accepted.count ? o->strict.rule
                                                               : anchor->rules[idx];
}

const char *ctl_trust_origin(const struct ctl_trust *trust) {
    if (trust->source == CTL_TRUST_TEXT) {
        return "the one in the share's text";
    }
    return trust->source == CTL_TRUST_ANCHOR ? "in your anchor" : "in --measurement";
}

void ctl_trust_warn(const struct ctl_options *o) {
    if (o->trust->source == CTL_TRUST_REGISTRY && o->where.dev_dir == NULL) {
        const char *own = o->where.registry != NULL ? "the registry" : "--server-wallet";
        ctl_warn("warning: you have no anchor for this cluster, so only %s vouches for the node. "
                 "See `novakmsctl anchor --help`.",
                 o->cluster.names_cluster || o->cluster.names_rpc_url ? "the cluster file" : own);
    }
}
