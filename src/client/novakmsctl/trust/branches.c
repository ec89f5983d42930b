/* SPDX-License-Identifier: Apache-2.0 */
/* Asks each node that a client may call for its generations (branches.h). */
#include "novakmsctl/trust/branches.h"

#include <strings.h>

#include "base/text.h"
#include "libnovakms/call/raw.h"
#include "libnovakms/connection/pin.h"
#include "net/dial.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/lines.h"

#define WAIT_DEFAULT_MS 2000u
#define NAME_THE_LINE                                                                          \
    "Add --signer N=0x... with the generation and the signer of the last real rotation, from " \
    "your own records; see docs/operators/runbooks/generations.md."

/* Fills o->compared. timeout_ms is for each of the two rounds of calls; 0 is the client's default. With a pin,
 * only nodes that prove it respond. */
static void ask(const struct ctl_options *o, const struct novakms *client, uint32_t timeout_ms,
                const struct client_pin *pin) {
    struct ctl_options timed = *o;
    timed.where.timeout_ms = timeout_ms;
    struct ctl_nodes *nodes = o->compared;
    ctl_nodes_close(nodes);
    const struct client_members *members = client_members(client);
    if ((members->has_list ? ctl_nodes_open_among(nodes, &timed, members->latest)
                           : ctl_nodes_open(nodes, &timed)) != CTL_DONE) {
        return;
    }
    for (size_t i = 0; i < nodes->count; i++) {
        if (pin != NULL && nodes->at[i].client != NULL) {
            client_set_pin(nodes->at[i].client, pin);
        }
    }
    ctl_nodes_ask(&timed, nodes);
    for (size_t i = 0; i < nodes->count; i++) {
        if (ctl_node_status(&nodes->at[i]) != NULL) { /* It may only have reported its wallet. */
            const struct wallet wallet = ctl_node_wallet(&nodes->at[i]);
            client_restrict(nodes->at[i].client, &wallet, 1, "it has reported another wallet");
        }
    }
    ctl_nodes_ask_rotation(nodes);
}

/* Asks the nodes, unless this command has already done so. */
static enum ctl_lines compare(const struct ctl_options *o, const struct novakms *client) {
    if (o->signer != NULL || client_server_count(client) < 2) {
        return CTL_LINES_SAME;
    }
    if (o->compared->count == 0) {
        ask(o, client, o->where.timeout_ms == 0 ? WAIT_DEFAULT_MS : o->where.timeout_ms, NULL);
    }
    return ctl_lines_judge(o->compared);
}

/* Returns true if the nodes that served the client may not have been compared. */
static bool is_inconclusive(const struct ctl_nodes *nodes) {
    bool has_silent = nodes->count == 0;
    for (size_t i = 0; i < nodes->count; i++) {
        if (!ctl_line_is_known(&nodes->at[i])) {
            has_silent = true;
        } else if (ctl_node_status(&nodes->at[i])->serving) {
            return false;
        }
    }
    return has_silent;
}

static const char *finding(const struct ctl_nodes *nodes, enum ctl_lines lines) {
    for (size_t i = 0; lines == CTL_LINES_UNKNOWN && i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        if (view != NULL && view->strict != NULL && view->n_missing > 0) {
            return "some nodes did not respond, the others may use a retired generation";
        }
    }
    return lines == CTL_LINES_FORKED ? "the cluster has forked"
                                     : "some nodes did not respond, so a fork cannot be ruled out";
}

static bool is_detached(const struct ctl_nodes *nodes, const uint8_t *hash) {
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        for (size_t k = 0; view != NULL && k < view->n_held; k++) {
            if (view->held[k]->is_used && !ctl_line_has(view, view->held[k]) &&
                generation_hash_equal(view->held[k]->entry->hash.data, hash)) {
                return true;
            }
        }
    }
    return false;
}

bool ctl_may_be_forked(const struct ctl_options *o, const struct novakms *client,
                       const uint8_t hash[static GENERATION_HASH_BYTES]) {
    if (o->signer != NULL || compare(o, client) >= CTL_LINES_UNKNOWN) {
        return true;
    }
    if (o->compared->count == 0) { /* A single server is not compared. */
        ask(o, client, o->where.timeout_ms, NULL);
    }
    return is_inconclusive(o->compared) || is_detached(o->compared, hash);
}

static bool is_registered_at(const struct auth_instance *member, struct span server) {
    struct net_target targets[2];
    char texts[2][NET_TARGET_BYTES];
    return net_target_parse(span_str(member->url), &targets[0]).err == E_OK &&
           net_target_parse(server, &targets[1]).err == E_OK &&
           strcasecmp(net_target_format(&targets[0], texts[0]),
                      net_target_format(&targets[1], texts[1])) == 0;
}

