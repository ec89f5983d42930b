/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the shares in a folder with the chain (folder.h). */
#include "novakmsctl/commands/recovery/folder.h"

#include <stdlib.h>

#include "novakmsctl/commands/recovery/witness.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"
#include "registry/chain_generations.h"

#define SHARE_COUNT_MAX 512u

/* ---- Listing ---- */

enum ctl_exit ctl_folder_fill(struct ctl_folder *folder, const char *dir, void *ctx,
                              void (*visit_cb)(void *ctx, struct ctl_share_file *file,
                                               const char *share_path)) {
    *folder =
        (struct ctl_folder){ .at = calloc(SHARE_COUNT_MAX, sizeof(*folder->at)),
                             .described = calloc(SHARE_COUNT_MAX, sizeof(*folder->described)) };
    if (folder->at == NULL || folder->described == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    if (!ctl_share_folder_walk(dir, ctx, visit_cb)) {
        return CTL_OTHER;
    }
    if (folder->is_full) {
        ctl_complain("%s has more than %u shares: move the oldest away.", dir, SHARE_COUNT_MAX);
        return CTL_OTHER;
    }
    return CTL_DONE;
}

struct ctl_folder_share *ctl_folder_add(struct ctl_folder *folder,
                                        const struct ctl_share_file *file, const char *share_path) {
    folder->is_full = folder->count == SHARE_COUNT_MAX;
    if (folder->is_full) {
        return NULL;
    }
    struct ctl_folder_share *share = &folder->at[folder->count];
    share->text = file->fields;
    share->lineage = file->lineage;
    text_copy(share_path, share->path, PATH_MAX);
    folder->described[folder->count++] = ctl_share_describe(&share->text, &share->lineage);
    return share;
}

struct listing {
    struct ctl_folder *folder;
    const struct ctl_key *key;
    struct ctl_cluster named; /* By the options. */
    struct ctl_cluster found;
    bool is_ambiguous;
};

static void list_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct listing *listing = ctx;
    struct ctl_folder *folder = listing->folder;
    struct share_text text = file->fields;
    if (text.kms_app_id == 0) { /* An older release wrote it. */
        text.app_registry = listing->named.app_registry;
        text.kms_app_id = listing->named.kms_app_id;
    }
    const struct ctl_cluster cluster = { text.chain_id, text.app_registry, text.kms_app_id };
    if (ctl_clusters_differ(&cluster, &listing->named)) {
        ctl_warn(
            "%s is skipped: it is not of the cluster that the options or the cluster file name.",
            share_path);
        return;
    }
    struct ctl_folder_share *share = ctl_folder_add(folder, file, share_path);
    if (share == NULL) {
        return;
    }
    share->is_damaged =
        !ctl_share_file_open(file, listing->key, share_path) || file->proof.is_altered;
    if (share->is_damaged) {
        ctl_warn("warning: %s is skipped: it or its text is damaged, or it is for another key.",
                 share_path);
        folder->damaged_count++;
        return;
    }
    share->is_authentic = file->proof.is_whole;
    listing->is_ambiguous = listing->is_ambiguous || ctl_clusters_differ(&cluster, &listing->found);
    if (cluster.kms_app_id != 0) {
        listing->found = cluster;
    }
}

enum ctl_exit ctl_folder_init(struct ctl_folder *folder, const struct ctl_options *o,
                              const struct ctl_key *key, const char *dir) {
    struct listing listing = { .folder = folder, .key = key, .named = ctl_cluster_of_options(o) };
    CTL_TRY(ctl_folder_fill(folder, dir, &listing, list_cb));
    if (listing.is_ambiguous ||
        (folder->count > folder->damaged_count && listing.found.kms_app_id == 0)) {
        ctl_complain("the shares in %s name %s. " CTL_OWN_CLUSTER_ADVICE, dir,
                     listing.is_ambiguous ? "several clusters" : "no app");
        return CTL_USAGE;
    }
    for (size_t i = 0; i < folder->count; i++) {
        folder->at[i].text.app_registry = listing.found.app_registry;
        folder->at[i].text.kms_app_id = listing.found.kms_app_id;
    }
    struct ctl_anchor anchor = { 0 };
    if (listing.found.kms_app_id != 0 && !ctl_anchor_read(o, &listing.found, &anchor)) {
        return CTL_OTHER;
    }
    folder->rule = o->strict.is_given ? o->strict.rule : ctl_anchor_rule(&anchor);
    return CTL_DONE;
}

