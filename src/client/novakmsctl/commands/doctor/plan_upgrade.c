/* SPDX-License-Identifier: Apache-2.0 */
/* Decides the next step towards a cluster that runs only one version (checks.h). A rollback is an upgrade to the
 * older version. "Old" means any other version. */
#include <inttypes.h>
#include <string.h>

#include "novakmsctl/commands/doctor/checks.h"
#include "novakmsctl/commands/doctor/guard.h"

struct plan {
    const struct ctl_survey *s;
    struct ctl_report *r;
    uint64_t version_id;
    struct ctl_set old;
    struct ctl_set upgraded; /* The working nodes of the version. */
};

static void refuse_version(const struct plan *p, const char *status) {
    ctl_item_advise(ctl_report_add(p->r, TOPIC_REFUSED, NULL,
                                   "Version %" PRIu64 " is %s, so no instance of it can join.",
                                   p->version_id, status),
                    "Change something in its sources that changes the image, keep the current "
                    "custodians, %s, and upgrade to that version.",
                    ctl_phrase(p->s, PHRASE_BUILD_RESULT));
}

/* A newer version without instances may be the next upgrade, so it stays unless the operator names it. */
static bool is_kept(const struct plan *p, uint64_t id) {
    const struct ctl_version *version = &p->s->versions[id];
    return id == p->version_id || (id > p->version_id && version->status == AUTH_VERSION_ENROLLED &&
                                   !version->is_unwanted && ctl_of_version(p->s, id, 0).count == 0);
}

/* Several versions can have the same code. */
static bool is_code_kept(const struct plan *p, const char *measurement) {
    for (uint64_t id = p->version_id; id <= p->s->version_count; id++) {
        if (is_kept(p, id) && strcmp(p->s->versions[id].measurement, measurement) == 0) {
            return true;
        }
    }
    return false;
}

/* Adds a step with this change for each old version that allows it. Returns NULL if none does. */
static struct ctl_item *withdraw(const struct plan *p, enum ctl_topic topic,
                                 enum ctl_change_kind kind) {
    struct ctl_item *item =
        ctl_report_add(p->r, topic, NULL, "%s runs version %" PRIu64 ".",
                       p->old.count == 0 ? "Every node" : "A serving node", p->version_id);
    for (uint64_t id = 1; id <= p->s->version_count; id++) {
        if (!is_kept(p, id) && p->s->versions[id].status != AUTH_VERSION_REVOKED) {
            (void)ctl_offer_version(item, p->s, (struct ctl_change){ .kind = kind, .id = id });
        }
    }
    if (item->change_count == 0) {
        p->r->count--;
        return NULL;
    }
    return item;
}

/* Sync drops only revoked code. A custodian who has not approved the new code would be left with an empty anchor. */
static void update_anchors(const struct plan *p, struct ctl_item *item) {
    ctl_item_accept_code(item, p->s, "anchor add", "");
    for (size_t i = 0; i < item->change_count && item->line_count < CTL_LINE_COUNT_MAX; i++) {
        const char *measurement = p->s->versions[item->changes[i].id].measurement;
        if (!is_code_kept(p, measurement)) {
            ctl_item_command(item, CTL_BY_CUSTODIAN, "anchor remove %s", measurement);
        }
    }
}

static bool deprecate(const struct plan *p) {
    const bool is_due = p->s->is_vulnerable && p->upgraded.count > 0 &&
                        p->s->versions[p->version_id].status == AUTH_VERSION_ENROLLED;
    struct ctl_item *item = is_due ? withdraw(p, TOPIC_DEPRECATE, CTL_DEPRECATE_VERSION) : NULL;
    if (item != NULL) {
        ctl_item_advise(item,
                        "Deprecate the other versions, so that no further instance of them gets "
                        "the secret. Each custodian removes them from their anchor, and withdraws "
                        "any approval of them. %s the remaining new instances.",
                        ctl_phrase(p->s, PHRASE_START_MEANWHILE));
        item->starts_nodes = true;
        update_anchors(p, item);
    }
    return item != NULL;
}

