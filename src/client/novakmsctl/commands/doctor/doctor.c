/* SPDX-License-Identifier: Apache-2.0 */
/* Runs doctor once, and follows an upgrade or a recovery from step to step (doctor.h). */
#include "novakmsctl/commands/doctor/doctor.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/text.h"
#include "novakmsctl/commands/cluster/build_files.h"
#include "novakmsctl/commands/doctor/candidates.h"
#include "novakmsctl/commands/doctor/checks.h"
#include "novakmsctl/commands/doctor/client_ports.h"
#include "novakmsctl/commands/doctor/observe.h"
#include "novakmsctl/commands/doctor/origin.h"
#include "novakmsctl/commands/doctor/saved.h"
#include "novakmsctl/commands/doctor/show.h"
#include "novakmsctl/commands/doctor/shutdown.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/transaction.h"
#include "novakmsctl/trust/trust.h"

/* The pause grows while the step stays. Each survey costs every node an attestation document, and a dozen calls
 * to a provider. It reaches the first limit within a minute, and the second after half an hour. */
#define EARLY_PAUSE_S_MAX 10
#define PAUSE_S_MAX 60
#define WAIT_MS_MAX (7ull * 86400 * 1000)
/* The consecutive failures to read the chain after which the command gives up. */
#define FAILURE_COUNT_MAX 30u

struct run {
    const struct ctl_options *o;
    struct ctl_nodes *nodes;
    struct ctl_saved saved;
    struct ctl_survey survey;
    struct ctl_report report;
    struct ctl_item shown; /* The last step that was printed. */
    bool is_shutdown;      /* That step tells the operator to shut nodes down. */
    size_t leaving_count;
    uint64_t leaving_ids[CTL_INSTANCE_COUNT_MAX]; /* See IS_LEAVING. */
    struct ctl_urls named;                        /* What is left of --add. */
    struct wallet extra;                          /* See IS_EXTRA. Zero: none. */
    struct ctl_shutdown shutdown;
};

uint64_t ctl_upgrade_version(const struct ctl_options *o) {
    uint64_t id = 0;
    return cli_parse_count(o->operands[0], CTL_VERSION_COUNT_MAX, &id) ? id : 0;
}

/* ---- What the operator has declared ---- */

static bool is_listed(const char *const *lists, const char *word) {
    for (size_t i = 0; i < CTL_DOCTOR_LIST_COUNT_MAX && lists[i] != NULL; i++) {
        struct span left = text_setting(lists[i]);
        struct span item = SPAN_EMPTY;
        while (text_next(&left, &item)) {
            if (text_is(item, word)) {
                return true;
            }
        }
    }
    return false;
}

/* Returns a listed number that is above the limit, or 0. */
static uint64_t find_above(const char *const *lists, uint64_t limit) {
    for (size_t i = 0; i < CTL_DOCTOR_LIST_COUNT_MAX && lists[i] != NULL; i++) {
        struct span left = text_setting(lists[i]);
        struct span item = SPAN_EMPTY;
        uint64_t number = 0;
        while (text_next(&left, &item)) {
            if (bytes_parse_decimal(item, UINT64_MAX, &number).err == E_OK && number > limit) {
                return number;
            }
        }
    }
    return 0;
}

static bool has_change(const struct ctl_item *item, struct ctl_change change) {
    for (size_t i = 0; i < item->change_count; i++) {
        if (item->changes[i].kind == change.kind && item->changes[i].id == change.id &&
            wallet_equal(&item->changes[i].wallet, &change.wallet)) {
            return true;
        }
    }
    return false;
}

static void declare(const struct run *run, struct ctl_instance *node) {
    char id[24] = "";
    ctl_append(id, sizeof(id), "%" PRIu64, node->id);
    node->traits |= is_listed(run->o->doctor.gone, id) ? IS_GONE : 0U;
    node->traits |= is_listed(run->o->doctor.give_up, id) ? IS_GIVEN_UP : 0U;
    for (size_t i = 0; i < run->leaving_count; i++) {
        node->traits |= run->leaving_ids[i] == node->id ? IS_LEAVING : 0U;
    }
    node->traits |= ctl_shutdown_has_stopped(&run->shutdown, node->id) ? IS_LEAVING : 0U;
    node->traits |=
        !wallet_is_zero(&run->extra) && wallet_equal(&node->wallet, &run->extra) ? IS_EXTRA : 0U;
    /* An interrupted upgrade keeps collecting its stops for one batch. */
    if (run->o->command->id == CTL_UPGRADE && node->version_id != ctl_upgrade_version(run->o) &&
        ctl_instance_is(node, IS_GONE, 0)) {
        node->traits |= IS_LEAVING;
    }
}

