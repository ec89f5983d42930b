/* SPDX-License-Identifier: Apache-2.0 */
/* Decides in the TLS handshake whether to trust a server: by a list of wallets or by the
 * registry. */
#include <string.h>

#include "base/text.h"
#include "libnovakms/call/raw.h"
#include "libnovakms/client.h"

static RC refuse(struct status *why) {
    status_set(why, STATUS_INVALID_ARGUMENT,
               "a server wallet must be 0x and 40 hex digits, several separated by commas");
    return ERR(INVALID);
}

/* Reads "0x..,0x..". */
static RC read_wallets(struct client_trust *trust, const char *text, struct status *why) {
    struct span left = text_setting(text);
    struct span one = SPAN_EMPTY;
    while (text_next(&left, &one)) {
        if (trust->wallet_count == CLIENT_WALLET_COUNT_MAX) {
            status_set(why, STATUS_INVALID_ARGUMENT, "at most %u server wallets are allowed",
                       CLIENT_WALLET_COUNT_MAX);
            return ERR(INVALID);
        }
        if (text_read_wallet(one, &trust->wallets[trust->wallet_count]).err != E_OK) {
            return refuse(why);
        }
        trust->wallet_count++;
    }
    return trust->wallet_count > 0 ? OK : refuse(why);
}

RC client_trust_init(struct client_trust *trust, const struct novakms_cfg *cfg,
                     struct client_members *members, struct status *why) {
    if (!client_members_are_given(cfg) && cfg->server_wallets == NULL) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "a registry or server wallets must be given, to verify servers");
        return ERR(INVALID);
    }
    trust->members = client_members_are_given(cfg) ? members : NULL;
    return cfg->server_wallets == NULL ? OK : read_wallets(trust, cfg->server_wallets, why);
}

static RC reject(const struct identity_peer *peer, struct status *why) {
    char wallet[WALLET_TEXT_BYTES];
    status_set(why, STATUS_UNAUTHENTICATED, "its wallet %s is not the one expected",
               wallet_format(&peer->wallet, wallet));
    return ERR(DENIED);
}

RC client_trust_check(void *ctx, const struct identity_peer *peer, struct status *why) {
    struct client_trust *trust = ctx;
    if (trust->permits != NULL && !trust->permits(trust->permits_ctx, &peer->wallet)) {
        return reject(peer, why);
    }
    if (trust->accepts_any) {
        return OK;
    }
    for (size_t i = 0; i < trust->wallet_count; i++) {
        if (wallet_equal(&trust->wallets[i], &peer->wallet)) {
            return OK;
        }
    }
    return trust->members != NULL ? client_members_check(trust->members, &peer->wallet, why)
                                  : reject(peer, why);
}

void client_restrict(struct novakms *client,
                     bool (*permits)(const void *ctx, const struct wallet *wallet),
                     const void *ctx) {
    client->trust.permits = permits;
    client->trust.permits_ctx = ctx;
    client_servers_reconnect(client);
}
