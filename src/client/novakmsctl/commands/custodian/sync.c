/* SPDX-License-Identifier: Apache-2.0 */
/* Does a custodian's routine work with the code of anchor remove, recovery fetch and recovery check, and tells the
 * cluster the result. It adds nothing to the anchor, sends no share, and deletes no file. */
#include "novakmsctl/commands/custodian/sync.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "custody/custody.h"
#include "novakmsctl/commands/custodian/settings.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/recovery/vouch.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"
#include "registry/chain_inventory.h"

#define PAUSE_S_MAX 30u
#define WAIT_MS_MAX (30ull * 86400 * 1000)
/* A failure is retried this often while nothing changes, because each try may ask for a passphrase. */
#define RETRY_COUNT_MAX 5u
#define RECHECK_LOOKS_MAX 720u /* Six hours. */
#define LINE_BYTES 512
#define SAY(s, ...) (void)snprintf((s)->line, sizeof((s)->line), __VA_ARGS__)

/* What a waiting run watches. It needs no key. */
struct progress {
    uint64_t version_id;    /* The newest of the accepted nodes that serve; 0 if none does. */
    uint64_t unaccepted_id; /* The newest version with an instance, if the anchor lacks its code. */
    uint64_t live_count;    /* The anchor's entries that a version has which is not revoked. */
    uint64_t approved_count;
    uint64_t generation;
    uint64_t pending;
    uint64_t has_spare_share;
    uint64_t needs_shares;
};

/* One run. Too large for the stack. */
struct sync {
    struct ctl_options options;
    struct ctl_settings settings;
    struct ctl_nodes *nodes;
    struct chain_inventory inventory;
    struct progress progress;
    struct ctl_receipt receipt;
    struct ctl_vouched approved;
    json_t *dropped;
    bool lapses;      /* The share's code has an entry that lapses, and nobody vouches for it. */
    bool awaits_code; /* A live version has such an entry, which only an old node can confirm. */
    bool lacks_rule;  /* The share's code is strict, but its entry is not. */
    bool keeps_revoked;
    bool has_warned;  /* Of the revoked code. */
    bool keeps_older; /* At the last successful fetch, older shares were not obsolete yet. */
    bool is_copy_outdated;
    bool has_synced; /* In this run, so the settings name its folder. */
    bool is_ready;
    bool needs_decision;
    char line[LINE_BYTES]; /* The decision. */
};

static void sync_close(struct sync **s) {
    if (*s != NULL) {
        ctl_settings_close(&(*s)->settings);
        json_decref((*s)->receipt.obsolete);
        json_decref((*s)->dropped);
        free(*s);
    }
}

/* ---- The chain and the anchor ---- */

static RC read_inventory(struct sync *s, struct status *why) {
    const struct ctl_options *o = &s->options;
    const struct registry_chain_cfg cfg = { .rpc_url = o->where.rpc_url,
                                            .chain_id = o->trust->cluster.chain_id,
                                            .nova_app_registry = o->trust->cluster.app_registry,
                                            .members_only = true,
                                            .kms_app_id = o->trust->cluster.kms_app_id,
                                            .timeout_ms = o->where.timeout_ms };
    AUTO(chain_close) struct chain *chain = NULL;
    TRY(ctl_chain_open(&chain, &cfg, why));
    return chain_read_inventory(chain, &s->inventory, why);
}

/* Several versions can have the same code. */
struct standing {
    bool is_live;     /* One of them is not revoked. */
    bool was_revoked; /* One of them is. */
};

static struct standing standing_of(const struct chain_inventory *inventory, const uint8_t *code) {
    struct standing standing = { 0 };
    for (uint64_t id = 1; id <= inventory->app.latest_version_id; id++) {
        const struct abi_version *version = &inventory->versions[id - 1];
        if (span_equal((struct span){ version->code_measurement.bytes, ABI_WORD_BYTES },
                       (struct span){ code, ATTESTATION_MEASUREMENT_BYTES })) {
            standing.is_live = standing.is_live || version->status != AUTH_VERSION_REVOKED;
            standing.was_revoked = standing.was_revoked || version->status == AUTH_VERSION_REVOKED;
        }
    }
    return standing;
}

