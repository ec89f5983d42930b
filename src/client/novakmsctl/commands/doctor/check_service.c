/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out why a cluster does not serve, and what to do next. The order of the checks is the order of a recovery
 * (checks.h). Silence never proves that an instance has exited: only the operator can say so, with --gone. */
#include <inttypes.h>

#include "novakmsctl/commands/doctor/checks.h"
#include "novakmsctl/commands/doctor/guard.h"

/* ---- Advice that several problems share ---- */

/* Returns true if the operator has yet to account for a silent instance. */
static bool ask_about_silent(struct ctl_item *item, const struct ctl_survey *s) {
    const struct ctl_set silent = ctl_select(s, 0, IS_RUNNING | IS_GONE);
    if (silent.count > 0) {
        ctl_item_advise(item,
                        "Check %s whether the instances that do not respond still "
                        "run. If one does, fix the network and do not restart it: it may hold the "
                        "only copy of some data. Name with --gone only those that have exited.",
                        ctl_phrase(s, PHRASE_WHERE_TO_CHECK));
        ctl_advise_restarts(item, s, &silent);
        ctl_item_again(item, s, "gone", &silent);
    }
    return silent.count > 0;
}

/* Returns false if the operator has declared no listed instance gone. */
static bool stop_gone(struct ctl_item *item, const struct ctl_survey *s) {
    const struct ctl_set gone = ctl_select(s, IS_GONE, 0);
    if (gone.count == 0 || ctl_offer_stops(item, s, &gone) != NULL) {
        return false;
    }
    ctl_item_advise(item, "Stop the instances that have exited on chain. That cannot be undone.");
    ctl_advise_restarts(item, s, &gone);
    return true;
}

static bool is_halt_reported(const struct ctl_survey *s) {
    return ctl_failing(s, TOPIC_CHAIN_HALTED).count > 0 && !s->ignores[TOPIC_CHAIN_STALE];
}

static void advise_deploy(struct ctl_item *item, const struct ctl_survey *s, uint64_t version_id,
                          unsigned present_count) {
    if (present_count >= ctl_wanted_count(s)) {
        ctl_item_advise(item, "Enough instances run. Wait for those that are starting.");
        return;
    }
    if (s->is_head_old || is_halt_reported(s)) {
        ctl_item_advise(item,
                        "No node can join during a halt. Repeat this command when it has ended.");
        return;
    }
    const unsigned count = ctl_wanted_count(s) - present_count;
    const char *plural = count == 1 ? "" : "s";
    item->starts_nodes = true;
    if (version_id != 0 && s->versions[version_id].status == AUTH_VERSION_ENROLLED) {
        ctl_item_advise(item, "%s %u instance%s of version %" PRIu64 ".",
                        ctl_phrase(s, PHRASE_START), count, plural, version_id);
    } else {
        ctl_item_advise(item,
                        "%s %u instance%s of an ENROLLED version that the "
                        "custodians accept. If there is none, %s.",
                        ctl_phrase(s, PHRASE_START), count, plural,
                        ctl_phrase(s, PHRASE_BUILD_ONE));
    }
}

static void advise_give(struct ctl_item *item) {
    ctl_item_advise(item, "Each custodian submits their share on their own machine, with two RPC "
                          "providers of their choice.");
    ctl_item_command(
        item, CTL_BY_CUSTODIAN,
        "recovery give shares --identity key.txt --chain-rpc \"$RPC1\" --chain-rpc \"$RPC2\"");
}

/* ---- What the operator has declared ---- */

static void advise_on_files(struct ctl_item *item, const struct ctl_survey *s) {
    if (ctl_select(s, IS_GIVEN_UP | IS_WORKING, 0).count > 0) {
        ctl_item_advise(item, "A node that still serves accepts writes that its file lacks: move "
                              "its clients away, and save its data again after the stop.");
    }
    if (s->has_saved_files) {
        ctl_item_advise(item, "Before the stop, move away any file node-*.unproven of an earlier "
                              "incident, because a restore includes them all.");
    }
}

