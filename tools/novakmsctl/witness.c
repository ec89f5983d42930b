/* SPDX-License-Identifier: Apache-2.0 */
#include "witness.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "auth/rules.h"
#include "base/clock.h"
#include "nodes.h"
#include "output.h"

/* The chain has a block each two seconds, which one server may have before the other. */
#define AGAIN_S 1u

static bool are_equal(const struct auth_instance *a, const struct auth_instance *b) {
    return a->id == b->id && a->version_id == b->version_id &&
           wallet_equal(&a->wallet, &b->wallet) && strcmp(a->url, b->url) == 0;
}

/* The first member of one list that the other does not have so; NULL when there is none. */
static const struct auth_instance *find_other(const struct registry_members *one,
                                              const struct registry_members *other) {
    for (size_t i = 0; i < one->count; i++) {
        size_t j = 0;
        while (j < other->count && !are_equal(&one->at[i], &other->at[j])) {
            j++;
        }
        if (j == other->count) {
            return &one->at[i];
        }
    }
    return NULL;
}

static enum ctl_exit read_once(struct ctl_witnesses *w, const struct ctl_options *o,
                               struct registry_members *others) {
    struct registry_members *const lists[] = { w->members, others };
    for (size_t i = 0; i < CTL_CHAIN_RPC_COUNT; i++) {
        client_members_close(&w->at[i]);
        enum ctl_exit code = ctl_members_read(o, o->chain_rpc[i], lists[i], &w->at[i]);
        if (code != CTL_DONE) {
            return code;
        }
    }
    return CTL_DONE;
}

static enum ctl_exit read_until_equal(struct ctl_witnesses *w, const struct ctl_options *o,
                                      struct registry_members *others) {
    uint32_t limit_ms = o->where.timeout_ms == 0 ? NOVAKMS_TIMEOUT_DEFAULT_MS : o->where.timeout_ms;
    uint64_t end_ms = clock_mono_ms() + limit_ms;
    for (;;) {
        enum ctl_exit code = read_once(w, o, others);
        const struct auth_instance *first = find_other(w->members, others);
        const struct auth_instance *second = find_other(others, w->members);
        if (code != CTL_DONE || (first == NULL && second == NULL)) {
            return code;
        }
        if (clock_mono_ms() >= end_ms) {
            char wallet[WALLET_TEXT_BYTES];
            ctl_complain(
                "the two servers of --chain-rpc disagree about who is a node: only the %s lists "
                "%s so. Nothing was given.",
                first != NULL ? "first" : "second",
                wallet_format(&(first != NULL ? first : second)->wallet, wallet));
            return CTL_PERMISSION;
        }
        (void)sleep(AGAIN_S);
    }
}

enum ctl_exit ctl_witnesses_init(struct ctl_witnesses *w, const struct ctl_options *o) {
    struct registry_members *others = calloc(1, sizeof(*others));
    w->members = calloc(1, sizeof(*w->members));
    if (w->members == NULL || others == NULL) {
        free(others);
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    enum ctl_exit code = read_until_equal(w, o, others);
    free(others);
    return code;
}

void ctl_witnesses_close(struct ctl_witnesses *w) {
    for (size_t i = 0; i < CTL_CHAIN_RPC_COUNT; i++) {
        client_members_close(&w->at[i]);
    }
    free(w->members);
    w->members = NULL;
}

/* ---- One node ---- */

static RC ask_one(struct registry *registry, const struct wallet *wallet, struct ctl_testimony *out,
                  struct status *why) {
    struct auth_facts facts;
    TRY(registry_lookup(registry, wallet, &facts, why));
    enum auth_verdict verdict = auth_judge(&facts, AUTH_PEER, registry->kms_app_id);
    if (verdict != AUTH_VERDICT_PERMITTED) {
        return FAIL(why, DENIED, "%s", auth_verdict_text(verdict));
    }
    if (facts.version_status != AUTH_VERSION_ENROLLED) {
        return FAIL(why, DENIED, "version %" PRIu64 " is not ENROLLED any more",
                    facts.instance.version_id);
    }
    out->version_id = facts.instance.version_id;
    return registry_chain_measurement(registry, out->version_id, out->measurement, why);
}

enum ctl_exit ctl_witnesses_ask(const struct ctl_witnesses *w, const struct wallet *wallet,
                                struct ctl_testimony *out) {
    struct ctl_testimony all[CTL_CHAIN_RPC_COUNT] = { 0 };
    for (size_t i = 0; i < CTL_CHAIN_RPC_COUNT; i++) {
        struct status why = { 0 };
        char text[WALLET_TEXT_BYTES];
        struct rc rc = ask_one(w->at[i].source, wallet, &all[i], &why);
        if (rc.err != E_OK) {
            status_complete(&why, rc);
            ctl_complain("the node %s must not get a share: %s.", wallet_format(wallet, text),
                         why.text);
            return rc.err == E_DENIED ? CTL_PERMISSION : CTL_UNAVAILABLE;
        }
    }
    *out = all[0];
    if (all[0].version_id != all[1].version_id ||
        !span_equal((struct span){ all[0].measurement, CHAIN_MEASUREMENT_BYTES },
                    (struct span){ all[1].measurement, CHAIN_MEASUREMENT_BYTES })) {
        ctl_complain(
            "the two servers of --chain-rpc disagree about the node's code. Nothing was given.");
        return CTL_PERMISSION;
    }
    return CTL_DONE;
}