/* The extra node is the first enclave that takes the place of an old node when enough new ones serve. */
static void find_extra(struct run *run) {
    const struct ctl_survey *s = &run->survey;
    const uint64_t version_id = ctl_upgrade_version(run->o);
    if (!s->wants_revocation || s->is_vulnerable || ctl_select(s, IS_EXTRA, 0).count > 0 ||
        ctl_of_version(s, version_id, IS_WORKING).count < ctl_wanted_count(s)) {
        return;
    }
    for (size_t i = 0; i < s->candidate_count; i++) {
        const struct ctl_candidate *c = &s->candidates[i];
        if (c->state == CTL_CANDIDATE_VERIFIED && !c->is_named &&
            ctl_set_without(ctl_displaced(s, c), ctl_of_version(s, version_id, 0)).count > 0) {
            run->extra = c->wallet;
            return;
        }
    }
}

/* ---- One look at the cluster ---- */

static RC observe(struct run *run, struct status *why) {
    const struct ctl_options *o = run->o;
    struct ctl_survey *s = &run->survey;
    TRY(ctl_observe(o, run->nodes, s, why));
    if (!s->registry.is_app_registry) {
        return OK;
    }
    TRY(ctl_observe_candidates(o, run->nodes, &run->named, s, why));
    /* An upgrade needs the ports only while old and new nodes serve. */
    const unsigned main_count =
        ctl_of_version(s, ctl_main_version(s, IS_WORKING, 0), IS_WORKING).count;
    const bool checks_ports = o->command->id == CTL_UPGRADE
                                  ? main_count < ctl_select(s, IS_WORKING, 0).count
                                  : o->command->id == CTL_DOCTOR && !o->doctor.is_new_cluster;
    return checks_ports && !s->ignores[TOPIC_CLIENT_PORT] ? ctl_observe_client_ports(o, s) : OK;
}

static RC examine(struct run *run, struct status *why) {
    const struct ctl_options *o = run->o;
    struct ctl_survey *s = &run->survey;
    memset(s, 0, sizeof(*s));
    s->is_code_pinned = ctl_trust_is_chosen(o->trust);
    s->is_vulnerable = o->doctor.is_vulnerable;
    s->has_stop_program = o->doctor.stop_with != NULL;
    s->node_count = ctl_node_count(o);
    s->is_giving_up = o->doctor.give_up[0] != NULL;
    for (size_t i = 0; i < TOPIC_COUNT; i++) {
        s->ignores[i] = is_listed(o->doctor.ignore, ctl_topics[i].id);
    }
    *why = (struct status){ 0 };
    const struct rc rc = observe(run, why);
    status_complete(why, rc);
    if (rc.err != E_OK) {
        memset(&run->saved, 0, sizeof(run->saved));
        return rc;
    }
    for (size_t i = 0; i < s->count; i++) {
        declare(run, &s->at[i]);
    }
    ctl_saved_note(&run->saved, run->nodes, s);
    s->wants_revocation = o->doctor.revoke || o->doctor.revoke_newer[0] != NULL;
    s->unknown_version_id = find_above(o->doctor.revoke_newer, s->version_count);
    for (size_t i = 1; i <= s->version_count; i++) {
        char id[24] = "";
        ctl_append(id, sizeof(id), "%zu", i);
        s->versions[i].is_unwanted = is_listed(o->doctor.revoke_newer, id);
    }
    ctl_judge_candidates(s, o->command->id == CTL_UPGRADE ? ctl_upgrade_version(o) : 0);
    run->report.count = 0;
    if (o->doctor.is_new_cluster) {
        ctl_observe_origin(o, run->nodes, s);
        ctl_check_new_cluster(s, &run->report);
    } else if (o->command->id == CTL_DOCTOR) {
        ctl_check_all(s, &run->report);
    } else if (o->command->id == CTL_RECOVER) {
        ctl_plan_recovery(s, &run->report);
    } else {
        find_extra(run);
        ctl_plan_upgrade(s, &run->report, ctl_upgrade_version(o));
    }
    ctl_report_finish(s, &run->report);
    return OK;
}

