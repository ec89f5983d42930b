/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which code may supply or receive a share (custody.h). */
#include "novakmsctl/commands/recovery/custody.h"

#include <string.h>

#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/common/output.h"

#define APPROVAL_REASON "this cluster has required approval of its code"

enum ctl_exit ctl_custody_refuse(const char *reason) {
    ctl_complain("%s, so the node must prove a measurement that you accept. Run `novakmsctl anchor "
                 "add 0xMEASUREMENT`, or add --measurement for one call. Take the measurement from "
                 "your own records, never from a caller or a node.",
                 reason);
    return CTL_USAGE;
}

static struct ctl_cluster cluster_of(const struct share_text *text) {
    return (struct ctl_cluster){ text->chain_id, text->app_registry, text->kms_app_id };
}

/* Only builds with approval write a measurement, so its tag proves approval in a text of 0.2.0 too. */
static bool proves_approval(const struct share_text *text, const struct share_proof *proof) {
    return proof->has_measurement || (proof->is_whole && text->needs_approval);
}

/* A failure is only a warning: a recovery must also work from a read-only system. */
static void remember_approval(const struct ctl_options *o, const struct share_text *text) {
    const struct ctl_anchor_change change = { .kind = CTL_ANCHOR_SEE_APPROVAL };
    const struct ctl_cluster cluster = text->kms_app_id != 0 ? cluster_of(text) : o->trust->cluster;
    struct ctl_anchor anchor = { 0 };
    if (cluster.kms_app_id == 0 ||
        (ctl_anchor_read(o, &cluster, &anchor) && anchor.has_seen_approval)) {
        return;
    }
    if (!ctl_anchor_change(o, &cluster, &change, &anchor)) {
        ctl_warn("warning: later commands will not know that this cluster requires approval.");
    }
}

static void pin_to_text(struct ctl_trust *trust, const struct share_text *text) {
    trust->source = CTL_TRUST_TEXT;
    trust->accepted.count = 1;
    memcpy(trust->accepted.at[0], text->measurement, sizeof(text->measurement));
}

enum ctl_exit ctl_custody_check_rule(const struct ctl_options *o, const struct ctl_node *node,
                                     const uint8_t *measurement) {
    const bool has_rule = ctl_trust_rule(o, measurement) != NULL;
    const bool claims_rule = ctl_recovery_generations(node)->is_strict;
    if (!o->strict.is_given && ctl_anchor_needs_rule(&o->trust->anchor, measurement)) {
        ctl_complain(
            "your anchor is of a strict cluster, and lacks the code of %s. " CTL_RULE_ADVICE,
            node->server);
        return CTL_USAGE;
    }
    if (has_rule && !claims_rule) {
        ctl_complain("you have accepted the code of %s as strict, but it is not. Verify the build "
                     "again, and tell the other custodians.",
                     node->server);
        return CTL_PERMISSION;
    }
    if (claims_rule && !has_rule && o->trust->source == CTL_TRUST_ANCHOR) {
        const struct ctl_anchor_change change = { .kind = CTL_ANCHOR_SEE_STRICT };
        ctl_warn("warning: " CTL_NO_RULE_TEXT);
        /* As with approval, a failure is only a warning. */
        if (!o->trust->anchor.has_seen_strict &&
            !ctl_anchor_change(o, &o->trust->cluster, &change, &o->trust->anchor)) {
            ctl_warn("warning: later commands will not know that this cluster is strict.");
        }
    }
    return CTL_DONE;
}

/* ---- The folder ---- */

/* A search for the newest text in a folder that proves approval. */
struct search {
    const struct ctl_key *key;
    struct ctl_cluster cluster; /* If it is known, texts of other clusters are skipped. */
    /* A text has a tag that could not be checked, or is wrong. That must not switch the rule off. */
    bool has_doubt;
    struct share_text found; /* Zero: none. */
};

static void search_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct search *search = ctx;
    const struct share_text *text = &file->fields;
    const struct ctl_cluster cluster = cluster_of(text);
    if ((!text->needs_approval && !share_text_has_measurement(text)) ||
        ctl_clusters_differ(&cluster, &search->cluster) ||
        (share_text_has_measurement(&search->found) &&
         (text->generation <= search->found.generation || !share_text_has_measurement(text)))) {
        return;
    }
    if (!ctl_share_file_open(file, search->key, share_path)) {
        search->has_doubt = true;
    } else if (proves_approval(text, &file->proof)) {
        search->found = *text;
    }
    search->has_doubt = search->has_doubt || file->proof.is_altered;
}

