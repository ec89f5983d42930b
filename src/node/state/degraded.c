/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether the node is degraded, and says what fails and what to do (degraded.h). */
#include "state/degraded.h"

#include <inttypes.h>
#include <stdio.h>

#include "ethereum/sources.h"

#define SAY(field, ...) (void)snprintf(field, sizeof(field), __VA_ARGS__)
#define RUNBOOKS "docs/operators/runbooks/"

static void check_majority(const struct state_snapshot *now, const struct wallet *registry,
                           struct state_degradation *out) {
    const struct voters_health *health = &now->replication.health;
    char address[WALLET_TEXT_BYTES];
    /* The end of a restore or takeover founds a voter set, so the earlier voters are not missed. */
    if (now->replication.is_held || (health->can_write && health->can_read)) {
        return;
    }
    out->applies = true;
    SAY(out->detail, "The majority is lost: only %" PRIu32 " of %" PRIu32 " voters are available.",
        health->working_count, health->count);
    SAY(out->fails,
        "%sQUORUM and conditional writes, linearizable reads, and changes of named keys and "
        "secrets fail. "
        "%s and plain reads work.",
        health->can_read
            ? ""
            : "Signing, decryption and every other use of named keys and secrets fail. ",
        health->can_read ? "Signing, decryption, derivations" : "Derivations");
    if (health->lifeless[0] == '\0') {
        SAY(out->action,
            "Restart no node, and stop none on chain yet: the other voters may still be running. "
            "Check their status and their network. See " RUNBOOKS "quorum-lost.md.");
        return;
    }
    SAY(out->action,
        "Restart no node. Run novakmsctl recovery status: if the others serve, only this node is "
        "cut off. New nodes at other URLs do not help; see " RUNBOOKS
        "quorum-lost.md. If the platform "
        "confirms that these instances have exited, stop them on chain, which is "
        "final: " STATE_STOP_FORMAT,
        health->lifeless, wallet_format(registry, address));
}

static void check_restore(const struct state_snapshot *now, struct state_degradation *out) {
    out->applies = now->replication.awaits_restore;
    if (out->applies) {
        SAY(out->detail, "The node has the master secret, but not the data.");
        SAY(out->fails,
            "Reads, writes, and every use of named keys and secrets fail. Derivations work.");
        SAY(out->action, "Run novakmsctl recover. See docs/operators/recovery.md.");
    }
}

/* An error may quote a server. */
static void make_printable(char *text) {
    for (char *at = text; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~') {
            *at = '?';
        }
    }
}

static void check_odyn(const struct state_snapshot *now, struct state_degradation *out) {
    out->applies = now->odyn_failure[0] != '\0';
    if (out->applies) {
        SAY(out->detail, "The runtime's key service fails. %s", now->odyn_failure);
        make_printable(out->detail);
        SAY(out->fails, "The node cannot attest itself, or give the master secret to a new node. "
                        "Every call fails when its TLS credential expires.");
        SAY(out->action, "Take a backup now. Start a replacement, and keep this node running until "
                         "the replacement serves. See " RUNBOOKS "odyn-unreachable.md.");
    }
}

static void check_chain(struct state_status *status, bool has_sources, uint64_t now_ms,
                        struct state_degradation *out) {
    struct state_chain_view view;
    state_status_chain(status, &view);
    if (view.stale_at_ms == 0 || now_ms < view.stale_at_ms) {
        return;
    }
    out->applies = true;
    const char *guess =
        has_sources ? "the sources are slow or behind" : "the light client is slow or behind";
    SAY(out->detail, "The view of the chain is stale: %s.",
        view.failure.text[0] == '\0' ? guess : view.failure.text);
    make_printable(out->detail);
    SAY(out->fails,
        "New callers may be refused, and revocations are missed. Every call fails when the view "
        "expires, in %" PRIu64 " s.",
        view.expires_at_ms > now_ms ? (view.expires_at_ms - now_ms) / 1000 : 0);
    SAY(out->action, "Take a backup now, restart no node, and check %s.",
        has_sources ? "the chain sources. See " RUNBOOKS "chain-source-failed.md"
                    : "the light client's upstream servers. See " RUNBOOKS "slow-light-client.md");
}

static void check_halt(const struct sources *sources, uint64_t now_ms,
                       struct state_degradation *out) {
    const uint64_t until_ms = sources_halt_until_ms(sources);
    out->applies = until_ms != 0;
    if (out->applies) {
        SAY(out->detail,
            "Every chain source has reported that the chain has halted, or is catching up.");
        SAY(out->fails,
            "No node can join, and approvals, rotations, restores and owners' changes fail, except "
            "disabling a key. Applications work for another %" PRIu64 " s, if no source fails.",
            until_ms > now_ms ? (until_ms - now_ms) / 1000 : 0);
        SAY(out->action, "Take a backup now, and restart no node and no application. See " RUNBOOKS
                         "chain-halted.md.");
    }
}

void state_degraded_read(const struct state_snapshot *now, struct state_status *status,
                         uint64_t now_ms, struct state_degraded *out) {
    const struct state_status_cfg *cfg = state_status_cfg(status);
    struct state_degradation *majority = &out->at[DEGRADED_MAJORITY_LOST];
    struct state_degradation *chain = &out->at[DEGRADED_CHAIN_STALE];
    struct state_degradation *restore = &out->at[DEGRADED_AWAITING_RESTORE];
    struct state_degradation *odyn = &out->at[DEGRADED_ODYN_UNREACHABLE];
    struct state_degradation *halt = &out->at[DEGRADED_CHAIN_HALTED];
    *halt = (struct state_degradation){ .cause = "chain_halted" };
    *odyn = (struct state_degradation){ .cause = "odyn_unreachable" };
    *restore = (struct state_degradation){ .cause = "awaiting_restore" };
    *majority = (struct state_degradation){ .cause = "majority_lost" };
    *chain = (struct state_degradation){ .cause = "chain_stale" };
    if (now->serving) {
        check_majority(now, &cfg->app_registry, majority);
        check_chain(status, cfg->sources != NULL, now_ms, chain);
        check_halt(cfg->sources, now_ms, halt);
        check_restore(now, restore);
        check_odyn(now, odyn);
    }
    out->is_any =
        majority->applies || chain->applies || restore->applies || odyn->applies || halt->applies;
}
