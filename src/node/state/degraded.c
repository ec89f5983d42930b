/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether the node is degraded, and says what fails and what to do (degraded.h). */
#include "state/degraded.h"

#include <inttypes.h>
#include <stdio.h>

#include "replica/voters.h"

#define SAY(field, ...) (void)snprintf(field, sizeof(field), __VA_ARGS__)
#define RUNBOOKS "docs/operators/runbooks/"

static void check_majority(const struct state_shared *shared, const struct wallet *registry,
                           struct state_degradation *out) {
    struct voters_health health;
    uint8_t hold[REPLICA_HOLD_BYTES];
    char address[WALLET_TEXT_BYTES];
    (void)state_store_lock(shared->kv);
    replica_health(shared->replica, &health);
    /* The end of a restore or takeover founds a voter set, so the earlier voters are not missed. */
    const bool is_held = replica_is_held(shared->replica, hold);
    state_store_unlock(shared->kv, false);
    if (is_held || (health.can_write && health.can_read)) {
        return;
    }
    out->applies = true;
    SAY(out->detail, "The majority is lost: only %" PRIu32 " of %" PRIu32 " voters are available.",
        health.working_count, health.count);
    SAY(out->fails,
        "%sQUORUM and conditional writes, linearizable reads, and changes of named keys and "
        "secrets fail. "
        "%s and plain reads work.",
        health.can_read
            ? ""
            : "Signing, decryption and every other use of named keys and secrets fail. ",
        health.can_read ? "Signing, decryption, derivations" : "Derivations");
    if (health.lifeless[0] == '\0') {
        SAY(out->action,
            "Restart no node, and stop none on chain yet: the other voters may still be running. "
            "Check their status and their network. See " RUNBOOKS "quorum-lost.md.");
        return;
    }
    SAY(out->action,
        "Restart no node. Run novakmsctl recovery status: if the others serve, only this node is "
        "cut off. New nodes alone do not help; see " RUNBOOKS "quorum-lost.md. If the platform "
        "confirms that these instances have exited, stop them on chain, which is "
        "final: " STATE_STOP_FORMAT,
        health.lifeless, wallet_format(registry, address));
}

static void check_restore(const struct state_shared *shared, struct state_degradation *out) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    (void)state_store_lock(shared->kv);
    out->applies = replica_is_held(shared->replica, hold) && !replica_hold_is_takeover(hold);
    state_store_unlock(shared->kv, false);
    if (out->applies) {
        SAY(out->detail, "The node has the master secret, but not the data.");
        SAY(out->fails,
            "Reads, writes, and every use of named keys and secrets fail. Derivations work.");
        SAY(out->action, "Run novakmsctl recover. See docs/operators/recovery.md.");
    }
}

static void check_chain(struct state_status *status, uint64_t now_ms,
                        struct state_degradation *out) {
    struct state_chain_view view;
    state_status_chain(status, &view);
    if (view.stale_at_ms == 0 || now_ms < view.stale_at_ms) {
        return;
    }
    out->applies = true;
    SAY(out->detail, "The view of the chain is stale: %s.",
        view.failure.text[0] == '\0' ? "the light client is slow or behind" : view.failure.text);
    for (char *at = out->detail; *at != '\0'; at++) { /* The error may quote the light client. */
        if (*at < ' ' || *at > '~') {
            *at = '?';
        }
    }
    SAY(out->fails,
        "New callers may be refused, and revocations are missed. Every call fails when the view "
        "expires, in %" PRIu64 " s.",
        view.expires_at_ms > now_ms ? (view.expires_at_ms - now_ms) / 1000 : 0);
    SAY(out->action,
        "Take a backup now, restart no node, and check the light client's upstream servers. "
        "See " RUNBOOKS "slow-light-client.md.");
}

void state_degraded_read(const struct state_shared *shared, struct state_status *status,
                         uint64_t now_ms, struct state_degraded *out) {
    const struct state_status_cfg *cfg = state_status_cfg(status);
    struct state_degradation *majority = &out->at[DEGRADED_MAJORITY_LOST];
    struct state_degradation *chain = &out->at[DEGRADED_CHAIN_STALE];
    struct state_degradation *restore = &out->at[DEGRADED_AWAITING_RESTORE];
    struct status why;
    *restore = (struct state_degradation){ .cause = "awaiting_restore" };
    *majority = (struct state_degradation){ .cause = "majority_lost" };
    *chain = (struct state_degradation){ .cause = "chain_stale" };
    if (state_readiness_reason(cfg->readiness, &why)) {
        check_majority(shared, &cfg->app_registry, majority);
        check_chain(status, now_ms, chain);
        check_restore(shared, restore);
    }
    out->is_any = majority->applies || chain->applies || restore->applies;
}
