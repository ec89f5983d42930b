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

struct listing {
    struct ctl_folder *folder;
    const struct ctl_key *key;
    struct ctl_cluster named; /* By the options. */
    struct ctl_cluster found;
    bool is_ambiguous;
    bool is_full;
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
    listing->is_full = folder->count == SHARE_COUNT_MAX;
    if (listing->is_full) {
        return;
    }
    struct ctl_folder_share *share = &folder->at[folder->count++];
    share->text = text;
    text_copy(share_path, share->path, PATH_MAX);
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
    *folder = (struct ctl_folder){ .at = calloc(SHARE_COUNT_MAX, sizeof(*folder->at)) };
    if (folder->at == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    if (!ctl_share_folder_walk(dir, &listing, list_cb)) {
        return CTL_OTHER;
    }
    if (listing.is_full) {
        ctl_complain("%s has more than %u shares: move the oldest away.", dir, SHARE_COUNT_MAX);
        return CTL_OTHER;
    }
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
    return CTL_DONE;
}

void ctl_folder_close(struct ctl_folder *folder) {
    free(folder->at);
    *folder = (struct ctl_folder){ 0 };
}

/* ---- Choosing ---- */

RC ctl_share_read_generations(const char *url, const struct share_text *text,
                              struct chain_generations *seen, struct status *why) {
    AUTO(chain_close) struct chain *chain = NULL;
    TRY(ctl_witness_open(&chain, url, text, why));
    return chain_read_generations(chain, seen, why);
}

static RC look_up(const char *url, const struct share_text *text, bool *is_on_chain,
                  struct status *why) {
    AUTO(chain_close) struct chain *chain = NULL;
    struct chain_cluster cluster;
    TRY(ctl_witness_open(&chain, url, text, why));
    TRY(chain_read_cluster(chain, &cluster, why));
    *is_on_chain =
        cluster.is_same_app && generation_hash_equal(cluster.secret_hash, text->secret_hash);
    if (!*is_on_chain || text->generation == 0) {
        return OK;
    }
    struct chain_generations *seen = calloc(1, sizeof(*seen));
    ENSURE(seen != NULL, NOMEM);
    const struct rc rc = chain_read_generations(chain, seen, why);
    *is_on_chain =
        rc.err == E_OK && text->generation <= seen->latest.count &&
        generation_hash_equal(seen->latest.at[text->generation - 1].hash, text->generation_hash);
    free(seen);
    return rc;
}

static enum ctl_exit ask_servers(struct ctl_folder_share *share, const char *const urls[],
                                 size_t url_count) {
    for (size_t i = 0; i < url_count; i++) {
        struct status why = { 0 };
        bool is_on_chain = false;
        const struct rc rc = look_up(urls[i], &share->text, &is_on_chain, &why);
        if (rc.err != E_OK) {
            status_complete(&why, rc);
            ctl_complain("%s could not be compared with the chain: %s.", share->path, why.text);
            share->is_on_chain = false;
            return CTL_UNAVAILABLE;
        }
        if (i > 0 && is_on_chain != share->is_on_chain) {
            ctl_complain("the two servers of --chain-rpc disagree about the secret of %s. Nothing "
                         "was given.",
                         share->path);
            return CTL_PERMISSION;
        }
        share->is_on_chain = is_on_chain;
    }
    return CTL_DONE;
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

/* Chooses among the authentic texts, or among the others. Raises *newest to the generation of its choice. */
static enum ctl_exit choose_among(struct ctl_folder *folder, bool is_authentic,
                                  const char *const urls[], size_t url_count, uint32_t *newest) {
    int64_t unread = -1; /* The newest generation that could not be looked up. */
    for (size_t i = 0; i < folder->count; i++) {
        struct ctl_folder_share *share = &folder->at[i];
        const uint32_t generation = share->text.generation;
        if (share->is_damaged || share->is_authentic != is_authentic || generation < *newest ||
            is_copy(folder, i)) {
            continue;
        }
        const enum ctl_exit code = ask_servers(share, urls, url_count);
        if (code == CTL_PERMISSION) {
            return code;
        }
        unread = code != CTL_DONE && generation > unread ? generation : unread;
        *newest = share->is_on_chain ? generation : *newest;
    }
    for (size_t i = 0; i < folder->count; i++) {
        struct ctl_folder_share *share = &folder->at[i];
        if (share->is_on_chain && share->text.generation == *newest && !is_copy(folder, i)) {
            share->is_chosen = true;
            folder->newest = share;
        }
    }
    return unread >= *newest ? CTL_UNAVAILABLE : CTL_DONE;
}

enum ctl_exit ctl_folder_choose(struct ctl_folder *folder, const char *const urls[],
                                size_t url_count) {
    uint32_t newest = 0;
    const enum ctl_exit first = choose_among(folder, true, urls, url_count, &newest);
    const enum ctl_exit second =
        first == CTL_PERMISSION ? first : choose_among(folder, false, urls, url_count, &newest);
    if (second == CTL_PERMISSION) {
        ctl_folder_close(folder);
    }
    return second == CTL_DONE ? first : second;
}