static void report_unsaved(const struct ctl_survey *s, struct ctl_report *r,
                           const struct ctl_set *given_up) {
    const struct ctl_set unsaved = ctl_select(s, IS_GIVEN_UP | HAS_SECRET, IS_SAVED);
    struct ctl_item *item = ctl_report_add(r, TOPIC_SAVE, &unsaved,
                                           "These instances may have the last copy of some data.");
    ctl_item_advise(
        item, "Save their data in this directory while this command waits (without --once or "
              "--json). An earlier file does not count, because the node may have served since.");
    advise_on_files(item, s);
    ctl_item_save(item, s, &unsaved);
    bool is_early = false;
    for (size_t i = 0; i < s->count; i++) {
        is_early = is_early || (unsaved.has[i] && s->at[i].refuses_export &&
                                ctl_instance_is(&s->at[i], IS_STRANDED, 0));
    }
    if (is_early) {
        ctl_item_advise(item, "A node that has just left service refuses for up to "
                              "KMS_NODE_TICK_SECONDS: repeat its command. If it still refuses, the "
                              "runbook says how to go on.");
    } else if (ctl_select(s, IS_GIVEN_UP | IS_STRANDED, IS_SAVED).count > 0 &&
               !s->ignores[TOPIC_UNSAVED]) {
        ctl_item_advise(
            item, "Stranded nodes of 0.2.0 and older cannot save their data. Only if saving fails "
                  "and they cannot return, accept the loss of all writes since the last backup.");
        ctl_item_again(item, s, "ignore unsaved-data --give-up", given_up);
        item->needs_decision = false; /* The run must stay to see the files appear. */
    }
}

/* ---- A lost majority, without the app's owner: the survivors are saved, shut down and recovered ---- */

/* Returns true if only nodes without a majority run, and the operator has seen the others exit. */
static bool is_cut_off(const struct ctl_survey *s) {
    const unsigned survivor_count = ctl_select(s, IS_WORKING | LACKS_MAJORITY, 0).count;
    return survivor_count > 0 && s->unexamined_count == 0 &&
           survivor_count + ctl_select(s, IS_GONE, IS_RUNNING | IS_HEARD).count == s->count;
}

/* Returns why the custodians might not bring the survivors' secret back, or NULL. */
static const char *restart_obstacle(const struct ctl_survey *s) {
    const uint64_t version_id = ctl_main_version(s, IS_WORKING, 0);
    if (ctl_of_version(s, version_id, 0).count < s->count ||
        s->versions[version_id].status != AUTH_VERSION_ENROLLED) {
        return "the instances are not all of one ENROLLED version";
    }
    if (!s->has_contract || s->is_contract_foreign || ctl_failing(s, TOPIC_CONTRACT).count > 0) {
        return "KMSRegistry, the app and the nodes do not name each other, so `recovery give` "
               "would refuse";
    }
    for (size_t i = 0; i < s->count; i++) {
        const struct ctl_instance *node = &s->at[i];
        if (!ctl_instance_is(node, IS_WORKING, 0)) {
            continue;
        }
        if (!ctl_instance_is(node, IS_TRUSTED | HAS_PAGES, 0) ||
            strcmp(node->secret_hash, s->secret_hash) != 0) {
            return "a node does not prove its code, serve its metrics, or have the secret on chain";
        }
        if (node->has_side_generation || node->missing_generation != 0 ||
            node->verdicts[TOPIC_FORMER_SECRET] == CTL_FAILS ||
            node->verdicts[TOPIC_ROTATION] == CTL_FAILS ||
            node->verdicts[TOPIC_DETACHED] == CTL_FAILS ||
            node->verdicts[TOPIC_TAKEOVER] == CTL_FAILS) {
            return "the shares may not yield every secret and generation that is needed";
        }
        if (node->verdicts[TOPIC_NOT_READY] == CTL_NOT_REPORTED) {
            return "this release does not record whether the custodians are ready";
        }
        if (node->threshold == 0 || node->ready_count < node->threshold) {
            return "fewer custodians than the threshold have run `custodian sync` with this "
                   "version in the last day";
        }
    }
    return NULL;
}