/* `kind` is an adjective for the removed code. */
static enum ctl_exit drop(struct sync *s, const struct ctl_anchor_change *change,
                          const char *kind) {
    struct ctl_trust *trust = s->options.trust;
    if (change->measurements.count > 0 &&
        !ctl_anchor_change(&s->options, &trust->cluster, change, &trust->anchor)) {
        return CTL_OTHER;
    }
    trust->accepted = trust->anchor.accepted;
    for (size_t i = 0; i < change->measurements.count; i++) {
        char hex[3 + 2 * ATTESTATION_MEASUREMENT_BYTES];
        (void)ctl_hex_text(
            (struct span){ change->measurements.at[i], ATTESTATION_MEASUREMENT_BYTES }, hex);
        if (!s->options.json) {
            printf("The %s code %s is removed from your anchor.\n", kind, hex);
        }
        if (json_array_append_new(s->dropped, json_string(hex)) != 0) {
            return ctl_json_print(NULL);
        }
    }
    if (change->measurements.count > 0) {
        ctl_warn("if removed code must serve again, and you still trust it and its list of "
                 "custodians, restore it with `novakmsctl anchor add`.");
    }
    return CTL_DONE;
}

static enum ctl_exit drop_revoked(struct sync *s) {
    struct ctl_trust *trust = s->options.trust;
    struct ctl_anchor_change change = { .kind = CTL_ANCHOR_REMOVE };
    bool has_successor = false;
    s->progress.live_count = 0;
    s->awaits_code = false;
    for (size_t i = 0; i < trust->accepted.count; i++) {
        const struct standing standing = standing_of(&s->inventory, trust->accepted.at[i]);
        const bool is_retired = standing.was_revoked && !standing.is_live;
        s->progress.live_count += standing.is_live ? 1 : 0;
        const bool lapses = ctl_trust_lapses(trust, trust->accepted.at[i]);
        s->awaits_code = s->awaits_code || (standing.is_live && lapses);
        has_successor = has_successor || (!is_retired && !lapses);
        if (is_retired) {
            memcpy(change.measurements.at[change.measurements.count++], trust->accepted.at[i],
                   ATTESTATION_MEASUREMENT_BYTES);
        }
    }
    /* The registry's owner must not be able to empty the anchor. */
    s->keeps_revoked = !has_successor && change.measurements.count > 0;
    if (s->keeps_revoked) {
        return CTL_DONE;
    }
    return drop(s, &change, "revoked");
}

/* Earlier code would issue shares of the new generation to its own list of custodians. A rotation requires it to be
 * revoked, but the registry's owner can enroll it again, so the anchor's own order decides too. */
static enum ctl_exit drop_superseded(struct sync *s, const uint8_t *issuer) {
    const struct ctl_anchor *anchor = &s->options.trust->anchor;
    const size_t issuer_idx = ctl_anchor_find(anchor, issuer);
    struct ctl_anchor_change change = { .kind = CTL_ANCHOR_REMOVE };
    if (issuer_idx == anchor->accepted.count || anchor->until_unix_s[issuer_idx] != 0) {
        return CTL_DONE; /* Only a lasting entry replaces others. */
    }
    for (size_t i = 0; i < anchor->accepted.count; i++) {
        const uint8_t *code = anchor->accepted.at[i];
        if (i < issuer_idx || (i > issuer_idx && standing_of(&s->inventory, code).was_revoked)) {
            memcpy(change.measurements.at[change.measurements.count++], code,
                   ATTESTATION_MEASUREMENT_BYTES);
        }
    }
    return drop(s, &change, "superseded");
}

/* ---- The cluster ---- */

static void note_node(struct sync *s, const struct ctl_node *node) {
    struct progress *p = &s->progress;
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(node);
    const Novakms__V1__RecoveryGenerations *generations = ctl_recovery_generations(node);
    const uint64_t version_id = ctl_node_version(s->nodes, node);
    uint32_t count = 0;
    if (state == NULL || ctl_node_status(node) == NULL) {
        return;
    }
    p->needs_shares = p->needs_shares != 0 || state->is_waiting || generations->missing != 0;
    if (!ctl_node_status(node)->serving || version_id < p->version_id) {
        return;
    }
    for (size_t i = 0; i < state->n_custodians; i++) {
        count += state->custodians[i]->has_fetched ? 1 : 0;
    }
    p->version_id = version_id;
    p->generation = generations->newest > p->generation ? generations->newest : p->generation;
    p->pending = generations->pending > p->pending ? generations->pending : p->pending;
    p->has_spare_share = count >= custody_safe_count(state->needed, (uint32_t)state->n_custodians);
}

static void note_unaccepted(struct sync *s) {
    uint64_t newest_id = 0;
    for (size_t i = 0; i < s->inventory.active.count; i++) {
        const uint64_t id = s->inventory.active.at[i].version_id;
        newest_id = s->inventory.is_member[i] && id > newest_id ? id : newest_id;
    }
    if (newest_id != 0 &&
        !client_measurements_have(&s->options.trust->accepted,
                                  s->inventory.versions[newest_id - 1].code_measurement.bytes)) {
        s->progress.unaccepted_id = newest_id;
    }
}

