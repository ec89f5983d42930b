/* SPDX-License-Identifier: Apache-2.0 */
/* The rotate command: asks the nodes, takes the next step, and waits for the others' steps (rotate.h). */
#include "novakmsctl/commands/rotate/rotate.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/rotate/rotate_request.h"
#include "novakmsctl/commands/rotate/rotate_show.h"
#include "novakmsctl/common/output.h"

/* The pause between polls doubles while nothing changes. A poll makes three calls, and a node allows 20 a
 * second without a certificate. */
#define PAUSE_MS_MIN 250u
#define PAUSE_MS_MAX 2000u
#define WAIT_MS_MAX (7ull * 86400 * 1000)
/* Nodes may be replaced while the custodians take their time, so the registry is read again. */
#define REOPEN_MS 60000u
/* The consecutive polls without any response after which the command gives up. */
#define FAILURE_COUNT_MAX 30u

/* A run of the command. */
struct run {
    const struct ctl_options *o;
    struct ctl_nodes *nodes;
    struct ctl_rotation state;
    uint32_t goal; /* The generation that all nodes are to use. */
    uint64_t opened_at_ms;
    uint32_t pause_ms;
    char *shown;                      /* The step's description that was printed last, or NULL. */
    struct generation_entry followed; /* The last pending generation; its number is 0 if none. */
};

static void run_close(struct run *run) {
    free(run->shown);
    run->shown = NULL;
}

static bool check_options(const struct ctl_options *o) {
    const bool is_other = o->rotate.status_only || o->rotate.abandon || o->rotate.skip != NULL;
    if ((o->rotate.status_only && o->rotate.abandon) ||
        (o->rotate.skip != NULL && (o->rotate.status_only || o->rotate.abandon))) {
        ctl_complain("--status, --abandon and --skip exclude each other.");
    } else if (o->generation.is_given && (is_other || o->generation.number == 0)) {
        ctl_complain(
            "--generation is the generation to rotate to: 1 or more, and not with --status, "
            "--abandon or --skip.");
    } else if (o->rotate.skip != NULL && o->permission != NULL) {
        ctl_complain("only KMSRegistry's owner can skip an entry; a permission does not allow it.");
    } else {
        return true;
    }
    return false;
}

/* ---- Asking and showing ---- */

/* Texts and transactions take their addresses from this response. */
static enum ctl_exit check_contracts(const struct run *run) {
    const Novakms__V1__GetRotationResponse *view = run->state.view;
    const struct span registry = { view->kms_registry.data, view->kms_registry.len };
    const struct span generations = { view->generations_contract.data,
                                      view->generations_contract.len };
    return ctl_cluster_file_check(run->o->cluster.file, registry, generations) ? CTL_DONE
                                                                               : CTL_PERMISSION;
}

/* Updates run->state, which is not usable after an error. */
static enum ctl_exit survey(struct run *run) {
    if (run->nodes->count == 0) {
        ctl_nodes_close(run->nodes);
        run->opened_at_ms = clock_mono_ms();
    }
    CTL_TRY(ctl_recovery_ask(run->o, run->nodes));
    ctl_nodes_ask_rotation(run->nodes);
    if (ctl_rotation_judge(run->nodes, &run->state)) {
        return check_contracts(run);
    }
    for (size_t i = 0; i < run->nodes->count; i++) {
        const struct ctl_answer *answer = &run->nodes->at[i].rotation;
        if (answer->code != NOVAKMS_OK && answer->code != NOVAKMS_UNIMPLEMENTED) {
            return ctl_answer_report(answer);
        }
    }
    ctl_complain("no node supports rotation; upgrade the cluster first.");
    return CTL_OTHER;
}

/* Waits, and asks again. Tolerates that the nodes or the chain do not respond for a while. */
static enum ctl_exit poll_again(struct run *run) {
    enum ctl_exit code = CTL_UNAVAILABLE;
    for (unsigned i = 0; i < FAILURE_COUNT_MAX && code == CTL_UNAVAILABLE; i++) {
        const struct timespec pause = { .tv_sec = run->pause_ms / 1000,
                                        .tv_nsec = (long)(run->pause_ms % 1000) * 1000000L };
        (void)nanosleep(&pause, NULL);
        run->pause_ms = run->pause_ms < PAUSE_MS_MAX ? 2 * run->pause_ms : PAUSE_MS_MAX;
        if (i > 0 || clock_mono_ms() - run->opened_at_ms > REOPEN_MS) {
            ctl_nodes_close(run->nodes);
        }
        code = survey(run);
    }
    return code;
}