/* A client accepts any member at any address, so a host could forward a named node's address to the other branch.
 * Addresses that no member has registered, such as a tunnel's, say nothing about the node. */
static void restrict_to_named(const struct ctl_options *o, struct novakms *client) {
    const struct client_members *registry = client_members(client);
    if (o->where.server == NULL || !registry->has_list) {
        return;
    }
    const struct registry_members *members = registry->latest;
    bool is_named[REGISTRY_MEMBER_COUNT_MAX] = { 0 };
    struct span left = text_setting(o->where.server);
    struct span server = SPAN_EMPTY;
    while (text_next(&left, &server)) {
        bool is_registered = false;
        for (size_t i = 0; i < members->count; i++) {
            if (is_registered_at(&members->at[i], server)) {
                is_registered = is_named[i] = true;
            }
        }
        if (!is_registered) {
            return;
        }
    }
    struct wallet wallets[REGISTRY_MEMBER_COUNT_MAX];
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        if (is_named[i]) {
            wallets[count++] = members->at[i].wallet;
        }
    }
    client_restrict(client, wallets, count,
                    "it is not the node that was registered at this URL. Repeat the command; if "
                    "that fails too, repair the routing");
}

/* With a pin, keeps only the nodes whose newest generation it names. Returns how many are kept. */
static size_t restrict_to_compared(const struct ctl_nodes *nodes, const struct client_pin *pin,
                                   struct novakms *client) {
    struct wallet wallets[REGISTRY_MEMBER_COUNT_MAX] = { 0 };
    size_t count = 0;
    for (size_t i = 0; i < nodes->count && count < REGISTRY_MEMBER_COUNT_MAX; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        if (pin == NULL ? ctl_line_is_known(&nodes->at[i])
                        : view != NULL && view->newest_generation == pin->generation) {
            wallets[count++] = ctl_node_wallet(&nodes->at[i]);
        }
    }
    client_restrict(client, wallets, count,
                    "it did not pass the check for a fork at its own URL. Repeat the command");
    return count;
}

static RC read_signer(struct span text, struct client_pin *out) {
    const struct span rest = text_find(text, "=");
    uint64_t generation = 0;
    ENSURE(rest.len > 0, MALFORMED);
    TRY(bytes_parse_decimal((struct span){ text.ptr, text.len - rest.len }, GENERATION_MAX,
                            &generation));
    TRY(text_read_wallet((struct span){ rest.ptr + 1, rest.len - 1 }, &out->signer));
    out->generation = (uint32_t)generation;
    return wallet_is_zero(&out->signer) ? ERR(MALFORMED) : OK;
}

enum ctl_exit ctl_keep_to_line(const struct ctl_options *o, struct novakms *client) {
    struct client_pin pin = { 0 };
    if (read_signer(text_setting(o->signer), &pin).err != E_OK) {
        ctl_complain("--signer must be one generation's number and its signer, such as 2=0x...");
        return CTL_USAGE;
    }
    ask(o, client, o->where.timeout_ms, &pin);
    if (restrict_to_compared(o->compared, &pin, client) == 0) {
        ctl_complain("no responding node proves --signer for its newest generation, so nothing was "
                     "sent. Compare your records with `novakmsctl rotate --status`. The proof "
                     "needs release 0.5.0 or later.");
        return CTL_PERMISSION;
    }
    client_set_pin(client, &pin);
    return CTL_DONE;
}

enum ctl_exit ctl_require_one_branch(const struct ctl_options *o, struct novakms *client) {
    restrict_to_named(o, client);
    if (o->signer != NULL || client_server_count(client) < 2) {
        return CTL_DONE;
    }
    enum ctl_lines lines = compare(o, client);
    if (is_inconclusive(o->compared) && o->where.timeout_ms == 0) {
        ask(o, client, 0, NULL);
        lines = compare(o, client);
    }
    if (lines >= CTL_LINES_UNKNOWN) {
        ctl_complain(
            "%s, and the data could reach the wrong line: nothing was sent. " NAME_THE_LINE,
            finding(o->compared, lines));
        return CTL_OTHER;
    }
    (void)restrict_to_compared(o->compared, NULL, client);
    return CTL_DONE;
}

void ctl_warn_of_branches(const struct ctl_options *o, const struct novakms *client) {
    const enum ctl_lines lines = compare(o, client);
    if (lines >= CTL_LINES_UNKNOWN) {
        ctl_warn("warning: %s, and this command has reached only one line. " NAME_THE_LINE,
                 finding(o->compared, lines));
    }
}