static void offer_restart(struct ctl_item *item, const struct ctl_survey *s,
                          const struct ctl_set *survivors) {
    const char *obstacle = restart_obstacle(s);
    if (obstacle != NULL) {
        ctl_item_advise(item, "Without the app's owner there is no safe way, because %s.",
                        obstacle);
        return;
    }
    ctl_item_advise(item, "Only if the app's owner does not act, --give-up checks a riskier way, "
                          "through a backup and the custodians.");
    ctl_item_again(item, s, "give-up", survivors);
    item->lines[item->line_count - 1].condition = "Only if nobody can send the transaction";
    item->needs_decision = false; /* The run must stay to see the transactions. */
}

static void report_restart(const struct ctl_survey *s, struct ctl_report *r,
                           const struct ctl_set *survivors) {
    const char *obstacle = restart_obstacle(s);
    const struct ctl_set all = ctl_select(s, 0, 0);
    if (obstacle != NULL) {
        ctl_item_advise(ctl_report_add(r, TOPIC_REFUSED, survivors,
                                       "These instances cannot be given up: %s.", obstacle),
                        "Leave them running. They hold the last copy of the master secret.");
        return;
    }
    if (ctl_select(s, IS_GIVEN_UP, IS_SAVED).count > 0) {
        report_unsaved(s, r, survivors);
        return;
    }
    struct ctl_item *item = ctl_report_add(r, TOPIC_RESTART, survivors,
                                           "The data of these nodes is saved, and a threshold of "
                                           "custodians has reported that they are ready.");
    ctl_item_advise(
        item,
        "The risk: every call fails until the restore. Writes after the save, and those that "
        "only the dead nodes had, are lost. If too few custodians can give their shares, "
        "every key is lost for good. So first have the custodians sync again, and make sure "
        "that KMSRegistry's owner can sign. Stop the applications' writes, save again, and "
        "copy the files. Then shut these instances down %s, and recover.",
        ctl_phrase(s, PHRASE_WHERE_TO_SHUT_DOWN));
    ctl_item_sync(item);
    ctl_item_save(item, s, survivors);
    ctl_item_again(item, s, "gone", &all);
}

bool ctl_check_declarations(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set running = ctl_select(s, IS_GONE | IS_RUNNING, 0);
    const struct ctl_set heard = ctl_select(s, IS_GONE | IS_HEARD, 0);
    const struct ctl_set given_up = ctl_select(s, IS_GIVEN_UP, 0);
    const char *obstacle = ctl_give_up_obstacle(s, &given_up);
    if (running.count > 0) {
        ctl_item_advise(
            ctl_report_add(r, TOPIC_REFUSED, &running, "--gone names instances that respond."),
            "Leave them out.");
    } else if (heard.count > 0) {
        ctl_item_advise(
            ctl_report_add(
                r, TOPIC_WAIT, &heard,
                "--gone names instances with which another node has had contact recently."),
            "Wait for three times DATA_SYNC_INTERVAL_SECONDS. If this stays, they still run.");
    } else if (is_cut_off(s) && ctl_select(s, IS_WORKING, IS_GIVEN_UP).count == 0 &&
               ctl_select(s, IS_GIVEN_UP, IS_WORKING).count == 0) {
        report_restart(s, r, &given_up);
    } else if (given_up.count > 0 && obstacle != NULL) {
        struct ctl_item *item = ctl_report_add(r, TOPIC_REFUSED, &given_up,
                                               "These instances cannot be given up: %s.", obstacle);
        const struct ctl_set unsaved = ctl_select(s, IS_GIVEN_UP | HAS_SECRET, IS_SAVED);
        ctl_item_advise(item,
                        "Leave them running. Their data must be saved in this directory, and their "
                        "secret must be on another node or with a threshold of custodians.");
        (void)ctl_advise_branches(item, s, &given_up);
        ctl_item_save(item, s, &unsaved);
    } else if (given_up.count > 0 && ctl_stop_obstacle(s, &given_up) != NULL) {
        report_unsaved(s, r, &given_up);
    } else if (given_up.count > 0) {
        struct ctl_item *item =
            ctl_report_add(r, TOPIC_STOP, &given_up, "These instances are given up.");
        (void)ctl_advise_branches(item, s, &given_up);
        ctl_item_advise(
            item,
            "Ask the custodians to confirm that they have their shares. Then stop the instances on "
            "chain. Leave their enclaves running until other nodes serve the data.");
        advise_on_files(item, s);
        (void)ctl_offer_stops(item, s, &given_up);
    }
    return running.count + heard.count + given_up.count > 0;
}