static enum ctl_exit show_status(const struct run *run) {
    if (ctl_rotation_write_transaction(run->o, &run->state) != CTL_DONE) {
        return CTL_OTHER;
    }
    if (run->o->json) {
        return ctl_rotation_print_json(run->nodes, &run->state);
    }
    ctl_rotation_show_nodes(stdout, run->nodes);
    printf("\n");
    ctl_rotation_show_step(stdout, run->nodes, &run->state);
    return CTL_DONE;
}

/* Prints the step if it has changed. */
static enum ctl_exit show_progress(struct run *run) {
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    if (out != NULL) {
        ctl_rotation_show_step(out, run->nodes, &run->state);
    }
    if (out == NULL || fclose(out) != 0 || text == NULL) {
        free(text);
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    enum ctl_exit code = CTL_DONE;
    if (run->shown == NULL || strcmp(run->shown, text) != 0) {
        code = ctl_rotation_write_transaction(run->o, &run->state);
        printf("%s\n", text);
        run->pause_ms = PAUSE_MS_MIN;
    }
    free(run->shown);
    run->shown = text;
    return ctl_finish(code); /* Flushes, and fails if nobody reads the output any more. */
}

/* Of two concurrent rotations, the nodes settle on one. Shares of the other are of no use. */
static void follow_pending(struct run *run) {
    if (run->state.pending == NULL) {
        return;
    }
    if (run->followed.number != 0 && !generation_entry_equal(&run->followed, &run->state.entry)) {
        printf(
            "Another rotation was prepared meanwhile, and replaces the one above. Custodians who "
            "have fetched\nmust run `novakmsctl custodian sync --wait` again. Do not send an "
            "earlier transaction.\n\n");
    }
    run->followed = run->state.entry;
}

static enum ctl_exit show_result(const struct run *run) {
    if (run->o->json) {
        return show_status(run);
    }
    ctl_rotation_show_nodes(stdout, run->nodes);
    printf("\nEvery responding node uses generation %" PRIu32 ".\n", run->state.newest);
    if (run->shown != NULL) {
        printf("Record its hash, and its signer from `novakmsctl verify`.\n");
        printf("Take a new backup now. Keys of older generations stay as exposed as they were:\n"
               "applications must move to the new generation themselves.\n");
    }
    return CTL_DONE;
}

/* ---- Rotating ---- */

/* Returns true if every node uses the goal, or a later generation. */
static bool is_reached(const struct run *run) {
    const struct ctl_rotation *state = &run->state;
    const bool is_unsettled =
        state->step == CTL_STEP_REAPPEND || state->step == CTL_STEP_DETACHED ||
        (state->step == CTL_STEP_SWITCHING && state->generation <= state->newest);
    return state->newest >= run->goal && !is_unsettled && !state->is_forked;
}

/* Prints why waiting is of no use and returns true, or returns false. */
static bool refuse_dead_end(const struct run *run) {
    const struct ctl_rotation *state = &run->state;
    if (state->is_forked) {
        ctl_complain("the cluster has forked, so the nodes will not switch; see `novakmsctl rotate "
                     "--status`, and follow "
                     "docs/operators/runbooks/generations.md.");
    } else if (state->step == CTL_STEP_MISSING && state->view->strict != NULL) {
        ctl_complain("no responding node has the secret of entry %" PRIu32
                     " on chain. Custodians submit its shares, or void it if it is wrong; "
                     "see " CTL_WRONG_ENTRY_PAGE ".",
                     state->generation);
    } else if (state->step == CTL_STEP_MISSING) {
        ctl_complain(
            "no responding node has the secret of entry %" PRIu32
            " on chain. Custodians submit its shares, or the owner runs `novakmsctl rotate "
            "--skip %" PRIu32 "` if it was a mistake.",
            state->generation, state->generation);
    } else if (state->step == CTL_STEP_DETACHED) {
        ctl_complain("generation %" PRIu32
                     " is in use, but a recovery would not bring it back; follow "
                     "docs/operators/runbooks/generations.md.",
                     state->generation);
    } else if (state->step == CTL_STEP_BLOCKED && (run->o->json || run->followed.number == 0)) {
        ctl_complain("the cluster cannot rotate now: %s. If you have just sent a transaction, "
                     "nodes notice it only after their next read of the chain.",
                     state->obstacle);
    } else if (state->step == CTL_STEP_IDLE) {
        ctl_complain("generation %" PRIu32
                     " is no longer pending: it was abandoned, or the nodes that "
                     "held it have stopped. Do not append it; start again.",
                     run->goal);
    } else {
        return false;
    }
    return true;
}

/* Follows the rotation to its end. With --json it stops at the first step that is somebody else's. */
static enum ctl_exit watch(struct run *run) {
    const uint64_t deadline_at_ms = clock_mono_ms() + WAIT_MS_MAX;
    while (!is_reached(run)) {
        follow_pending(run);
        if (refuse_dead_end(run)) {
            (void)ctl_rotation_write_transaction(run->o, &run->state);
            return CTL_OTHER;
        }
        if (clock_mono_ms() > deadline_at_ms) {
            ctl_complain(
                "the rotation has not finished in 7 days; repeat the command to continue.");
            return CTL_UNAVAILABLE;
        }
        if (run->state.view->is_development && run->state.step == CTL_STEP_READY) {
            enum ctl_exit code = CTL_DONE;
            (void)ctl_rotation_append(run->nodes, &run->state, &code);
            CTL_TRY(code);
        } else if (run->o->json) {
            return show_status(run);
        } else {
            CTL_TRY(show_progress(run));
        }
        CTL_TRY(poll_again(run));
        if (is_reached(run)) {
            ctl_nodes_close(run->nodes); /* The result must include nodes that joined meanwhile. */
            CTL_TRY(poll_again(run));
        }
    }
    return show_result(run);
}

static enum ctl_exit rotate(struct run *run) {
    const struct ctl_options *o = run->o;
    const struct ctl_rotation *state = &run->state;
    enum ctl_exit code = CTL_DONE;
    run->goal = o->generation.is_given ? o->generation.number : state->generation;
    /* A forked cluster looks idle if the nodes of the lower branch are out of service. */
    if (is_reached(run) || state->is_forked) {
        return watch(run); /* It ends at once, with the result or the refusal. */
    }
    if (run->goal != state->generation &&
        (state->step == CTL_STEP_IDLE || state->pending != NULL)) {
        ctl_complain("the next generation is %" PRIu32 ", not %" PRIu32 ".", state->generation,
                     run->goal);
        return CTL_OTHER;
    }
    if (state->step == CTL_STEP_IDLE) {
        if (!ctl_rotation_prepare(o, run->nodes, state, &code)) {
            return code;
        }
        CTL_TRY(survey(run));
    } else if (o->show_text || o->request != NULL) {
        if (o->request != NULL && refuse_dead_end(run)) {
            return CTL_OTHER;
        }
        if (o->request != NULL) {
            ctl_complain("%s is not written: a rotation is under way, and only its start needs a "
                         "signature. Continue without --request.",
                         o->request);
            return CTL_OTHER;
        }
        ctl_warn("there is nothing to sign: only the start of a rotation needs a signature.");
        return show_status(run);
    }
    return watch(run);
}

/* ---- Abandoning and skipping ---- */

static enum ctl_exit abandon(struct run *run) {
    const struct ctl_rotation *state = &run->state;
    enum ctl_exit code = CTL_DONE;
    if (state->step == CTL_STEP_SWITCHING ||
        (state->pending != NULL && state->pending->generation->is_on_chain)) {
        ctl_complain("generation %" PRIu32 " has been appended, and cannot be abandoned.",
                     state->generation);
        return CTL_OTHER;
    }
    if (state->pending == NULL) {
        return show_status(run);
    }
    if (!ctl_rotation_abandon(run->o, run->nodes, state, &code)) {
        return code;
    }
    CTL_TRY(survey(run));
    if (state->pending != NULL) {
        ctl_warn("another rotation was prepared at the same time; repeat the command to abandon "
                 "that too.");
    }
    return show_status(run);
}

static enum ctl_exit skip(struct run *run) {
    enum ctl_exit code = CTL_DONE;
    bool can_skip = false;
    for (size_t i = 0; i < run->nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&run->nodes->at[i]);
        can_skip = can_skip || (view != NULL && view->strict == NULL);
    }
    if (!can_skip) {
        ctl_complain("this cluster is strict, so only its custodians can void an entry; "
                     "see " CTL_WRONG_ENTRY_PAGE ".");
        return CTL_OTHER;
    }
    if (!ctl_rotation_skip(run->o, run->nodes, &run->state, &code)) {
        return code;
    }
    CTL_TRY(survey(run));
    return show_status(run);
}

enum ctl_exit ctl_rotate(const struct ctl_options *o, struct ctl_nodes *nodes) {
    AUTO(run_close) struct run run = { .o = o, .nodes = nodes, .pause_ms = PAUSE_MS_MIN };
    CTL_TRY(check_options(o) ? survey(&run) : CTL_USAGE);
    if (o->rotate.status_only) {
        return show_status(&run);
    }
    if ((o->show_text || o->request != NULL || o->submitted != NULL) &&
        run.state.view->is_development) {
        ctl_complain("a development node needs no signature; leave out --show-text, --request and "
                     "--submit.");
        return CTL_USAGE;
    }
    if (o->rotate.skip != NULL) {
        return skip(&run);
    }
    return o->rotate.abandon ? abandon(&run) : rotate(&run);
}
