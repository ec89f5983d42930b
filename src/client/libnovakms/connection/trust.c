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

static bool is_among(const struct wallet *wallet, const struct wallet *list, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (wallet_equal(&list[i], wallet)) {
            return true;
        }
    }
    return false;
}

static bool is_permitted(const struct client_trust *trust, const struct wallet *wallet) {
    return trust->refusal == NULL || is_among(wallet, trust->permitted, trust->permitted_count);
}

void client_restrict(struct novakms *client, const struct wallet *wallets, size_t count,
                     const char *refusal) {
    struct client_trust *trust = &client->trust;
    struct wallet kept[REGISTRY_MEMBER_COUNT_MAX] = { 0 };
    size_t kept_count = 0;
    ASSERT(count <= REGISTRY_MEMBER_COUNT_MAX);
    for (size_t i = 0; i < count; i++) {
        if (is_permitted(trust, &wallets[i])) {
            kept[kept_count++] = wallets[i];
        }
    }
    memcpy(trust->permitted, kept, kept_count * sizeof(kept[0]));
    trust->permitted_count = kept_count;
    trust->refusal = refusal;
    for (size_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX; i++) {
        if (client->servers[i].channel != NULL) {
            rpc_channel_recheck(client->servers[i].channel);
        }
    }
}

RC client_trust_check(void *ctx, const struct identity_peer *peer, struct status *why) {
    struct client_trust *trust = ctx;
    if (!is_permitted(trust, &peer->wallet)) {
        status_set(why, STATUS_UNAUTHENTICATED, "%s", trust->refusal);
        return ERR(DENIED);
    }
    if (trust->accepts_any || is_among(&peer->wallet, trust->wallets, trust->wallet_count)) {
        return OK;
    }
    if (trust->members != NULL) {
        return client_members_check(trust->members, &peer->wallet, why);
    }
    char wallet[WALLET_TEXT_BYTES];
    status_set(why, STATUS_UNAUTHENTICATED, "its wallet %s is not the one expected",
               wallet_format(&peer->wallet, wallet));
    return ERR(DENIED);
}
