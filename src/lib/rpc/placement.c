/* SPDX-License-Identifier: Apache-2.0 */
/* Assigns connections to workers. A wallet stays on the worker that already has its connections, so
 * per-wallet state has one owner. A new wallet goes to the worker with the fewest connections. Only
 * handshake threads take the lock, once when a connection opens and once when it closes, so it
 * never blocks a worker. */
#include "rpc/placement.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/siphash.h"
#include "crypto/random.h"
#include "rpc/server.h"

#define BUCKET_COUNT 1024u /* A quarter of the usual limit of connections. */

struct place {
    struct place *next; /* In its bucket. */
    struct wallet wallet;
    uint32_t worker_idx;
    uint32_t conn_count;
    struct net_budget budget;
};

struct placement {
    pthread_mutex_t lock;                /* Protects everything below. */
    struct place *buckets[BUCKET_COUNT]; /* As many places as connections, at most. */
    uint32_t conn_counts[RPC_WORKER_COUNT_MAX];
    uint32_t anonymous_count;
    uint32_t exempt_count;
    uint64_t anonymous_number; /* Of the latest. */
    struct net_budget anonymous_budget;
    struct placement_cfg cfg;
    struct siphash_key key; /* Keyed, so that clients cannot choose colliding wallets. */
};

RC placement_init(struct placement **out, const struct placement_cfg *cfg) {
    uint8_t key[SIPHASH_KEY_BYTES];
    *out = NULL;
    TRY(random_bytes(key, sizeof(key)));
    struct placement *p = calloc(1, sizeof(*p));
    ENSURE(p != NULL, NOMEM);
    p->key = siphash_key_from(key);
    p->cfg = *cfg;
    p->anonymous_budget.bytes_max = cfg->buffer_anonymous_bytes_max;
    p->anonymous_budget.parent = cfg->budget;
    (void)pthread_mutex_init(&p->lock, NULL);
    *out = p;
    return OK;
}

void placement_close(struct placement **placement) {
    struct placement *p = *placement;
    *placement = NULL;
    if (p == NULL) {
        return;
    }
    for (size_t i = 0; i < BUCKET_COUNT; i++) {
        while (p->buckets[i] != NULL) {
            struct place *place = p->buckets[i];
            p->buckets[i] = place->next;
            free(place);
        }
    }
    (void)pthread_mutex_destroy(&p->lock);
    free(p);
}

static uint32_t least_loaded(const struct placement *p) {
    uint32_t best = 0;
    for (uint32_t i = 1; i < p->cfg.worker_count; i++) {
        best = p->conn_counts[i] < p->conn_counts[best] ? i : best;
    }
    return best;
}

static struct place **bucket_of(struct placement *p, const struct wallet *wallet) {
    return &p->buckets[siphash(&p->key, wallet_span(wallet)) % BUCKET_COUNT];
}

/* NULL: no memory. */
static struct place *find_or_add(struct placement *p, const struct wallet *wallet) {
    struct place **bucket = bucket_of(p, wallet);
    struct place *place = *bucket;
    while (place != NULL && !wallet_equal(&place->wallet, wallet)) {
        place = place->next;
    }
    if (place != NULL) {
        return place;
    }
    place = calloc(1, sizeof(*place));
    if (place != NULL) {
        place->wallet = *wallet;
        place->worker_idx = least_loaded(p);
        place->budget.bytes_max = p->cfg.buffer_per_wallet_bytes_max;
        place->budget.parent = p->cfg.budget;
        place->next = *bucket;
        *bucket = place;
    }
    return place;
}

static RC add_anonymous(struct placement *p, struct placed *out) {
    ENSURE(p->anonymous_count < p->cfg.conn_anonymous_max, QUOTA);
    p->anonymous_count++;
    *out = (struct placed){ least_loaded(p), &p->anonymous_budget, ++p->anonymous_number, false };
    return OK;
}

static RC add_of_wallet(struct placement *p, const struct wallet *wallet, struct placed *out) {
    struct place *place = find_or_add(p, wallet);
    ENSURE(place != NULL, NOMEM);
    ENSURE(place->conn_count < p->cfg.conn_per_wallet_max, QUOTA);
    place->conn_count++;
    *out = (struct placed){ place->worker_idx, &place->budget, 0, false };
    return OK;
}

RC placement_add(struct placement *p, const struct wallet *wallet, struct placed *out) {
    (void)pthread_mutex_lock(&p->lock);
    struct rc rc = wallet == NULL ? add_anonymous(p, out) : add_of_wallet(p, wallet, out);
    if (rc.err == E_OK) {
        p->conn_counts[out->worker_idx]++;
    }
    (void)pthread_mutex_unlock(&p->lock);
    return rc;
}

bool placement_is_displaced(struct placement *p, const struct placed *placed) {
    if (placed->anonymous_number == 0 || placed->is_exempt) {
        return false;
    }
    (void)pthread_mutex_lock(&p->lock);
    const uint32_t half = (p->cfg.conn_anonymous_max + 1) / 2;
    const bool is_displaced =
        p->anonymous_count > half && p->anonymous_number - placed->anonymous_number >= half;
    (void)pthread_mutex_unlock(&p->lock);
    return is_displaced;
}

void placement_exempt(struct placement *p, struct placed *placed) {
    if (placed->anonymous_number == 0 || placed->is_exempt) {
        return;
    }
    (void)pthread_mutex_lock(&p->lock);
    placed->is_exempt = p->exempt_count < (p->cfg.conn_anonymous_max + 3) / 4;
    p->exempt_count += placed->is_exempt ? 1 : 0;
    (void)pthread_mutex_unlock(&p->lock);
}

void placement_remove(struct placement *p, const struct wallet *wallet,
                      const struct placed *placed) {
    (void)pthread_mutex_lock(&p->lock);
    p->conn_counts[placed->worker_idx]--;
    if (wallet == NULL) {
        p->anonymous_count--;
        p->exempt_count -= placed->is_exempt ? 1 : 0;
    } else {
        struct place **at = bucket_of(p, wallet);
        while (*at != NULL && !wallet_equal(&(*at)->wallet, wallet)) {
            at = &(*at)->next;
        }
        struct place *place = *at;
        ASSERT(place != NULL);
        place->conn_count--;
        if (place->conn_count == 0) {
            *at = place->next;
            free(place);
        }
    }
    (void)pthread_mutex_unlock(&p->lock);
}
