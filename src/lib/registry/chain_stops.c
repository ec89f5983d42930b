/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a stopped instance stopped, unless a reorganization undoes the stop before it is confirmed. */
#include "registry/chain_stops.h"

#include <pthread.h>
#include <stdlib.h>

#include "auth_base/table.h"
#include "crypto/random.h"
#include "registry/chain_internal.h"

struct stop {
    uint64_t instance_id; /* A development registry can give the wallet a later instance. */
    enum auth_instance_status status; /* ACTIVE: no stop is known. */
    struct head block;                /* Where it was first seen. */
    bool is_confirmed;
};

struct slot {
    struct auth_node node;
    struct stop stop;
};

struct chain_stops {
    pthread_mutex_t mutex;
    struct auth_table table;
    struct auth_list by_use;
};

RC chain_stops_init(struct chain_stops **out) {
    uint8_t key[SIPHASH_KEY_BYTES];
    *out = NULL;
    TRY(random_bytes(key, sizeof(key)));
    AUTO(chain_stops_close) struct chain_stops *stops = calloc(1, sizeof(*stops));
    ENSURE(stops != NULL, NOMEM);
    ASSERT(pthread_mutex_init(&stops->mutex, NULL) == 0);
    TRY(auth_table_init(&stops->table, CHAIN_STOP_COUNT_MAX, sizeof(struct slot), key));
    *out = stops;
    stops = NULL;
    return OK;
}

void chain_stops_close(struct chain_stops **stops) {
    if (*stops != NULL) {
        auth_table_close(&(*stops)->table);
        (void)pthread_mutex_destroy(&(*stops)->mutex);
        free(*stops);
        *stops = NULL;
    }
}

static struct stop *stop_of(struct auth_node *node) {
    return &((struct slot *)(void *)node)->stop;
}

static struct stop load(struct chain_stops *stops, const struct wallet *wallet) {
    (void)pthread_mutex_lock(&stops->mutex);
    struct auth_node *node = auth_table_find(&stops->table, wallet);
    const struct stop none = { 0 };
    const struct stop stop = node == NULL ? none : *stop_of(node);
    (void)pthread_mutex_unlock(&stops->mutex);
    return stop;
}

static void save(struct chain_stops *stops, const struct wallet *wallet, const struct stop *stop) {
    (void)pthread_mutex_lock(&stops->mutex);
    struct auth_node *node = auth_table_find(&stops->table, wallet);
    if (node == NULL) {
        if (stops->by_use.count == CHAIN_STOP_COUNT_MAX) {
            auth_table_remove(&stops->table, stops->by_use.head);
        }
        node = auth_table_add(&stops->table, wallet);
    }
    ASSERT(node != NULL);
    /* Another thread may have confirmed it meanwhile. */
    if (!stop_of(node)->is_confirmed || stop_of(node)->instance_id < stop->instance_id) {
        *stop_of(node) = *stop;
    }
    auth_list_append(&stops->by_use, node);
    (void)pthread_mutex_unlock(&stops->mutex);
}

/* The instance reads as active again. That counts only if another block has replaced the stop's. */
static void review(struct chain *chain, struct stop *stop) {
    struct head block = { 0 };
    struct status why;
    if (chain->head.number < stop->block.number ||
        chain_read_block(chain, chain->head.number - stop->block.number, &block, &why).err !=
            E_OK) {
        return;
    }
    if (span_equal((struct span){ block.hash, HEAD_HASH_BYTES },
                   (struct span){ stop->block.hash, HEAD_HASH_BYTES })) {
        stop->is_confirmed = chain_is_confirmed(chain, &block);
    } else {
        stop->status = AUTH_INSTANCE_ACTIVE;
    }
}

void chain_apply_stops(struct chain *chain, struct auth_facts *facts) {
    struct auth_instance *instance = &facts->instance;
    if (chain->cfg.stops == NULL || !facts->found) {
        return;
    }
    struct stop stop = load(chain->cfg.stops, &instance->wallet);
    const bool is_active = instance->status == AUTH_INSTANCE_ACTIVE;
    if (stop.status == AUTH_INSTANCE_ACTIVE || stop.instance_id < instance->id) {
        if (is_active) {
            return;
        }
        stop = (struct stop){ .instance_id = instance->id,
                              .status = instance->status,
                              .block = chain->head };
    } else if (!is_active) {
        stop.is_confirmed = chain_is_confirmed(chain, &stop.block);
    } else if (!stop.is_confirmed) {
        review(chain, &stop);
    }
    save(chain->cfg.stops, &instance->wallet, &stop);
    instance->status = stop.status;
}