static bool report_join(const struct plan *p, const struct ctl_set *joining) {
    if (joining->count > 0) {
        ctl_item_advise(
            ctl_report_add(p->r, TOPIC_JOIN, joining,
                           "These new instances do not serve yet. The first reports: %s",
                           p->s->at[ctl_set_first(joining)].reason),
            "Wait. If this stays, remove the reason that each one reports.");
    }
    return joining->count > 0;
}

static void deploy(const struct plan *p, unsigned count) {
    const struct ctl_survey *s = p->s;
    const struct ctl_set joining =
        ctl_set_without(ctl_of_version(s, p->version_id, 0), p->upgraded);
    if (s->versions[p->version_id].status != AUTH_VERSION_ENROLLED) {
        refuse_version(p, "DEPRECATED");
        return;
    }
    if (ctl_check_approval(s, p->r, p->version_id) || report_join(p, &joining)) {
        return;
    }
    struct ctl_item *item = ctl_report_add(
        p->r, TOPIC_DEPLOY, NULL,
        "Version %" PRIu64 " has the measurement %s, and runs on %u of the serving nodes.",
        p->version_id, s->versions[p->version_id].measurement, p->upgraded.count);
    ctl_item_advise(item, "%s %u instance%s of it. Leave the other nodes running.",
                    ctl_phrase(p->s, PHRASE_START), count, count == 1 ? "" : "s");
    item->starts_nodes = true;
    if (p->upgraded.count == 0 && p->version_id > ctl_main_version(s, IS_WORKING, 0)) {
        ctl_advise_pin(item, s); /* The operator may have skipped the step enroll. */
    }
    if (ctl_select(s, IS_WORKING | REPORTS_BACKUPS, 0).count == 0) {
        ctl_item_advise(item, "The backup is not checked, because no node reports it. Take one "
                              "first if the release can.");
    }
    if (p->upgraded.count == 0 && ctl_select(s, IS_WORKING | REQUIRES_APPROVAL, 0).count == 0) {
        ctl_item_accept_code(item, s, "anchor add", "");
    }
}

/* Returns the old instances that can go together, of which at most spare_count work. */
static struct ctl_set choose_leavers(const struct plan *p, unsigned spare_count) {
    struct ctl_set set = ctl_select(p->s, IS_LEAVING, 0);
    if (ctl_select(p->s, IS_LEAVING | IS_RUNNING, 0).count > 0) {
        return set; /* They may be shutting down, and their transactions may be on the way. */
    }
    for (size_t i = 0; i < p->s->count && set.count < CTL_CHANGE_COUNT_MAX; i++) {
        const unsigned cost = ctl_instance_is(&p->s->at[i], IS_WORKING, 0) ? 1 : 0;
        struct ctl_set larger = set;
        ctl_set_add(&larger, i);
        if (p->old.has[i] && cost <= spare_count && ctl_stop_obstacle(p->s, &larger) == NULL) {
            set = larger;
            spare_count -= cost;
        }
    }
    return set;
}

/* Returns how many more nodes must serve before an old one goes. With --nodes, one spare node is enough. Without
 * it, all new nodes start first, because a half-upgraded cluster does not show its original size. */
static unsigned missing_count(const struct plan *p) {
    const unsigned working = ctl_select(p->s, IS_WORKING, 0).count;
    const unsigned old = working - p->upgraded.count;
    unsigned wanted = ctl_wanted_count(p->s);
    unsigned present = p->upgraded.count;
    if (p->s->node_count == 0) {
        wanted = old > wanted ? old : wanted;
    } else if (old > 0) {
        /* One of two voters cannot leave without an outage. */
        wanted = wanted < 2 ? 3 : wanted + 1;
        present = working;
    }
    if (present < wanted) {
        return wanted - present;
    }
    return p->upgraded.count == 0 ? 1 : 0;
}

