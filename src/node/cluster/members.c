/* SPDX-License-Identifier: Apache-2.0 */
/* The connections to the other members: one for each wallet and URL. */
#include <stdio.h>
#include <stdlib.h>

#include <utlist.h>

#include "base/clock.h"
#include "base/log.h"
#include "cluster/internal.h"
#include "state/moment.h"

#define KEPT_MS 60000u
#define CONNECT_TIMEOUT_MS 3000u
#define KEEPALIVE_MS 10000u
#define QUIET_MAX_MS 30000u
#define HTTPS "https://"

/* ---- Addresses ---- */

/* Strips the path from a member's URL. Returns why the URL is unusable, or NULL. */
static const char *target_of(const char *url, char target[static NET_URL_BYTES]) {
    if (strncmp(url, HTTPS, strlen(HTTPS)) != 0) {
        return "its URL in the registry must begin with " HTTPS;
    }
    size_t len = strlen(HTTPS) + strcspn(url + strlen(HTTPS), "/?#");
    struct net_target parsed;
    if (len >= NET_URL_BYTES ||
        net_target_parse((struct span){ (const uint8_t *)url, len }, &parsed).err != E_OK) {
        return "its URL in the registry has no usable host and port";
    }
    (void)snprintf(target, NET_URL_BYTES, "%.*s", (int)len, url);
    return NULL;
}

/* Stores the registry's URL in normalized form. Credentials in it are refused rather than ignored,
 * because whoever wrote them expects them to be used. */
static void set_url(struct peer *peer, const char *url) {
    const char *scheme = strstr(url, "://");
    const char *authority = scheme == NULL ? url : scheme + 3;
    if (memchr(authority, '@', strcspn(authority, "/?#")) != NULL) {
        peer->why = "its URL in the registry has credentials";
    }
    if (url_normalize(url, peer->url).err != E_OK) {
        (void)snprintf(peer->url, sizeof(peer->url), "%s", url);
    }
}

/* ---- Connections ---- */

/* Runs in the TLS handshake: the certificate must prove the wallet that the registry lists for this
 * URL. */
static RC check_cb(void *ctx, const struct identity_peer *identity, struct status *why) {
    const struct peer *peer = ctx;
    if (wallet_equal(&identity->wallet, &peer->wallet)) {
        cluster_note_alive(peer->cluster, &peer->wallet, clock_mono_ms());
        return OK;
    }
    char want[WALLET_TEXT_BYTES];
    char have[WALLET_TEXT_BYTES];
    status_set(why, STATUS_UNAUTHENTICATED, "wallet %s answers where the registry has %s",
               wallet_format(&identity->wallet, have), wallet_format(&peer->wallet, want));
    return ERR(DENIED);
}

static void open_channel(struct peer *peer) {
    struct cluster *c = peer->cluster;
    char target[NET_URL_BYTES];
    if (peer->channel != NULL || peer->why != NULL || c->tls == NULL) {
        return;
    }
    peer->why = target_of(peer->url, target);
    if (peer->why != NULL) {
        return;
    }
    const struct rpc_channel_cfg cfg = {
        .io = c->io,
        .target = target,
        .proxy = c->cfg.proxy,
        .tls = c->tls,
        .check = check_cb,
        .check_ctx = peer,
        .connect_timeout_ms = CONNECT_TIMEOUT_MS,
        .handshake_timeout_ms = CONNECT_TIMEOUT_MS,
        .keepalive_ms = KEEPALIVE_MS,
        .quiet_max_ms = QUIET_MAX_MS,
        .frame_bytes_max = PEER_FRAME_BYTES_MAX,
    };
    struct status why = { 0 };
    if (rpc_channel_init(&peer->channel, &cfg, &why).err != E_OK) {
        /* Event replication.peer: A member is unreachable. */
        LOG_LIMITED(WARN, "replication.peer", "url=%s reason=\"%s\"", peer->url, why.text);
    }
}

static void on_channel_closed(void *ctx) {
    struct peer *peer = ctx;
    struct cluster *c = peer->cluster;
    free(peer);
    c->peer_count--;
    if (c->peer_count == 0) {
        cluster_peers_gone(c);
    }
}

/* Pending calls fail inside this function. */
static void drop(struct peer *peer) {
    struct cluster *c = peer->cluster;
    struct rpc_channel *channel = peer->channel; /* The calls' closures still read peer->channel. */
    DL_DELETE(c->peers, peer);
    if (channel == NULL) {
        on_channel_closed(peer);
        return;
    }
    rpc_channel_close(&channel, peer, on_channel_closed);
}

void cluster_drop_peers(struct cluster *c, bool all) {
    uint64_t now_ms = clock_mono_ms();
    struct peer *peer = NULL;
    struct peer *next = NULL;
    DL_FOREACH_SAFE(c->peers, peer, next) {
        if (all || (!peer->is_listed && peer->kept_until_ms <= now_ms)) {
            drop(peer);
        }
    }
}

/* ---- The list ---- */

