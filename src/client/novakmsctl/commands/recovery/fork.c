/* SPDX-License-Identifier: Apache-2.0 */
/* Compares an offered share with those in the folder (fork.h). */
#include "novakmsctl/commands/recovery/fork.h"

#include <inttypes.h>
#include <stdlib.h>

#include "novakmsctl/commands/recovery/folder.h"
#include "novakmsctl/common/output.h"
#include "registry/chain_generations.h"

struct comparison {
    const struct ctl_fork_offer *offer;
    struct custody_share offered;
    struct ctl_folder folder; /* Only the later generations of the offer's master secret. */
    bool has_other_line;
};

static void list_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct comparison *c = ctx;
    const struct custody_share share = ctl_share_describe(&file->fields, &file->lineage);
    if (share.generation != 0 &&
        generation_hash_equal(file->fields.secret_hash, c->offer->text->secret_hash)) {
        (void)ctl_folder_add(&c->folder, file, share_path);
        c->has_other_line = c->has_other_line || !custody_is_same_line(&share, &c->offered);
    }
}

/* Without the chain, a share counts as abandoned only if the node uses another generation with its number. */
static bool is_displaced(const struct ctl_fork_offer *offer, const struct custody_share *share) {
    for (size_t i = 0; i + (offer->is_pending ? 1 : 0) < offer->lineage->count; i++) {
        if (offer->lineage->at[i].number == share->generation) {
            return !generation_hash_equal(offer->lineage->at[i].hash, share->hash);
        }
    }
    return false;
}

/* KMSRegistry is not read, because its owner could hide the folder's branch by changing the hash. */
static RC look_up(struct comparison *c, const char *url, struct status *why) {
    enum ctl_entry entry = CTL_ENTRY_ABSENT;
    for (size_t i = 0; i < c->folder.count; i++) {
        struct custody_share *share = &c->folder.described[i];
        if (url == NULL) {
            share->is_on_chain = !is_displaced(c->offer, share);
        } else {
            TRY(ctl_share_find_entry(url, &c->folder.at[i].text, c->offer->rule, &entry, why));
            /* A share that the rule excludes still counts, so that a wrong rule cannot replace the real line. */
            share->is_on_chain = entry != CTL_ENTRY_ABSENT && entry != CTL_ENTRY_DETACHED;
        }
    }
    c->offered.is_on_chain = !c->offer->is_pending;
    if (url != NULL && c->offer->is_pending) {
        TRY(ctl_share_find_entry(url, c->offer->text, NULL, &entry, why));
        c->offered.is_on_chain = entry != CTL_ENTRY_ABSENT;
    }
    return OK;
}

static enum ctl_exit check_line(const struct comparison *c, const char *url) {
    struct status why = { 0 };
    struct chain_generations *seen = calloc(1, sizeof(*seen));
    const struct rc rc =
        seen == NULL ? ERR(NOMEM) : ctl_share_read_generations(url, c->offer->text, seen, &why);
    enum ctl_exit code = CTL_UNAVAILABLE;
    if (rc.err == E_OK) {
        const struct custody_line line =
            custody_trace(c->offer->rule, &seen->latest, c->offer->text->secret_hash);
        code = custody_line_may_save(&line, &c->offered) ? CTL_DONE : CTL_OTHER;
        status_set(&why, STATUS_FAILED_PRECONDITION,
                   "by your RPC server and the build's rule, it is off the line. Compare "
                   "`novakmsctl anchor` with your verification, and tell the operator");
    } else {
        status_complete(&why, rc);
    }
    free(seen);
    if (code != CTL_DONE) {
        ctl_complain("the share of generation %" PRIu32 " from %s was not saved: %s.",
                     c->offered.generation, c->offer->server, why.text);
    }
    return code;
}

static enum ctl_exit judge(struct comparison *c, const char *url) {
    struct status why = { 0 };
    const struct rc rc = look_up(c, url, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain(
            "the share was not saved, because your other shares could not be compared with "
            "the chain: %s.",
            why.text);
        return CTL_UNAVAILABLE;
    }
    const struct custody_folder folder = { c->folder.described, c->folder.count };
    const struct custody_share *conflict = custody_find_conflict(&folder, &c->offered);
    if (conflict == NULL) {
        return CTL_DONE;
    }
    if (c->offer->rule != NULL && url != NULL) {
        ctl_complain("the share of generation %" PRIu32
                     " was not saved, because the build's rule excludes %s. If that is the share "
                     "of a wrong entry, move it and its text out of the folder. If its rotation "
                     "was real, the rule is wrong: tell the other custodians.",
                     c->offered.generation, c->folder.at[conflict - folder.at].path);
        return CTL_OTHER;
    }
    ctl_complain("the cluster %s forked: %s offers generation %" PRIu32 ", which is on another "
                 "branch than %s. That share was not saved. %s",
                 url == NULL ? "may have" : "has", c->offer->server, c->offered.generation,
                 c->folder.at[conflict - folder.at].path,
                 url == NULL ? "Only the chain shows whether a rotation was abandoned: name the "
                               "cluster with --rpc-url, --registry and --kms-app-id."
                             : CTL_FORK_ADVICE);
    return url == NULL ? CTL_USAGE : CTL_PERMISSION;
}

static void comparison_close(struct comparison *c) {
    ctl_folder_close(&c->folder);
}

enum ctl_exit ctl_fork_check(const struct ctl_options *o, const char *dir,
                             const struct ctl_fork_offer *offer) {
    AUTO(comparison_close)
    struct comparison c = { .offer = offer,
                            .offered = ctl_share_describe(offer->text, offer->lineage) };
    if (c.offered.generation == 0) {
        return CTL_DONE; /* Generation 0 is on every branch. */
    }
    if (offer->rule != NULL && o->where.rpc_url == NULL) {
        ctl_warn(
            "warning: without --rpc-url, nothing checks that this share is on the build's line.");
    } else if (offer->rule != NULL) {
        CTL_TRY(check_line(&c, o->where.rpc_url));
    }
    CTL_TRY(ctl_folder_fill(&c.folder, dir, &c, list_cb));
    return c.has_other_line ? judge(&c, o->where.rpc_url) : CTL_DONE;
}