/* ---- No node serves data ---- */

static bool check_stranded(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set stranded = ctl_select(s, IS_STRANDED, 0);
    const uint64_t revoked_id = ctl_main_version(s, IS_STRANDED | IS_REVOKED, 0);
    struct ctl_item *item = NULL;
    if (stranded.count == 0) {
        return false;
    }
    if (revoked_id != 0) {
        item = ctl_report_add(r, TOPIC_VERSION_REVOKED, &stranded,
                              "Version %" PRIu64 " was revoked while its nodes ran.", revoked_id);
    } else {
        item = ctl_report_add(
            r, TOPIC_STRANDED, &stranded,
            "The nodes that have the data cannot confirm their membership on chain.");
    }
    ctl_item_advise(
        item, "Leave them running, and save their data (nodes of 0.2.0 and older refuse that).");
    if (revoked_id == 0) {
        ctl_item_advise(item,
                        "Then fix the %s, and the nodes return by themselves. If those servers are "
                        "gone for good, new nodes need a version that names others.",
                        ctl_phrase(s, PHRASE_CHAIN_SERVERS));
    } else if (ctl_offer_version(
                   item, s,
                   (struct ctl_change){ .kind = CTL_DEPRECATE_VERSION, .id = revoked_id })) {
        ctl_item_advise(item, "The transaction undoes the revocation, and their code serves again. "
                              "Send it only if the revocation was a mistake.");
    }
    ctl_item_advise(
        item,
        "When they are back, run `recover`. Use --give-up only if they cannot or must not return.");
    ctl_advise_give_up(item, s, &stranded);
    return true;
}

static bool check_generation(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set holders = ctl_select(s, IS_MEMBER | HAS_SECRET, 0);
    uint32_t missing = 0;
    for (size_t i = 0; i < s->count; i++) {
        if (holders.has[i] && s->at[i].missing_generation == 0) {
            return false; /* The others fetch it from this node. */
        }
        missing = holders.has[i] ? s->at[i].missing_generation : missing;
    }
    if (missing != 0) {
        struct ctl_item *item =
            ctl_report_add(r, TOPIC_GENERATION_MISSING, &holders,
                           "No responding node has generation %" PRIu32
                           " of the master secret, and older shares do not yield it.",
                           missing);
        advise_give(item);
        const bool is_strict = ctl_select(s, IS_MEMBER | HAS_SECRET, IS_STRICT).count == 0;
        item->page = is_strict ? ctl_topics[TOPIC_VOIDED].page : item->page;
        ctl_item_advise(item, "Only if no such shares exist, %s.",
                        is_strict ? "the custodians void the entry"
                                  : "the owner skips the entry with `rotate --skip`");
    }
    return missing != 0;
}

static void report_restore(const struct ctl_survey *s, struct ctl_report *r,
                           const struct ctl_set *held) {
    struct ctl_item *item = ctl_report_add(r, TOPIC_DATA_LOST, held,
                                           "The nodes have the master secret, but not the data.");
    if (!ask_about_silent(item, s)) {
        ctl_item_advise(
            item, "KMSRegistry's owner restores the newest backup, and checks its date before "
                  "signing. Only if there is no backup at all, use `recovery resume`.");
        if (s->has_saved_files && !s->is_giving_up) {
            ctl_item_advise(item,
                            "First move away any file node-*.unproven of an earlier incident.");
        }
        ctl_item_command(item, CTL_BY_OWNER, "restore kms.backup%s",
                         s->has_saved_files ? " node-*.unproven" : "");
        (void)ctl_item_mark_decision(item);
    }
}