/* Returns true if the guide leads from the last stop to the revocation. It finds the extra node at an old URL. */
static bool wants_proof(const struct plan *p) {
    return p->s->registry.is_app_registry && p->s->wants_revocation && !p->s->is_vulnerable &&
           p->upgraded.count >= ctl_wanted_count(p->s);
}

/* The nodes drop dead voters by themselves. So the stops on chain add up, and only the last batch must be sent. */
static void report_stop(const struct plan *p, const struct ctl_set *set) {
    const struct ctl_set running = ctl_set_without(*set, ctl_select(p->s, 0, IS_RUNNING));
    const unsigned starting = ctl_of_version(p->s, p->version_id, 0).count - p->upgraded.count;
    const unsigned missing = missing_count(p);
    struct ctl_item *item = ctl_report_add(
        p->r, TOPIC_STOP, running.count > 0 ? &running : set,
        "The other nodes have the secret, the data and a majority without these instances.");
    const bool is_last = ctl_set_without(p->old, *set).count == 0;
    /* On plain Nitro, a new enclave may already have the URL of one that is down. */
    ctl_item_advise(item, "%s",
                    running.count == 0 && p->s->registry.is_app_registry
                        ? "They are down."
                        : ctl_phrase(p->s, PHRASE_SHUT_DOWN_LISTED));
    ctl_item_shut_down(item, p->s, &running);
    if (p->s->registry.is_app_registry && running.count > 0 &&
        span_has_prefix(span_str(p->s->at[ctl_set_first(&running)].release), SPAN_LIT("0.5."))) {
        ctl_item_advise(item, "Applications that were set up with 0.5.0 use these nodes' own "
                              "ports, and must first move to the hosts' client port, 8442.");
    }
    if (is_last && wants_proof(p) && running.count == 0) {
        ctl_item_advise(
            item,
            "Now start one more new enclave in a freed slot, with `tools/host/enclaves start "
            "--second "
            "FILE HOST`. It proves that this version can pass on the secret and the data. The next "
            "transaction registers it, and includes the one below.");
    } else if (is_last && !wants_proof(p)) {
        ctl_item_advise(item, "%s", ctl_phrase(p->s, PHRASE_SEND_STOPS));
    } else {
        ctl_item_advise(item, "%s", ctl_phrase(p->s, PHRASE_DEFER_STOPS));
    }
    if (running.count == 0 && p->upgraded.count > 0 && missing > starting) {
        item->starts_nodes = true;
        ctl_item_advise(item, "%s %u more of version %" PRIu64 ".",
                        ctl_phrase(p->s, PHRASE_START_MEANWHILE), missing - starting,
                        p->version_id);
    }
    (void)ctl_offer_stops(item, p->s, set);
}

/* Returns true if the set has the last nodes that can confirm a custodian's approval. A vulnerable version does not
 * wait for that. Neither does a rollback, because a sync follows the newest version. */
static bool has_last_voucher(const struct plan *p, const struct ctl_set *set) {
    const struct ctl_set vouchers =
        ctl_set_without(ctl_select(p->s, IS_WORKING | REQUIRES_APPROVAL, IS_LEAVING), p->upgraded);
    for (size_t i = 0; i < p->s->count; i++) {
        if (vouchers.has[i] && (!set->has[i] || p->s->at[i].version_id > p->version_id)) {
            return false;
        }
    }
    return vouchers.count > 0 && !p->s->is_vulnerable;
}

static struct ctl_item *report_obstacle(const struct plan *p, const struct ctl_set *set,
                                        const char *obstacle) {
    struct ctl_item *item = ctl_report_add(p->r, TOPIC_WAIT, set,
                                           "These instances cannot be stopped yet: %s.", obstacle);
    ctl_item_advise(item, "Leave them running. The nodes need a moment after each change. If this "
                          "stays, add a node, or remove the problem that `doctor` reports.");
    return item;
}