/* Updates the anchor, and fills s->progress. */
static enum ctl_exit look(struct sync *s) {
    const struct ctl_options *o = &s->options;
    struct status why = { 0 };
    s->progress = (struct progress){ 0 };
    CTL_TRY(ctl_trust_decide(o));
    if (o->trust->source != CTL_TRUST_ANCHOR) {
        ctl_complain("custodian sync trusts only your anchor: set it with `novakmsctl anchor add`, "
                     "and leave out --measurement and its variable.");
        return CTL_USAGE;
    }
    const struct rc rc = read_inventory(s, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("the registry cannot be read: %s", why.text);
        return CTL_UNAVAILABLE;
    }
    enum ctl_exit code = drop_revoked(s);
    note_unaccepted(s);
    ctl_nodes_close(s->nodes);
    if (code == CTL_DONE) {
        code = ctl_nodes_open(s->nodes, o);
    }
    if (code == CTL_DONE) {
        ctl_nodes_ask(o, s->nodes);
    }
    for (size_t i = 0; i < s->nodes->count; i++) {
        note_node(s, &s->nodes->at[i]);
    }
    ctl_vouch_collect(o, s->nodes, &s->approved);
    s->progress.approved_count = s->approved.code.count;
    return code;
}

/* ---- The work ---- */

/* Reports at once, and before the settings record the share, so that an interruption loses no notice. */
static void note_share(struct sync *s, const struct ctl_saved_share *share) {
    const enum ctl_share_news news = ctl_settings_compare(&s->settings, share);
    if (news == CTL_SHARE_LOST) {
        ctl_warn("warning: %s lacked a share that an earlier sync had saved, so it was fetched "
                 "again. Compare the folder with your second copy: older shares cannot be fetched.",
                 s->options.out);
    } else if (news == CTL_SHARE_NEW) {
        ctl_warn("%s has a new share, which your second copy lacks.", s->options.out);
        s->is_copy_outdated = true;
    }
}

static enum ctl_exit fetch_and_confirm(struct sync *s) {
    const struct ctl_options *o = &s->options;
    json_decref(s->receipt.obsolete);
    s->receipt = (struct ctl_receipt){ 0 };
    const enum ctl_exit fetched = ctl_recovery_fetch_quietly(o, s->nodes, &s->receipt);
    /* A fetch that failed may still have saved a share. */
    note_share(s, &s->receipt.current);
    note_share(s, &s->receipt.pending);
    const struct ctl_node *issuer = s->receipt.node;
    if (fetched == CTL_DONE) {
        if (s->receipt.keep.code != STATUS_OK && ctl_trust_lapses(o->trust, issuer->measurement)) {
            /* The fetch's reason is that the entry lapses, which the next line ends. */
            status_set(&s->receipt.keep, STATUS_UNAVAILABLE, "until a later sync lists them");
        }
        CTL_TRY(ctl_vouch_confirm(o, issuer, &s->approved));
    }
    if (ctl_settings_has_rotated(&s->settings, &s->receipt)) {
        CTL_TRY(drop_superseded(s, issuer->measurement));
    }
    CTL_TRY(fetched);
    s->options.origin = NULL; /* It is proved, and its code may leave the anchor during a wait. */
    return drop_revoked(s);
}

static enum ctl_exit fetch_and_check(struct sync *s) {
    const struct ctl_options *o = &s->options;
    s->lapses = false;
    s->is_ready = false;
    CTL_TRY(fetch_and_confirm(s));
    s->lacks_rule = ctl_recovery_generations(s->receipt.node)->is_strict &&
                    ctl_trust_rule(o, s->receipt.node->measurement) == NULL;
    s->lapses = ctl_trust_lapses(o->trust, s->receipt.node->measurement);
    if (s->lapses) {
        return CTL_OTHER;
    }
    CTL_TRY(ctl_recovery_check_quietly(o, s->nodes, o->out, &s->receipt.has_forked));
    if (!ctl_settings_check_descent(&s->settings, o->out)) {
        s->receipt.has_forked = true;
    }
    if (!ctl_settings_save(&s->settings, o, &s->receipt)) {
        return CTL_OTHER;
    }
    CTL_TRY(ctl_recovery_report_ready(s->nodes, &s->receipt));
    s->is_ready = true;
    s->has_synced = true;
    s->keeps_older = s->receipt.keep.code != STATUS_OK;
    return CTL_DONE;
}

