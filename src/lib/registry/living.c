/* SPDX-License-Identifier: Apache-2.0 */
/* A bounded table of the times at which instances were last heard from. */
#include "registry/living.h"

#define HEARD_COUNT_MAX (2u * REGISTRY_MEMBER_COUNT_MAX)

struct heard {
    struct auth_node node;
    uint64_t heard_ms;
};

static struct heard *heard_of(struct auth_node *node) {
    return (struct heard *)(void *)node;
}

RC registry_living_init(struct registry_living *living,
                        const uint8_t hash_key[static SIPHASH_KEY_BYTES], uint64_t now_ms) {
    *living = (struct registry_living){ .since_ms = now_ms };
    return auth_table_init(&living->table, HEARD_COUNT_MAX, sizeof(struct heard), hash_key);
}

void registry_living_close(struct registry_living *living) {
    auth_table_close(&living->table);
    *living = (struct registry_living){ 0 };
}

void registry_living_hear(struct registry_living *living, const struct wallet *wallet,
                          uint64_t now_ms) {
    struct auth_node *node = auth_table_find(&living->table, wallet);
    if (node == NULL) {
        if (living->heard.count == HEARD_COUNT_MAX) {
            auth_table_remove(&living->table, living->heard.head);
        }
        node = auth_table_add(&living->table, wallet);
        ASSERT(node != NULL);
    }
    heard_of(node)->heard_ms = now_ms;
    auth_list_append(&living->heard, node);
}

bool registry_living_is_heard(const struct registry_living *living, const struct wallet *wallet,
                              uint64_t now_ms) {
    struct auth_node *node = auth_table_find(&living->table, wallet);
    return node != NULL && now_ms - heard_of(node)->heard_ms < REGISTRY_SILENT_MS;
}

void registry_living_find_silent(const struct registry_living *living,
                                 const struct registry_listing *listing, uint64_t now_ms,
                                 uint64_t unix_ms, struct registry_silent *out) {
    *out = (struct registry_silent){ 0 };
    if (now_ms - living->since_ms < REGISTRY_SILENT_MS) {
        return;
    }
    for (size_t i = 0; i < listing->count; i++) {
        const struct auth_instance *instance = listing->at[i];
        if (instance->registered_unix_s * 1000 + REGISTRY_SILENT_MS > unix_ms ||
            registry_living_is_heard(living, &instance->wallet, now_ms)) {
            continue;
        }
        if (out->at_count < REGISTRY_SILENT_COUNT_MAX) {
            out->at[out->at_count++] =
                (struct registry_silent_instance){ instance->id, instance->wallet };
        }
        out->count++;
    }
}