static void report_shares(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id) {
    const struct ctl_set waiting = ctl_of_version(s, version_id, IS_MEMBER | AWAITS_SHARES);
    const struct ctl_instance *collector = &s->at[ctl_set_first(&waiting)];
    for (size_t i = 0; i < s->count; i++) {
        collector =
            waiting.has[i] && s->at[i].given_count > collector->given_count ? &s->at[i] : collector;
    }
    if (ctl_select(s, IS_MEMBER | HAS_RECOVERED, 0).count > 0) {
        ctl_item_advise(ctl_report_add(r, TOPIC_SECRET_LOST, &waiting,
                                       "The shares have yielded the master secret."),
                        "Wait until the nodes use it. No further share is needed.");
        return;
    }
    const bool is_mismatch =
        collector->given_count > 0 && collector->given_count >= collector->threshold;
    struct ctl_item *item =
        ctl_report_add(r, TOPIC_SECRET_LOST, &waiting, "No responding node has the master secret.");
    if (is_mismatch) {
        ctl_append(item->detail, sizeof(item->detail),
                   " The %" PRIu32 " submitted shares do not fit together: at least one is of "
                   "another generation, or wrong.",
                   collector->given_count);
    } else {
        ctl_append(item->detail, sizeof(item->detail),
                   " %" PRIu32 " of %" PRIu32 " shares are submitted. Awaited: %s.",
                   collector->given_count, collector->threshold, collector->awaited);
    }
    if (ask_about_silent(item, s)) {
        return;
    }
    if (waiting.count < ctl_wanted_count(s) && collector->given_count == 0) {
        /* A lone instance of another version may only have been awaiting approval. */
        const uint64_t lost_id = ctl_main_version(s, IS_GONE | IS_MEMBER, 0);
        const uint64_t id = lost_id != 0 ? lost_id : version_id;
        advise_deploy(item, s, id, ctl_of_version(s, id, IS_MEMBER | IS_RUNNING).count);
        return;
    }
    /* With approval on, an old node of other code would return as a second cluster, so `give` refuses. */
    const bool is_other_code =
        ctl_of_version(s, version_id, IS_GONE).count < ctl_select(s, IS_GONE, 0).count;
    if (is_other_code && ctl_instance_is(collector, REQUIRES_APPROVAL, 0) && stop_gone(item, s)) {
        return;
    }
    if (is_mismatch) {
        ctl_item_advise(item, "All custodians, including those who have submitted, check that they "
                              "have the newest generation.");
        ctl_item_command(item, CTL_BY_CUSTODIAN, "recovery check shares --identity key.txt");
    }
    advise_give(item);
    ctl_item_advise(item, "Their anchors must accept version %" PRIu64 ".", version_id);
}

/* Shares and a restore must wait for any running node that may yet serve the data. */
static bool may_have_data(const struct ctl_survey *s) {
    for (size_t i = 0; i < s->count; i++) {
        const struct ctl_instance *node = &s->at[i];
        if (ctl_instance_is(node, IS_MEMBER | HAS_SECRET, AWAITS_RESTORE) ||
            (ctl_instance_is(node, IS_OPAQUE, 0) && !ctl_instance_is_disowned(node))) {
            return true;
        }
    }
    return false;
}

bool ctl_has_survivor(const struct ctl_survey *s) {
    return may_have_data(s) || ctl_select(s, IS_STRANDED, 0).count > 0;
}

/* The chain does not show whether a hash was ever set, so the advice covers a reset too. */
static bool check_not_started(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set all = ctl_select(s, 0, 0);
    if (!s->is_hash_unset || s->is_contract_foreign || ctl_select(s, HAS_SECRET, 0).count > 0 ||
        ctl_select(s, IS_OPAQUE, 0).count > 0) {
        return false;
    }
    struct ctl_item *item = ctl_report_add(r, TOPIC_NOT_STARTED, &all,
                                           "This cluster has not started: KMSRegistry has no hash, "
                                           "and no responding node has a secret.");
    ctl_item_advise(item,
                    "%s There is nothing to recover. But if this cluster has served before, "
                    "somebody has reset the hash: start no node, and follow "
                    "docs/operators/runbooks/master-secret-changed.md.",
                    s->count == 0 ? ctl_phrase(s, PHRASE_START_FIRST)
                                  : "Remove the reason that the first instance reports.");
    return true;
}