static enum ctl_exit give_up(const struct run *run, const struct status *why) {
    (void)ctl_transactions_write(run->o, NULL, 0); /* The command fails either way. */
    ctl_complain("nothing can be checked, because the registry cannot be read: %s", why->text);
    return why->code == STATUS_NOT_FOUND ? CTL_NOT_FOUND : CTL_UNAVAILABLE;
}

/* ---- Following a procedure ---- */

static bool is_executed(const struct ctl_survey *s, struct ctl_change change) {
    if (change.kind == CTL_ENROLL_VERSION) {
        return change.id <= s->version_count;
    }
    if (change.kind == CTL_REGISTER_NODE || change.kind == CTL_FUND_NODE) {
        return ctl_find_wallet(s, wallet_span(&change.wallet)) < s->count;
    }
    if (change.kind != CTL_STOP_INSTANCE) {
        return s->versions[change.id].status ==
               (change.kind == CTL_REVOKE_VERSION ? AUTH_VERSION_REVOKED : AUTH_VERSION_DEPRECATED);
    }
    for (size_t i = 0; i < s->count; i++) {
        if (s->at[i].id == change.id) {
            return false;
        }
    }
    return true;
}

/* Returns true if a transaction that was shown is neither executed nor due any more. */
static bool is_withdrawn(const struct run *run) {
    for (size_t i = 0; i < run->shown.change_count; i++) {
        const struct ctl_change change = run->shown.changes[i];
        if (!has_change(&run->report.at[0], change) && !is_executed(&run->survey, change)) {
            return true;
        }
    }
    return false;
}

static bool is_shown(const struct run *run) {
    const struct ctl_item *step = &run->report.at[0];
    bool is_same = step->change_count == run->shown.change_count &&
                   strcmp(step->detail, run->shown.detail) == 0 &&
                   strcmp(step->action, run->shown.action) == 0;
    for (size_t i = 0; is_same && i < step->change_count; i++) {
        is_same = has_change(&run->shown, step->changes[i]);
    }
    for (size_t i = 0; is_same && i < CTL_LINE_COUNT_MAX; i++) {
        is_same = strcmp(step->lines[i].words, run->shown.lines[i].words) == 0;
    }
    return is_same;
}

static time_t next_pause_s(time_t last_s, uint64_t waited_ms) {
    const time_t tenth_s = (time_t)(waited_ms / 10000);
    if (last_s < EARLY_PAUSE_S_MAX || tenth_s > last_s) {
        return last_s < PAUSE_S_MAX ? last_s + 1 : PAUSE_S_MAX;
    }
    return last_s;
}

/* Returns when the step has changed, or after printing an error. */
static enum ctl_exit await_change(struct run *run) {
    const uint64_t began_at_ms = clock_mono_ms();
    struct timespec pause = { 0 };
    unsigned failure_count = 0;
    while (clock_mono_ms() - began_at_ms < WAIT_MS_MAX) {
        struct status why;
        pause.tv_sec = next_pause_s(pause.tv_sec, clock_mono_ms() - began_at_ms);
        (void)nanosleep(&pause, NULL);
        struct rc rc = examine(run, &why);
        if (rc.err == E_OK && is_withdrawn(run)) {
            rc =
                examine(run, &why); /* A node may have been shut down halfway through the survey. */
        }
        if (rc.err == E_OK && failure_count > 0 && run->shown.topic == TOPIC_SAVE) {
            ctl_warn("the nodes were not watched for a while, so save their data again.");
        }
        failure_count = rc.err == E_OK ? 0 : failure_count + 1;
        if (failure_count == 0 && !is_shown(run)) {
            return CTL_DONE;
        }
        if (failure_count == 1) {
            ctl_warn("warning: the step above is not being checked: %s", why.text);
        }
        if (failure_count == FAILURE_COUNT_MAX) {
            return give_up(run, &why);
        }
    }
    ctl_complain("this step has not finished in 7 days; repeat the command to continue.");
    return CTL_UNAVAILABLE;
}

/* Returns true for the steps that may come between the shutdown of a node and the transaction that stops it. */
static bool is_interlude(const struct ctl_survey *s, enum ctl_topic topic) {
    return topic == TOPIC_NOT_READY || topic == TOPIC_SHARE_MISSING ||
           (s->registry.is_app_registry && (topic == TOPIC_UNREGISTERED || topic == TOPIC_REVOKE));
}