static void warn_of_revoked(struct sync *s) {
    if (s->keeps_revoked && !s->has_warned) {
        ctl_warn("warning: your anchor keeps revoked code, because it has no other lasting entry. "
                 "If that code is unsafe, remove it with `novakmsctl anchor remove`.");
    }
    s->has_warned = s->keeps_revoked;
}

/* Words the most urgent decision. The registry's measurement is never shown, because it is no evidence. */
static void conclude(struct sync *s) {
    const struct progress *p = &s->progress;
    const size_t obsolete_count = s->is_ready ? json_array_size(s->receipt.obsolete) : 0;
    s->needs_decision = true;
    if (s->receipt.has_forked) {
        SAY(s, "Decide: the cluster has forked. Find out which branch is real, as in "
               "docs/operators/runbooks/generations.md.");
    } else if (p->needs_shares != 0 && p->version_id == 0) {
        SAY(s, "Decide: the nodes ask for shares. If the operator confirms the loss, submit yours "
               "with `novakmsctl recovery give`.");
    } else if (p->unaccepted_id != 0) {
        SAY(s,
            "Decide: version %" PRIu64 " has instances, and you have not accepted its code. If you "
            "have verified it, run `novakmsctl %s.%s",
            p->unaccepted_id,
            ctl_recovery_has_approval(s->nodes) ? "approve 0xMEASUREMENT --identity KEY --text "
                                                  "SHARE_TEXT`, with your newest share's text"
                                                : "anchor add 0xMEASUREMENT`",
            s->options.trust->anchor.has_seen_strict ? " Add its --strict-rule RULE." : "");
    } else if (s->lapses) {
        SAY(s, "Decide: " CTL_UNVOUCHED_TEXT);
    } else if (s->lacks_rule) {
        SAY(s, "Decide: " CTL_NO_RULE_TEXT);
    } else if (obsolete_count > 0) {
        SAY(s,
            "Decide: destroy the obsolete shares above, with all their copies, " CTL_COPY_FIRST_TEXT
            ".");
    } else {
        s->needs_decision = false;
    }
}

/* Returns what is in progress, or NULL. */
static const char *awaited(const struct sync *s) {
    const struct progress *p = &s->progress;
    if (s->receipt.has_forked || p->unaccepted_id != 0 ||
        (p->needs_shares != 0 && p->version_id == 0)) {
        return NULL;
    }
    if (p->pending != 0) {
        return "the end of the rotation";
    }
    if (p->version_id == 0) {
        return p->live_count > 0 ? "a node of the code that you accept" : NULL;
    }
    if (p->live_count > 1) {
        return s->awaits_code
                   ? "the admission of the code that you have approved"
                   : "the end of the upgrade, which is the revocation of the other version";
    }
    if (!s->keeps_older) {
        return NULL;
    }
    return p->has_spare_share ? "the confirmation of your newest share"
                              : "the other custodians' syncs";
}

static void print_reason_to_keep(const struct sync *s) {
    if (s->is_ready && s->keeps_older) {
        printf("Keep your older shares ");
        ctl_print_text(stdout, s->receipt.keep.text);
        printf(".\n");
    }
}

static void print_tasks(const struct sync *s) {
    if (s->is_copy_outdated) {
        printf("Update your second copy of this folder.\n");
    }
    if (awaited(s) != NULL && !s->lapses) {
        printf("Run this command again after %s%s.\n", awaited(s),
               s->awaits_code ? ", and before the last old node stops" : "");
    }
    if (s->needs_decision) {
        printf("%s\n", s->line);
    } else if (!s->is_copy_outdated && awaited(s) == NULL) {
        printf("Nothing to do.\n");
    }
}

static enum ctl_exit tell(const struct sync *s, enum ctl_exit code) {
    const json_t *obsolete =
        s->is_ready && !s->receipt.has_forked && !s->lacks_rule ? s->receipt.obsolete : NULL;
    if (!s->is_ready && !s->needs_decision) {
        return code;
    }
    if (s->options.json) {
        code = ctl_json_print(json_pack(
            "{s:b,s:s?,s:s?,s:O,s:o,s:b}", "is_ready", s->is_ready, "decision",
            s->needs_decision ? s->line : NULL, "in_progress", awaited(s), "dropped", s->dropped,
            "obsolete", obsolete == NULL ? json_array() : json_deep_copy(obsolete),
            "is_copy_outdated", s->is_copy_outdated));
        return code == CTL_DONE && s->needs_decision ? CTL_OTHER : code;
    }
    if (s->is_ready) {
        printf("Your share is saved and checked, for version %" PRIu64 ".\n",
               s->receipt.version_id);
    }
    print_reason_to_keep(s);
    for (size_t i = 0; i < json_array_size(obsolete); i++) {
        printf("%s    ", i == 0 ? "These shares are obsolete:\n" : "");
        ctl_print_text(stdout, json_string_value(json_array_get(obsolete, i)));
        printf("\n");
    }
    print_tasks(s);
    return s->needs_decision ? CTL_OTHER : CTL_DONE;
}