static struct peer *find_instance(struct cluster *c, const struct auth_instance *member) {
    struct peer wanted = { .wallet = member->wallet };
    set_url(&wanted, member->url);
    struct peer *peer = NULL;
    DL_FOREACH(c->peers, peer) {
        if (wallet_equal(&peer->wallet, &wanted.wallet) && strcmp(peer->url, wanted.url) == 0) {
            return peer;
        }
    }
    return NULL;
}

static struct peer *find_or_make(struct cluster *c, const struct auth_instance *member) {
    struct peer *peer = find_instance(c, member);
    if (peer != NULL) {
        open_channel(peer); /* Retries if it failed before. */
        return peer;
    }
    peer = calloc(1, sizeof(*peer));
    if (peer == NULL) {
        return NULL;
    }
    peer->cluster = c;
    peer->wallet = member->wallet;
    set_url(peer, member->url);
    DL_APPEND(c->peers, peer);
    c->peer_count++;
    open_channel(peer);
    return peer;
}

struct peer *cluster_find(struct cluster *c, const struct wallet *wallet) {
    struct peer *peer = NULL;
    DL_FOREACH(c->peers, peer) {
        if (peer->is_listed && wallet_equal(&peer->wallet, wallet)) {
            return peer;
        }
    }
    return NULL;
}

struct peer *cluster_reach(struct cluster *c, const struct auth_instance *member) {
    struct peer *peer = find_or_make(c, member);
    if (peer != NULL) {
        peer->kept_until_ms = clock_mono_ms() + KEPT_MS;
    }
    return peer;
}

bool cluster_admits(const struct peer *peer) {
    return admission_admits(peer->cluster->cfg.admission, &peer->wallet, peer->cluster->data_hash);
}

struct listing {
    struct peer *peers[REGISTRY_MEMBER_COUNT_MAX];
    struct replica_member members[REGISTRY_MEMBER_COUNT_MAX]; /* URLs are borrowed from `peers`. */
    size_t count;
};

/* Returns false if memory is out: with a member missing, quorums would be too small. */
static bool list_members(struct cluster *c, const struct wallet *self,
                         const struct registry_members *members, struct listing *out) {
    out->count = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct auth_instance *member = &members->at[i];
        if (wallet_equal(&member->wallet, self)) {
            continue;
        }
        struct peer *peer = find_or_make(c, member);
        if (peer == NULL) {
            return false;
        }
        out->peers[out->count] = peer;
        out->members[out->count] = (struct replica_member){ member->wallet, peer->url, member->id };
        out->count++;
    }
    return true;
}

static void set_listed(struct cluster *c, const struct listing *listing) {
    struct peer *peer = NULL;
    DL_FOREACH(c->peers, peer) {
        peer->is_listed = false;
    }
    for (size_t i = 0; i < listing->count; i++) {
        listing->peers[i]->is_listed = true;
    }
}

/* Returns this node's entry, or an empty one if it is not listed. */
static const struct auth_instance *own_entry(const struct registry_members *members,
                                             const struct wallet *wallet) {
    static const struct auth_instance none;
    for (size_t i = 0; i < members->count; i++) {
        if (wallet_equal(&members->at[i].wallet, wallet)) {
            return &members->at[i];
        }
    }
    return &none;
}

void cluster_take_members(struct cluster *c, const struct wallet *wallet,
                          const struct registry_members *members) {
    const struct state_shared *shared = c->cfg.shared;
    struct listing listing;
    if (!list_members(c, wallet, members, &listing)) {
        /* Event replication.members: The member list is unusable, and the previous list stays in effect. */
        LOG_LIMITED(ERROR, "replication.members", "count=%zu err=NOMEM", members->count);
        return; /* The previous list stays in use, and ages. */
    }
    set_listed(c, &listing);
    const struct auth_instance *own = own_entry(members, wallet);
    const char *own_url = own->url[0] != '\0' ? own->url : c->cfg.own_url;
    char url[URL_NORMAL_BYTES];
    if (url_normalize(own_url, url).err != E_OK) {
        (void)snprintf(url, sizeof(url), "%s", own_url);
    }
    const struct replica_member self = { *wallet, url, own->id };
    struct replica_now now;
    (void)state_lock_now(shared, &now);
    struct rc rc =
        replica_set_members(shared->replica, &self, listing.members, listing.count, &now);
    bool is_counted = own->id != 0 && members->listed_count > 0;
    replica_set_listed(shared->replica, members->listed_count - (is_counted ? 1 : 0));
    if (members->unread_count > 0) {
        replica_note_unread(shared->replica);
    }
    replica_set_head(shared->replica, members->head_block, members->as_of_unix_ms);
    state_store_unlock(shared->kv, true);
    if (rc.err != E_OK) {
        LOG_LIMITED(ERROR, "replication.members", "count=%zu err=%s", listing.count,
                    err_name(rc.err));
    }
    c->members_at_ms = members->as_of_mono_ms;
    cluster_drop_peers(c, c->is_ending);
}

/* Takes ownership of tls. */
void cluster_take_tls(struct cluster *c, struct tls_config *tls) {
    tls_config_close(&c->tls);
    c->tls = tls;
    struct peer *peer = NULL;
    DL_FOREACH(c->peers, peer) {
        if (peer->channel == NULL) {
            open_channel(peer);
        } else {
            rpc_channel_set_tls(peer->channel, tls);
        }
    }
}