/* Returns true if the folder calls for a measurement. It is not read if that could change nothing. */
static bool search_folder(const struct ctl_options *o, const char *dir, struct search *search) {
    const struct ctl_trust *trust = o->trust;
    if (dir == NULL || (ctl_trust_is_chosen(trust) && trust->anchor.has_seen_approval)) {
        return false;
    }
    const bool is_read = ctl_share_folder_walk(dir, search, search_cb);
    if (search->found.count != 0) {
        remember_approval(o, &search->found);
    }
    return !is_read || search->has_doubt || search->found.count != 0;
}

/* ---- Fetching ---- */

enum ctl_exit ctl_custody_decide_fetch(const struct ctl_options *o, const struct ctl_key *key,
                                       const char *dir) {
    CTL_TRY(ctl_trust_decide(o));
    struct search search = { .key = key };
    /* A cluster file must not hide the folder's texts by naming another cluster. */
    if (!o->cluster.names_cluster) {
        search.cluster = o->trust->cluster;
    }
    const bool is_strict = search_folder(o, dir, &search);
    if (ctl_trust_is_chosen(o->trust)) {
        return CTL_DONE;
    }
    if (share_text_has_measurement(&search.found)) {
        pin_to_text(o->trust, &search.found);
        return CTL_DONE;
    }
    if (is_strict || o->trust->anchor.has_seen_approval) {
        return ctl_custody_refuse(APPROVAL_REASON);
    }
    ctl_trust_warn(o);
    return CTL_DONE;
}

enum ctl_exit ctl_custody_accept(const struct ctl_options *o, const struct share_text *text,
                                 const struct share_proof *proof) {
    struct ctl_trust *trust = o->trust;
    const struct ctl_cluster cluster = cluster_of(text);
    if (ctl_clusters_differ(&cluster, &trust->cluster)) {
        ctl_complain("the node returned a share of another cluster, which was not saved. Name the "
                     "cluster with --rpc-url, --registry and --kms-app-id.");
        return CTL_PERMISSION;
    }
    if (trust->source == CTL_TRUST_REGISTRY && trust->cluster.kms_app_id == 0 &&
        cluster.kms_app_id != 0) {
        trust->cluster = cluster;
        if (!ctl_anchor_read(o, &cluster, &trust->anchor)) {
            return CTL_OTHER;
        }
        if (trust->anchor.has_seen_approval || trust->anchor.is_set) {
            return ctl_custody_refuse(APPROVAL_REASON);
        }
    }
    if (proves_approval(text, proof)) {
        remember_approval(o, text);
    }
    return CTL_DONE;
}

/* ---- Giving ---- */

/* Without an anchor for the cluster that the text names, the text itself must be credible. A false node or a
 * caller could otherwise evade the real cluster's anchor, by naming an app of their own. */
static enum ctl_exit check_text(const struct ctl_options *o, const struct share_proof *proof) {
    struct ctl_anchor_survey survey = { 0 };
    if (proof->is_altered) {
        return ctl_custody_refuse("the share's text has been changed since a node wrote it");
    }
    if (!proof->is_whole && !ctl_anchor_survey(o, &survey)) {
        return CTL_OTHER;
    }
    if ((proof->has_measurement ? survey.set_count : survey.file_count) > 0) {
        return ctl_custody_refuse("you require measurements for another cluster, and nothing "
                                  "proves that this share is not of that cluster");
    }
    return CTL_DONE;
}

enum ctl_exit ctl_custody_decide_give(const struct ctl_options *o, const struct ctl_key *key,
                                      const char *dir, const struct ctl_share_file *file) {
    const struct share_text *text = &file->fields;
    CTL_TRY(ctl_trust_decide(o));
    bool is_strict = text->needs_approval || o->trust->anchor.has_seen_approval;
    if (proves_approval(text, &file->proof)) {
        remember_approval(o, text);
    } else if (!o->trust->anchor.has_seen_approval) {
        /* Another text only makes the rule stricter: a false node may have invented its share. */
        struct search search = { .key = key };
        search.cluster = file->proof.is_whole ? o->trust->cluster : search.cluster;
        is_strict = search_folder(o, dir, &search) || is_strict;
    }
    o->trust->needs_approval = is_strict || file->proof.has_measurement;
    if (ctl_trust_is_chosen(o->trust)) {
        return CTL_DONE;
    }
    if (file->proof.has_measurement) {
        pin_to_text(o->trust, text);
    } else if (is_strict) {
        return ctl_custody_refuse(APPROVAL_REASON);
    }
    ctl_trust_warn(o);
    return check_text(o, &file->proof);
}