static void retire(const struct plan *p, unsigned spare_count) {
    struct ctl_set set = choose_leavers(p, spare_count);
    if (set.count == 0) {
        ctl_set_add(&set, ctl_set_first(&p->old));
    }
    const char *obstacle = ctl_stop_obstacle(p->s, &set);
    if (obstacle != NULL) {
        struct ctl_item *item = report_obstacle(p, &set, obstacle);
        if (ctl_set_without(set, ctl_select(p->s, IS_STRANDED, 0)).count == 0 ||
            ctl_instance_is_disowned(&p->s->at[ctl_set_first(&set)])) {
            ctl_advise_give_up(item, p->s, &set);
        }
        return;
    }
    /* Applications reach the new nodes only through the client ports. After a shutdown, a port needs a moment. */
    if (ctl_select(p->s, IS_LEAVING, 0).count == 0 && !p->s->is_vulnerable &&
        ctl_check_verdicts(p->s, p->r, TOPIC_CLIENT_PORT)) {
        return;
    }
    if (!has_last_voucher(p, &set) || !ctl_check_synced(p->s, p->r, p->version_id)) {
        report_stop(p, &set);
    }
}

/* Waits until the extra node serves, and then has it shut down. Its stop on chain joins the revocation. */
static bool prove(const struct plan *p) {
    const struct ctl_set joining = ctl_select(p->s, IS_EXTRA | IS_RUNNING, IS_WORKING | IS_LEAVING);
    const struct ctl_set extra = ctl_select(p->s, IS_EXTRA, 0);
    const unsigned running_count = ctl_select(p->s, IS_EXTRA | IS_RUNNING, 0).count;
    if (report_join(p, &joining)) {
        return true;
    }
    /* It stays if it has taken the place of a node that was lost meanwhile. */
    if (extra.count == 0 || ctl_set_without(p->upgraded, extra).count < ctl_wanted_count(p->s)) {
        return false;
    }
    const char *obstacle = ctl_stop_obstacle(p->s, &extra);
    if (obstacle != NULL) {
        (void)report_obstacle(p, &extra, obstacle);
    } else if (running_count > 0) {
        struct ctl_item *item = ctl_report_add(
            p->r, TOPIC_STOP, &extra,
            "Version %" PRIu64 " has passed the secret and the data to an extra node.",
            p->version_id);
        ctl_item_advise(
            item,
            "Run the version under real load, for a week if you can. Then shut down the instance "
            "in this step's heading. Do not send the transaction below: the revocation includes "
            "it.");
        ctl_item_shut_down(item, p->s, &extra);
        (void)ctl_offer_stops(item, p->s, &extra);
    }
    return obstacle != NULL || running_count > 0;
}

/* Old nodes may fail these checks: that is a reason to replace them. */
static bool check_new_nodes(const struct plan *p) {
    static const enum ctl_topic topics[] = { TOPIC_ATTESTATION_FAILED, TOPIC_ATTESTATION_MISSING };
    for (size_t i = 0; i < sizeof(topics) / sizeof(topics[0]); i++) {
        if (ctl_set_without(ctl_failing(p->s, topics[i]), p->old).count > 0 &&
            ctl_check_verdicts(p->s, p->r, topics[i])) {
            return true;
        }
    }
    const struct ctl_set stale = ctl_set_without(ctl_failing(p->s, TOPIC_CHAIN_STALE), p->old);
    const bool are_all_stale = stale.count > 0 && ctl_set_without(p->upgraded, stale).count == 0;
    if (are_all_stale) {
        ctl_item_advise(ctl_report_add(p->r, TOPIC_WAIT, &stale,
                                       "These new nodes' reads of the chain are overdue."),
                        "Leave all nodes running, and fix the %s.",
                        ctl_phrase(p->s, PHRASE_CHAIN_SERVERS));
    }
    return are_all_stale || (p->old.count > 0 && ctl_check_spare_source(p->s, p->r, &p->upgraded));
}

/* Without any report of the backup, only a release that has none may go on. */
static bool check_metrics(const struct plan *p) {
    return ctl_select(p->s, IS_WORKING | REPORTS_BACKUPS, 0).count == 0 &&
           ctl_check_verdicts(p->s, p->r, TOPIC_NO_PAGES);
}