static void report_no_service(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set running = ctl_select(s, IS_RUNNING, 0);
    const struct ctl_set held = ctl_select(s, IS_MEMBER | AWAITS_RESTORE, 0);
    const uint64_t waiting_id = ctl_main_version(s, IS_MEMBER | AWAITS_SHARES, 0);
    const bool may_return = may_have_data(s);
    if (held.count > 0 && !may_return) {
        report_restore(s, r, &held);
    } else if (waiting_id != 0 && !may_return) {
        report_shares(s, r, waiting_id);
    } else if (may_return || ctl_select(s, IS_RUNNING, IS_REVOKED).count > 0) {
        struct ctl_item *item = ctl_report_add(r, TOPIC_NO_SERVICE, &running,
                                               "Nodes run, but none is known to serve data.");
        ctl_item_advise(item, "Leave them running. Wait for nodes that are starting; otherwise "
                              "remove the reason that each one reports.");
        if (ctl_select(s, IS_OPAQUE, IS_TRUSTED).count > 0) {
            ctl_item_advise(item, "A node whose code you do not accept may have the data. Name its "
                                  "code with --measurement, or go on without it: --ignore "
                                  "attestation-failed,attestation-missing.");
        }
        ctl_item_command(item, CTL_BY_OPERATOR, "recovery status");
    } else {
        const struct ctl_set silent = ctl_select(s, 0, IS_RUNNING);
        struct ctl_item *item = ctl_report_add(
            r, TOPIC_NO_NODE, &silent, "%s",
            s->count == 0 ? "The registry lists no active instance." : "No member responds.");
        if (!ask_about_silent(item, s)) {
            advise_deploy(item, s, ctl_main_version(s, IS_MEMBER, 0), 0);
        }
        ctl_item_advise(item, "Do not reset the master secret's hash on chain.");
    }
}

/* ---- Some node serves data ---- */

static bool check_sides(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set known = ctl_select(s, IS_WORKING | HAS_PAGES, 0);
    const struct ctl_set able = ctl_select(s, IS_WORKING | HAS_PAGES, LACKS_MAJORITY);
    if (known.count == 0) {
        return false;
    }
    /* The side to keep has a majority, and the newest instance: after a recovery, it has served last. */
    size_t kept_idx = ctl_set_first(&known);
    for (size_t i = 0; i < s->count; i++) {
        kept_idx = able.has[i] ? i : kept_idx;
    }
    const struct ctl_set kept = ctl_side_of(s, kept_idx);
    const struct ctl_set others = ctl_set_without(known, kept);
    if (others.count == 0) {
        return false;
    }
    const bool is_split = ctl_set_without(able, kept).count > 0;
    struct ctl_item *item = ctl_report_add(
        r, is_split ? TOPIC_TWO_CLUSTERS : TOPIC_PARTITION, &others,
        "%sThese nodes serve, but exchange no data with instance %" PRIu64 " and its peers.%s",
        ctl_may_have_forked(s, &others) ? "The cluster may have forked. " : "", s->at[kept_idx].id,
        is_split ? " Both sides have a majority." : "");
    if (ctl_advise_branches(item, s, &others)) {
        item->page = ctl_topics[TOPIC_GENERATION_MISSING].page;
        ctl_item_advise(item, "Restart no node, and save the data of all. Different generations "
                              "keep the sides apart even on a working network.");
        ctl_item_save(item, s, &known);
        return true;
    }
    ctl_item_advise(
        item, "Restart no node. Save their data, and fix the network between the nodes. With "
              "approval on, old nodes that return after a recovery on another version never join: "
              "decide which side stays, and give up the other. A selective restore can read the "
              "saved files.");
    ctl_advise_give_up(item, s, &others);
    return true;
}

static bool check_majority(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set lacking = ctl_select(s, IS_WORKING | LACKS_MAJORITY, 0);
    if (lacking.count == 0) {
        return false;
    }
    struct ctl_item *item = ctl_report_add(r, TOPIC_MAJORITY_LOST, &lacking,
                                           "These nodes reach no majority of the voters.");
    ctl_item_advise(
        item,
        "Restart no node, and save their data. New nodes at other URLs bring no majority back.");
    ctl_item_save(item, s, &lacking);
    if (!stop_gone(item, s) && !ask_about_silent(item, s)) {
        ctl_item_advise(item,
                        "After a stop on chain, wait for three times REGISTRY_REFRESH_SECONDS. "
                        "Otherwise remove the reason that the other voters report.");
    }
    if (ctl_has_additions(s) && r->at[0].topic == TOPIC_MAJORITY_LOST) { /* Else it is offered. */
        ctl_item_advise(item, "New enclaves are registered after this step, or now by `doctor` "
                              "with --add if no active instance has their URL.");
    }
    if (is_cut_off(s) && ctl_select(s, IS_GONE, 0).count > 0) {
        offer_restart(item, s, &lacking);
    }
    return true;
}