/* The looks since the cluster has changed. */
struct streak {
    unsigned idle_count;
    unsigned due_count; /* The idle_count at which the work is repeated. */
    unsigned retry_count;
};

/* Counts a look that has found no change. Returns true if the work is due nevertheless. */
static bool count_idle(const struct sync *s, struct streak *streak) {
    const bool has_failed = s->progress.version_id != 0 && !s->is_ready;
    streak->idle_count++;
    streak->retry_count = has_failed ? streak->retry_count + 1 : 0;
    /* The chain confirms a generation without a change here, so try after 1, 2, 4... looks. */
    const unsigned count = streak->idle_count;
    const bool is_due = s->keeps_older && count >= streak->due_count;
    if (is_due) {
        streak->due_count = count + (count < RECHECK_LOOKS_MAX ? count : RECHECK_LOOKS_MAX);
    }
    return has_failed || is_due;
}

/* Works again whenever the cluster has changed, until nothing is in progress. */
static enum ctl_exit wait_for_end(struct sync *s, enum ctl_exit code) {
    const uint64_t deadline_at_ms = clock_mono_ms() + WAIT_MS_MAX;
    struct progress done = s->progress;
    struct streak streak = { 0 };
    const char *shown = NULL;
    if (s->is_ready && awaited(s) == NULL && s->progress.unaccepted_id == 0) {
        ctl_warn(
            "no upgrade or rotation is in progress, and --wait does not wait for one to start.");
    }
    while (awaited(s) != NULL && clock_mono_ms() < deadline_at_ms) {
        warn_of_revoked(s); /* The wait may be interrupted. */
        if (shown != awaited(s) && !s->options.json) {
            shown = awaited(s);
            print_reason_to_keep(s);
            printf("Waiting for %s. %s.\n", shown,
                   s->awaits_code
                       ? "If you interrupt this command, repeat it before the last old node stops"
                       : "You can interrupt this command, and repeat it later");
            (void)fflush(stdout);
        }
        (void)sleep(streak.idle_count < PAUSE_S_MAX ? streak.idle_count + 1 : PAUSE_S_MAX);
        const enum ctl_exit looked = look(s);
        if (looked == CTL_UNAVAILABLE) {
            s->progress = done;
            streak.idle_count++;
            continue;
        }
        if (looked != CTL_DONE) {
            s->is_ready = false;
            return looked;
        }
        if (!span_equal((struct span){ (const uint8_t *)&done, sizeof(done) },
                        (struct span){ (const uint8_t *)&s->progress, sizeof(done) })) {
            streak = (struct streak){ 0 };
        } else if (!count_idle(s, &streak)) {
            continue;
        } else if (streak.retry_count > RETRY_COUNT_MAX) {
            break;
        }
        if (s->has_synced && !ctl_settings_check_folder(&s->settings, NULL)) {
            s->is_ready = false;
            return CTL_OTHER;
        }
        done = s->progress;
        code = fetch_and_check(s);
    }
    return code;
}

static enum ctl_exit prepare(struct sync *s) {
    CTL_TRY(ctl_settings_apply(&s->settings, &s->options));
    return look(s);
}

enum ctl_exit ctl_custodian_sync(const struct ctl_options *given, struct ctl_nodes *nodes) {
    AUTO(sync_close) struct sync *s = calloc(1, sizeof(*s));
    if (s != NULL) {
        s->dropped = json_array();
    }
    if (s == NULL || s->dropped == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    s->options = *given;
    s->nodes = nodes;
    enum ctl_exit code = prepare(s);
    const bool has_looked = code == CTL_DONE;
    if (has_looked) {
        code = fetch_and_check(s);
        code = given->custodian.waits && code != CTL_USAGE ? wait_for_end(s, code) : code;
    }
    warn_of_revoked(s);
    if (has_looked) {
        conclude(s);
        code = tell(s, code);
    }
    if (!ctl_nodes_are_late(nodes)) {
        ctl_nodes_close(nodes); /* Their clients borrow from the settings. */
    }
    return code;
}