static bool revoke_others(const struct plan *p) {
    struct ctl_item *item = withdraw(p, TOPIC_REVOKE, CTL_REVOKE_VERSION);
    if (item == NULL) {
        return false;
    }
    ctl_item_advise(item,
                    "Revoke these versions now. Leave no revocation queued: after a rollback, "
                    "it would strand every node. The custodians' next sync removes the revoked "
                    "code from their anchors.");
    ctl_item_sync(item);
    const struct ctl_set exited = ctl_exited(p->s);
    (void)ctl_offer_stops(item, p->s, &exited); /* Checked by joins_revocation or prove. */
    return true;
}

static void advise_revocation(const struct plan *p, struct ctl_item *item) {
    uint64_t newer_id = 0;
    bool has_old = false;
    for (uint64_t id = 1; id <= p->s->version_count; id++) {
        has_old = has_old || (!is_kept(p, id) && p->s->versions[id].status != AUTH_VERSION_REVOKED);
        newer_id = id > p->version_id && is_kept(p, id) ? id : newer_id;
    }
    if (has_old) {
        ctl_item_advise(item, "Revoke the old versions once this one has proved itself: it has run "
                              "under load, `backup --check` passes, and a node has joined since "
                              "the last old one stopped. Each custodian syncs now.");
        ctl_item_sync(item);
        ctl_item_command(item, CTL_BY_OPERATOR, "--revoke");
        ctl_item_mark_decision(item)->kind = CTL_LINE_AGAIN;
    }
    if (newer_id != 0) {
        ctl_item_advise(item,
                        "The newer version %" PRIu64 " is still ENROLLED. Revoke it if it "
                        "has a flaw, or if you will not deploy it.",
                        newer_id);
        ctl_item_command(item, CTL_BY_OPERATOR, "--revoke-newer %" PRIu64, newer_id);
        ctl_item_mark_decision(item)->kind = CTL_LINE_AGAIN;
    }
    ctl_item_advise(item, "%s",
                    has_old || newer_id != 0 ? "A rotation must wait for the revocation."
                                             : "All other versions are revoked.");
}

/* Returns true if the stops of new instances that have exited can share the batch of the revocation. */
static bool joins_revocation(const struct plan *p) {
    const struct ctl_set gone = ctl_select(p->s, IS_GONE, 0);
    return p->s->wants_revocation && p->old.count == 0 && missing_count(p) == 0 &&
           ctl_select(p->s, 0, IS_RUNNING | IS_GONE).count == 0 &&
           ctl_stop_obstacle(p->s, &gone) == NULL;
}

static bool check_unwanted(const struct plan *p) {
    const bool is_own =
        p->version_id <= p->s->version_count && p->s->versions[p->version_id].is_unwanted;
    if (is_own || p->s->unknown_version_id != 0) {
        ctl_item_advise(ctl_report_add(p->r, TOPIC_REFUSED, NULL,
                                       "--revoke-newer names version %" PRIu64 ", which %s.",
                                       is_own ? p->version_id : p->s->unknown_version_id,
                                       is_own ? "is the one to keep" : "does not exist"),
                        "Correct the number. The newest version is %zu.", p->s->version_count);
    }
    return is_own || p->s->unknown_version_id != 0;
}

/* The last step has no transaction, because nothing would watch whether it stays safe. */
static void finish(const struct plan *p) {
    if (((p->s->is_vulnerable || p->s->wants_revocation) && revoke_others(p)) ||
        ctl_check_unreachable(p->s, p->r)) {
        return;
    }
    struct ctl_item *item = ctl_report_add(p->r, TOPIC_DONE, NULL,
                                           "Every node runs version %" PRIu64 ".", p->version_id);
    item->is_last = true;
    ctl_item_advise(item, "%s", ctl_phrase(p->s, PHRASE_AFTER_UPGRADE));
    if (ctl_failing(p->s, TOPIC_PIN).count > 0 && !p->s->ignores[TOPIC_PIN]) {
        ctl_item_advise(item, "This build does not pin the newest generation.");
    }
    if (p->s->is_vulnerable) {
        ctl_item_advise(item, "The vulnerable nodes knew the master secret: rotate it, pin the new "
                              "generation, and have the applications move.");
        ctl_item_command(item, CTL_BY_OWNER, "rotate");
    } else {
        ctl_item_advise(
            item,
            "If a custodian has left, or approval was switched on, rotate the master secret.");
        ctl_item_command(item, CTL_BY_OPERATOR, "doctor");
    }
    advise_revocation(p, item);
}