static void remember(struct run *run) {
    const struct ctl_survey *s = &run->survey;
    const struct ctl_item *step = &run->report.at[0];
    run->shown = *step;
    run->is_shutdown = step->topic == TOPIC_STOP && ctl_select(s, IS_GIVEN_UP, 0).count == 0;
    run->leaving_count = 0;
    /* With --stop-with, only that program's success shows that a silent node has exited. */
    for (size_t i = 0; run->o->doctor.stop_with == NULL && i < s->count; i++) {
        const struct ctl_change stop = { .kind = CTL_STOP_INSTANCE, .id = s->at[i].id };
        const bool is_down = ctl_instance_is(&s->at[i], IS_LEAVING, IS_RUNNING);
        if (run->is_shutdown ? has_change(step, stop) : is_down && is_interlude(s, step->topic)) {
            run->leaving_ids[run->leaving_count++] = s->at[i].id;
        }
    }
}

/* Does a step stop with --stop-with. Sets *has_changed, and shuts nothing down, if the step is no longer due after
 * the operator's answer. */
static enum ctl_exit shut_down(struct run *run, bool *has_changed) {
    const struct ctl_item *step = &run->report.at[0];
    struct status why;
    if (run->o->doctor.stop_with == NULL || step->topic != TOPIC_STOP || !run->is_shutdown) {
        return CTL_DONE;
    }
    if (ctl_shutdown_needs_consent(&run->shutdown, &run->survey, step)) {
        if (!ctl_shutdown_ask(&run->shutdown, run->o, &run->survey, step)) {
            return CTL_OTHER;
        }
        if (examine(run, &why).err != E_OK) {
            return give_up(run, &why);
        }
        *has_changed = !is_shown(run);
    }
    return *has_changed ? CTL_DONE : ctl_shutdown_run(&run->shutdown, run->o, &run->survey, step);
}

/* With --stop-with, --revoke is given before the upgrade has begun, so it is no decision yet. */
static enum ctl_exit confirm_revocation(struct run *run) {
    struct status why;
    if (run->o->doctor.stop_with == NULL || run->report.at[0].topic != TOPIC_REVOKE ||
        run->survey.is_vulnerable || run->shutdown.is_confirmed[true]) {
        return CTL_DONE;
    }
    if (ctl_transactions_write(run->o, NULL, 0) != CTL_DONE ||
        !ctl_shutdown_ask_to_revoke(&run->shutdown, run->o)) {
        return CTL_OTHER;
    }
    return examine(run, &why).err == E_OK ? CTL_DONE : give_up(run, &why);
}

static enum ctl_exit follow(struct run *run) {
    const struct ctl_options *o = run->o;
    const struct ctl_item *step = &run->report.at[0];
    for (bool is_first = true;; is_first = false) {
        CTL_TRY(confirm_revocation(run));
        if (is_withdrawn(run)) {
            printf("The cluster has changed. Do not act on the transactions above; cancel them if "
                   "they are queued.\n\n");
        }
        CTL_TRY(ctl_show_step(o, &run->survey, step));
        if (step->is_last || o->json || o->doctor.once) {
            return CTL_DONE;
        }
        /* Later, an instance is often silent for a moment, because it has just been registered. */
        if (step->needs_decision && (is_first || step->topic == TOPIC_RESTART)) {
            ctl_complain("the next step needs your decision.");
            return CTL_OTHER;
        }
        bool has_changed = false;
        remember(run);
        CTL_TRY(shut_down(run, &has_changed));
        if (has_changed) {
            continue;
        }
        printf("Waiting. Use another terminal, %s.\n\n",
               step->topic == TOPIC_SAVE || (step->topic == TOPIC_STOP && !run->is_shutdown)
                   ? "and leave this command running"
                   : "or interrupt this command and repeat it later");
        CTL_TRY(ctl_finish(CTL_DONE)); /* Flushes, and fails if nobody reads the output any more. */
        CTL_TRY(await_change(run));
    }
}

/* ---- upgrade --pin ---- */

/* Returns a part of *rule, or NULL. Omits an entry that the pin implies, which custodians would have to review. */
static const struct rotation_review *next_review(const struct ctl_survey *s,
                                                 struct custody_rule *rule) {
    const struct ctl_set holders = ctl_select(s, IS_MEMBER | HAS_SECRET, IS_GONE);
    if (!ctl_agreed_rule(s, rule)) {
        return NULL;
    }
    if (rule->review.last_entry <= s->at[ctl_set_first(&holders)].generation) {
        rule->review.last_entry = 0;
    }
    return &rule->review;
}