bool ctl_check_app(const struct ctl_survey *s, struct ctl_report *r) {
    if (s->wrong_entry == NULL || (s->has_contract && !s->is_contract_foreign) ||
        ctl_select(s, HAS_SECRET, 0).count > 0 || s->ignores[TOPIC_CONTRACT]) {
        return false;
    }
    struct ctl_item *item = ctl_report_add(
        r, TOPIC_CONTRACT, NULL,
        "The app that kms_app_id names does not use the cluster file's %s.", s->wrong_entry);
    ctl_item_advise(item, "Stop no instance: they may belong to another application. Compare "
                          "kms_app_id with KMSRegistry's kmsAppId(). If it is right, correct the "
                          "app's dappContract, or go on with --ignore contract-mismatch.");
    item->needs_decision = true;
    return true;
}

static void advise_on_halt(struct ctl_item *item, const struct ctl_survey *s) {
    const struct ctl_set holders = ctl_select(s, HAS_SECRET, 0);
    ctl_item_advise(item,
                    "Save the data now, and restart no node. Check on a block explorer whether the "
                    "chain advances: if so, use other servers, and otherwise wait.");
    if (ctl_select(s, IS_WORKING, LACKS_MAJORITY).count > 0) {
        ctl_item_backup(item);
    } else {
        ctl_item_save(item, s, &holders);
    }
}

bool ctl_check_old_head(const struct ctl_survey *s, struct ctl_report *r) {
    if (s->is_head_old) {
        advise_on_halt(ctl_report_add(r, TOPIC_CHAIN_HALTED, NULL,
                                      "The chain has halted, or your RPC servers are behind. Nodes "
                                      "that serve: %u of %zu.",
                                      ctl_select(s, IS_WORKING, 0).count, s->count),
                       s);
    }
    return s->is_head_old;
}

/* This command sees new blocks, so the nodes are in effect stale, and the operator may ignore that. */
static bool check_reported_halt(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set halted = ctl_failing(s, TOPIC_CHAIN_HALTED);
    if (!is_halt_reported(s)) {
        return false;
    }
    advise_on_halt(
        ctl_report_add(
            r, TOPIC_CHAIN_HALTED, &halted,
            "These nodes' chain sources report a halt, but your RPC server has a recent block."),
        s);
    return true;
}

bool ctl_check_outage(const struct ctl_survey *s, struct ctl_report *r) {
    if (ctl_check_old_head(s, r)) {
        return true;
    }
    if (!s->is_app_active) {
        struct ctl_item *item = ctl_report_add(r, TOPIC_APP_INACTIVE, NULL,
                                               "The KMS app is not ACTIVE in the registry.");
        const struct ctl_set holders = ctl_select(s, HAS_SECRET, 0);
        ctl_item_advise(item, "Leave the nodes running, save their data, and %s.",
                        ctl_phrase(s, PHRASE_ACTIVATE_APP));
        ctl_item_save(item, s, &holders);
        return true;
    }
    if (ctl_check_verdicts(s, r, TOPIC_TAKEOVER)) {
        return true;
    }
    if (s->unexamined_count > 0) {
        struct ctl_item *item =
            ctl_report_add(r, TOPIC_TOO_MANY, NULL, "The registry lists %zu active instances.",
                           s->count + s->unexamined_count);
        if (!stop_gone(item, s)) {
            (void)ask_about_silent(item, s);
        }
        return true;
    }
    const bool is_changed = ctl_check_kept_secret(s, r);
    if (ctl_select(s, IS_WORKING, 0).count > 0) {
        return check_sides(s, r) || check_reported_halt(s, r) ||
               ctl_check_verdicts(s, r, TOPIC_CHAIN_STALE) || check_majority(s, r) ||
               check_generation(s, r) || is_changed;
    }
    if (!check_stranded(s, r) && !check_generation(s, r) && !check_not_started(s, r)) {
        report_no_service(s, r);
    }
    return true;
}