void ctl_folder_close(struct ctl_folder *folder) {
    free(folder->at);
    free(folder->described);
    *folder = (struct ctl_folder){ 0 };
}

/* ---- Choosing ---- */

RC ctl_share_read_generations(const char *url, const struct share_text *text,
                              struct chain_generations *seen, struct status *why) {
    AUTO(chain_close) struct chain *chain = NULL;
    TRY(ctl_witness_open(&chain, url, text, why));
    return chain_read_latest_generations(chain, seen, why);
}

static enum ctl_entry judge_entry(const struct generation_list *chain,
                                  const struct share_text *text, const struct custody_rule *rule) {
    static const enum ctl_entry of_role[] = { [ROTATION_OFF_LINE] = CTL_ENTRY_OFF_LINE,
                                              [ROTATION_ON_LINE] = CTL_ENTRY_COUNTS,
                                              [ROTATION_DETACHED] = CTL_ENTRY_DETACHED };
    if (text->generation > chain->count ||
        !generation_hash_equal(chain->at[text->generation - 1].hash, text->generation_hash)) {
        return CTL_ENTRY_ABSENT;
    }
    if (rule == NULL) {
        return CTL_ENTRY_COUNTS;
    }
    const struct custody_line line = custody_trace(rule, chain, text->secret_hash);
    return of_role[line.traced.roles[text->generation]];
}

RC ctl_share_find_entry(const char *url, const struct share_text *text,
                        const struct custody_rule *rule, enum ctl_entry *out, struct status *why) {
    struct chain_generations *seen = calloc(1, sizeof(*seen));
    ENSURE(seen != NULL, NOMEM);
    const struct rc rc = ctl_share_read_generations(url, text, seen, why);
    *out = rc.err == E_OK ? judge_entry(&seen->latest, text, rule) : CTL_ENTRY_ABSENT;
    free(seen);
    return rc;
}

struct standing {
    bool has_root; /* KMSRegistry has the share's generation 0. */
    enum ctl_entry entry;
};

static RC look_up(const char *url, const struct share_text *text, const struct custody_rule *rule,
                  struct standing *out, struct status *why) {
    AUTO(chain_close) struct chain *chain = NULL;
    struct chain_cluster cluster;
    TRY(ctl_witness_open(&chain, url, text, why));
    TRY(chain_read_cluster(chain, &cluster, why));
    out->has_root =
        cluster.is_same_app && generation_hash_equal(cluster.secret_hash, text->secret_hash);
    out->entry = out->has_root ? CTL_ENTRY_COUNTS : CTL_ENTRY_ABSENT;
    return out->has_root && text->generation != 0
               ? ctl_share_find_entry(url, text, rule, &out->entry, why)
               : OK;
}

/* Marks a share. Returns false if the servers disagree. */
static bool ask_servers(struct ctl_folder *folder, size_t idx, const char *const urls[],
                        size_t url_count) {
    struct ctl_folder_share *share = &folder->at[idx];
    struct standing standing = { 0 };
    for (size_t i = 0; i < url_count; i++) {
        struct status why = { 0 };
        const struct standing previous = standing;
        const struct rc rc = look_up(urls[i], &share->text, folder->rule, &standing, &why);
        if (rc.err != E_OK) {
            status_complete(&why, rc);
            ctl_complain("%s could not be compared with the chain: %s.", share->path, why.text);
            share->is_unread = true;
            return true;
        }
        if (i > 0 && (standing.has_root != previous.has_root || standing.entry != previous.entry)) {
            ctl_complain("the two servers of --chain-rpc disagree about the secret of %s. Nothing "
                         "was given.",
                         share->path);
            return false;
        }
    }
    if (standing.entry == CTL_ENTRY_DETACHED) {
        ctl_warn("keep %s, which is of a detached generation. In a recovery, submit it by name "
                 "once the master secret is back.",
                 share->path);
    } else if (standing.entry == CTL_ENTRY_OFF_LINE) {
        ctl_warn("warning: %s is not used, because the build's rule excludes its generation. If "
                 "that rotation was real, the rule is wrong: tell the other custodians.",
                 share->path);
    }
    share->is_abandoned = standing.has_root && standing.entry != CTL_ENTRY_COUNTS;
    folder->described[idx].is_on_chain = standing.entry == CTL_ENTRY_COUNTS;
    return true;
}