static enum ctl_exit pin(const struct run *run) {
    const struct ctl_survey *s = &run->survey;
    const char *hash = s->is_head_old ? NULL : ctl_agreed_generation(s);
    if (ctl_upgrade_version(run->o) <= s->version_count) {
        ctl_complain("--pin prepares the next version, which is %zu.", s->version_count + 1);
        return CTL_USAGE;
    }
    if (hash == NULL) {
        ctl_complain(
            "nothing was pinned. The generation to pin is not known until every node "
            "responds, proves its code and uses the same confirmed generation, and no rotation is "
            "pending. Run `novakmsctl doctor`.");
        return CTL_OTHER;
    }
    struct custody_rule rule = { 0 };
    const struct ctl_build_pin next = { .folder = ctl_folder_find(run->o->cluster.path),
                                        .cluster = &s->contracts,
                                        .hash = hash,
                                        .review = next_review(s, &rule),
                                        .now_unix_s = s->now_unix_s };
    if (!ctl_build_pin(&next)) {
        return CTL_OTHER;
    }
    printf("The build pins %s, which must be from a rotation that you ran, or generation 0's. "
           "%s\n",
           hash,
           next.folder->exists ? "Build it with `tools/release/enclave --config`."
                               : "Review it with `git diff`, and commit it.");
    return CTL_DONE;
}

/* A build needs no pin before the first rotation. */
static void compare_folder(const struct run *run) {
    const struct ctl_survey *s = &run->survey;
    const char *hash = ctl_agreed_generation(s);
    if (s->registry.is_app_registry) {
        ctl_folder_compare(ctl_folder_find(run->o->cluster.path), &s->contracts,
                           hash != NULL && strcmp(hash, s->secret_hash) != 0 ? hash : NULL);
    }
}

/* ---- The command ---- */

/* Returns false after an error message. */
static bool check_registry(const struct run *run) {
    const struct ctl_options *o = run->o;
    const bool adds = o->doctor.add[0] != NULL;
    const struct ctl_recognition *registry = &run->survey.registry;
    if ((!adds && o->doctor.stop_with == NULL) ||
        (registry->is_app_registry && !registry->is_refused)) {
        return true;
    }
    if (registry->kind != CTL_REGISTRY_OTHER) {
        ctl_complain("--%s needs the released contracts, but %s. %s", adds ? "add" : "stop-with",
                     registry->text,
                     registry->is_refused ? ctl_recognition_advice(registry)
                                          : "Repeat the command.");
        return false;
    }
    ctl_complain(
        "--%s is only for a cluster on the released AppRegistry, but %s. On the Nova platform, "
        "deploy and shut down instances there, and leave the option out.",
        adds ? "add" : "stop-with", registry->text);
    return false;
}

static void run_close(struct run **run) {
    free(*run);
}

enum ctl_exit ctl_doctor(const struct ctl_options *o, struct ctl_nodes *nodes) {
    if (o->where.rpc_url == NULL || ctl_cluster_of_options(o).kms_app_id == 0) {
        ctl_complain("%s needs a cluster on chain: --cluster FILE, or --registry 0x..., "
                     "--kms-app-id and --rpc-url.",
                     o->command->name);
        return CTL_USAGE;
    }
    AUTO(run_close) struct run *run = calloc(1, sizeof(*run));
    struct status why;
    if (run == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    run->o = o;
    run->nodes = nodes;
    if (o->where.attestation_root != NULL) {
        ctl_warn("warning: --attestation-root or its variable is set: this is only for tests.");
    }
    const bool has_urls = ctl_urls_of_options(o, &run->named);
    ASSERT(has_urls); /* The command's check has read them. */
    if (examine(run, &why).err != E_OK) {
        return give_up(run, &why);
    }
    if (!check_registry(run)) {
        return CTL_USAGE;
    }
    if (ctl_select(&run->survey, IS_MEMBER | IS_STRICT, 0).count > 0) {
        ctl_build_expect_strict(ctl_folder_find(o->cluster.path),
                                &run->survey.contracts.kms_registry);
    }
    if (o->doctor.pins) {
        return pin(run);
    }
    compare_folder(run);
    return o->command->id == CTL_DOCTOR ? ctl_show_report(o, &run->survey, &run->report)
                                        : follow(run);
}