bool ctl_check_unreachable(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set silent = ctl_select(s, 0, IS_RUNNING);
    if (ctl_select(s, 0, IS_RUNNING | IS_LEAVING).count == 0) {
        return false;
    }
    struct ctl_item *item = ctl_report_add(
        r, TOPIC_UNREACHABLE, &silent, "These instances are active on chain, but do not respond.");
    if (!stop_gone(item, s)) {
        (void)ask_about_silent(item, s);
    }
    return true;
}

void ctl_check_members(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set working = ctl_select(s, IS_WORKING, 0);
    const struct ctl_set excluded = ctl_select(s, IS_RUNNING, IS_MEMBER);
    const struct ctl_set idle = ctl_select(s, IS_RUNNING | IS_MEMBER, IS_WORKING | AWAITS_APPROVAL);
    const struct ctl_set unsettled = ctl_unsettled(s);
    (void)ctl_check_unreachable(s, r);
    if (excluded.count > 0) {
        struct ctl_item *item = ctl_report_add(
            r, TOPIC_EXCLUDED, &excluded, "These instances run, but their version is revoked%s.",
            ctl_phrase(s, PHRASE_OR_UNVERIFIED));
        ctl_item_advise(
            item, "Save any data that they have%s.%s",
            ctl_lines_across(s, &excluded) != CTL_LINES_SAME ? "" : ", and stop them on chain",
            ctl_phrase(s, PHRASE_KEEP_REVOKED));
        ctl_advise_give_up(item, s, &excluded);
    }
    if (idle.count > 0) {
        struct ctl_item *item =
            ctl_report_add(r, TOPIC_OUT_OF_SERVICE, &idle,
                           "These members are not known to serve data, although others do.");
        ctl_item_advise(item, "Wait for nodes that are starting; otherwise remove the reason that "
                              "each one reports. Submit no share, and restore no backup.");
        ctl_item_command(item, CTL_BY_OPERATOR, "recovery status");
    }
    if (working.count < ctl_wanted_count(s)) {
        advise_deploy(ctl_report_add(r, TOPIC_FEW_NODES, NULL, "Only %u of %u nodes serve.",
                                     working.count, ctl_wanted_count(s)),
                      s, ctl_main_version(s, IS_WORKING, 0), working.count);
    }
    if (unsettled.count > 0) {
        ctl_item_advise(ctl_report_add(r, TOPIC_UNSETTLED, &unsettled,
                                       "These nodes do not reach every serving node as a voter."),
                        "Wait a minute after a node has joined. If this stays, cluster.members in "
                        "their /status has the error.");
    }
}

void ctl_plan_recovery(const struct ctl_survey *s, struct ctl_report *r) {
    /* New nodes end only a total loss. In any other outage, the data of the running nodes comes first. */
    const bool is_total_loss = !s->is_hash_unset && !ctl_has_survivor(s);
    if (ctl_check_old_head(s, r) || ctl_check_app(s, r) || ctl_check_declarations(s, r) ||
        (is_total_loss && ctl_check_additions(s, r)) || ctl_check_outage(s, r) ||
        ctl_check_additions(s, r)) {
        return;
    }
    ctl_check_members(s, r);
    if (r->count == 0 && !ctl_check_verdicts(s, r, TOPIC_ATTESTATION_FAILED) &&
        !ctl_check_verdicts(s, r, TOPIC_ATTESTATION_MISSING) && !ctl_check_secret(s, r) &&
        !ctl_check_contract(s, r) && !ctl_check_verdicts(s, r, TOPIC_NO_PAGES)) {
        struct ctl_item *item = ctl_report_add(
            r, TOPIC_DONE, NULL, "The cluster serves keys and data, and has its majority.");
        item->is_last = true;
        ctl_item_advise(
            item, "%s Keep a copy of any backup that you have restored, and take a new one now.",
            ctl_phrase(s, PHRASE_AFTER_RECOVERY));
        if (s->has_saved_files) {
            ctl_item_advise(
                item,
                "Then move the files node-*.unproven away, or a later restore would include them.");
        }
        ctl_item_backup(item);
        ctl_item_command(item, CTL_BY_OPERATOR, "doctor");
    }
}