static bool is_superseded(const struct ctl_folder *folder, size_t idx) {
    const struct custody_share *ancestor = &folder->described[idx];
    for (size_t i = 0; i < folder->count; i++) {
        const struct custody_share *share = &folder->described[i];
        if (share->is_on_chain && share->generation > ancestor->generation &&
            custody_descends(share, ancestor)) {
            return true;
        }
    }
    return false;
}

static bool is_copy(const struct ctl_folder *folder, size_t idx) {
    const struct share_text *text = &folder->at[idx].text;
    for (size_t i = 0; i < folder->count; i++) {
        const struct ctl_folder_share *other = &folder->at[i];
        if (other->is_chosen && other->text.number == text->number &&
            share_text_same_list(&other->text, text)) {
            return true;
        }
    }
    return false;
}

/* Looks up the authentic texts, or the others, and adds to the choice. Returns false if the servers disagree. */
static bool choose_among(struct ctl_folder *folder, bool is_authentic, const char *const urls[],
                         size_t url_count) {
    for (size_t i = 0; i < folder->count; i++) {
        const struct ctl_folder_share *share = &folder->at[i];
        if (!share->is_damaged && share->is_authentic == is_authentic &&
            !is_superseded(folder, i) && !is_copy(folder, i) &&
            !ask_servers(folder, i, urls, url_count)) {
            return false;
        }
    }
    const struct custody_folder all = { folder->described, folder->count };
    const struct custody_choice choice = custody_choose(&all);
    folder->fork = choice.fork == NULL ? NULL : &folder->at[choice.fork - all.at];
    for (size_t i = 0; choice.newest != NULL && i < folder->count; i++) {
        if (all.at[i].is_on_chain && all.at[i].generation == choice.newest->generation &&
            !is_copy(folder, i)) {
            folder->at[i].is_chosen = true;
            folder->newest = &folder->at[i];
        }
    }
    return true;
}

/* Neither a failed read nor a brief change of KMSRegistry's hash may hide a fork. */
static bool may_hide_fork(const struct ctl_folder *folder, size_t idx) {
    ASSERT(folder->at != NULL);
    const struct ctl_folder_share *share = &folder->at[idx];
    const struct ctl_folder_share *newest = folder->newest;
    return newest != NULL && folder->fork == NULL && !share->is_damaged && !share->is_abandoned &&
           generation_hash_equal(share->text.secret_hash, newest->text.secret_hash) &&
           !custody_is_same_line(&folder->described[idx], &folder->described[newest - folder->at]);
}

enum ctl_exit ctl_folder_choose(struct ctl_folder *folder, const char *const urls[],
                                size_t url_count) {
    if (!choose_among(folder, true, urls, url_count) ||
        !choose_among(folder, false, urls, url_count)) {
        ctl_folder_close(folder);
        return CTL_PERMISSION;
    }
    enum ctl_exit code = CTL_DONE;
    for (size_t i = 0; i < folder->count; i++) {
        if (may_hide_fork(folder, i)) {
            ctl_complain("%s is on another branch than %s, and is not known to be abandoned. Try "
                         "again, or give a share by naming its file.",
                         folder->at[i].path, folder->newest->path);
            ctl_folder_close(folder);
            return CTL_UNAVAILABLE;
        }
        code = folder->at[i].is_unread && !is_superseded(folder, i) ? CTL_UNAVAILABLE : code;
    }
    return code;
}