static void report_enroll(const struct plan *p) {
    struct ctl_item *item = ctl_report_add(
        p->r, TOPIC_ENROLL, NULL, "Version %" PRIu64 " is not enrolled; the newest is %zu.",
        p->version_id, p->s->version_count);
    ctl_advise_pin(item, p->s);
    ctl_item_advise(item, "%s", ctl_phrase(p->s, PHRASE_BUILD_AND_SEND));
    item->starts_nodes = true;
}

/* Returns true if every silent instance is accounted for, so that its stop can join a registration. */
static bool joins_additions(const struct ctl_survey *s) {
    return ctl_has_additions(s) && ctl_select(s, 0, IS_RUNNING | IS_GONE | IS_LEAVING).count == 0;
}

static void plan(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id) {
    const struct plan p = { .s = s,
                            .r = r,
                            .version_id = version_id,

                            .old = ctl_set_without(ctl_select(s, 0, 0),
                                                   ctl_of_version(s, version_id, 0)),
                            .upgraded = ctl_of_version(s, version_id, IS_WORKING) };
    if (ctl_check_app(s, r) || check_unwanted(&p) || ctl_check_declarations(s, r) ||
        ctl_check_outage(s, r)) {
        return;
    }
    if (version_id > s->version_count && !ctl_has_additions(s)) {
        report_enroll(&p);
        return;
    }
    if (s->versions[version_id].status == AUTH_VERSION_REVOKED) {
        refuse_version(&p, "REVOKED");
        return;
    }
    if ((!joins_revocation(&p) && !joins_additions(s) && ctl_check_unreachable(s, r)) ||
        ctl_check_secret(s, r) || check_new_nodes(&p)) {
        return;
    }
    if (p.old.count > 0 && (ctl_check_verdicts(s, r, TOPIC_ROTATION) ||
                            ctl_check_verdicts(s, r, TOPIC_FORMER_SECRET) || deprecate(&p) ||
                            ctl_check_backup(s, r) || check_metrics(&p))) {
        return;
    }
    if (ctl_check_additions(s, r)) {
        return;
    }
    const unsigned missing = ctl_select(s, IS_LEAVING, 0).count > 0 ? 0 : missing_count(&p);
    const unsigned working = ctl_select(s, IS_WORKING, 0).count;
    if (missing > 0) {
        deploy(&p, missing);
    } else if (ctl_check_shares(s, r, version_id, false)) {
        return;
    } else if (p.old.count > 0) {
        retire(&p, working > ctl_wanted_count(s) ? working - ctl_wanted_count(s) : 0);
    } else if (s->versions[version_id].status != AUTH_VERSION_ENROLLED) {
        refuse_version(
            &p, "DEPRECATED"); /* Revoking the others would leave no version that can start. */
    } else if (!prove(&p)) {
        finish(&p);
    }
}

void ctl_plan_upgrade(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id) {
    const struct ctl_set crashed =
        ctl_set_without(ctl_select(s, IS_GONE, IS_RUNNING), ctl_of_version(s, version_id, 0));
    plan(s, r, version_id);
    /* After the stop on chain, nothing would show that enclave any more. */
    if (s->registry.is_app_registry && crashed.count > 0 && r->at[0].change_count > 0) {
        ctl_item_advise(&r->at[0], "If an old node of --gone has crashed, its slot restarts the "
                                   "old image. Check with `tools/host/enclaves list HOST`, and "
                                   "free that slot with `tools/host/enclaves stop URL`.");
    }
}
