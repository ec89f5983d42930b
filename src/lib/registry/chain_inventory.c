/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the KMS app's versions and active instances at one block (chain_inventory.h). */
#include "registry/chain_inventory.h"

#include <inttypes.h>
#include <string.h>

#include "registry/chain_internal.h"

/* Keeps the list sorted by id, and drops the oldest instance if it is full. */
static void insert(struct registry_members *list, const struct auth_instance *instance) {
    list->listed_count++;
    if (list->count == REGISTRY_MEMBER_COUNT_MAX) {
        if (instance->id < list->at[0].id) {
            return;
        }
        list->count--;
        for (size_t i = 0; i < list->count; i++) {
            list->at[i] = list->at[i + 1];
        }
    }
    size_t idx = list->count++;
    for (; idx > 0 && list->at[idx - 1].id > instance->id; idx--) {
        list->at[idx] = list->at[idx - 1];
    }
    list->at[idx] = *instance;
}

static RC read_instances(struct chain *chain, struct chain_inventory *out, struct status *why) {
    struct registry_listing listing = { .unread_count = SIZE_MAX };
    const struct registry_reading reading = { .listing = &listing };
    size_t before = 0;
    do {
        before = listing.unread_count;
        listing = (struct registry_listing){ 0 };
        TRY(chain_read(chain, &reading, why));
        *why = listing.why;
        TRY(listing.rc);
    } while (listing.unread_count > 0 && listing.unread_count < before);
    out->active.listed_count = (uint32_t)listing.unread_count;
    for (size_t i = 0; i < chain->member_count; i++) {
        const struct registry_question *entry = &chain->members[i]->question;
        if (entry->rc.err == E_OK && entry->facts.found) {
            insert(&out->active, &entry->facts.instance);
        }
    }
    for (size_t i = 0; i < out->active.count; i++) {
        for (size_t k = 0; k < listing.count && !out->is_member[i]; k++) {
            out->is_member[i] = listing.at[k]->id == out->active.at[i].id;
        }
    }
    return OK;
}

static RC read_app(struct chain *chain, struct abi_app *app, struct status *why) {
    AUTO(chain_reads_close) struct chain_reads reads = { .block = chain->head };
    const struct chain_want want = chain_want_app(chain->cfg.kms_app_id);
    struct span data = SPAN_EMPTY;
    TRY(chain_read_one(chain, &reads, &want, &data, why));
    TRY(abi_decode_app(data, app, why));
    if (app->id != chain->cfg.kms_app_id) {
        return FAIL(why, NOT_FOUND, "the registry has no app %" PRIu64, chain->cfg.kms_app_id);
    }
    if (app->latest_version_id > CHAIN_INVENTORY_VERSION_COUNT_MAX) {
        return FAIL(why, TOO_BIG, "the app has more than %d versions",
                    CHAIN_INVENTORY_VERSION_COUNT_MAX);
    }
    return OK;
}

static RC read_versions(struct chain *chain, struct chain_inventory *out, struct status *why) {
    AUTO(chain_reads_close) struct chain_reads reads = { .block = chain->head };
    for (uint64_t id = 1; id <= out->app.latest_version_id; id++) {
        const struct chain_want want = chain_want_version(out->app.id, id);
        size_t idx = 0;
        TRY(chain_reads_want(&reads, &want, &idx));
    }
    TRY(chain_reads_make(chain, &reads, why));
    for (size_t i = 0; i < reads.count; i++) {
        struct span data = SPAN_EMPTY;
        TRY(chain_reads_data(chain, &reads, i, &data, why));
        TRY(abi_decode_version(data, &out->versions[i], why));
        ENSURE(out->versions[i].id == i + 1, MALFORMED);
    }
    return OK;
}

static RC read_inventory(struct chain *chain, void *arg, struct status *why) {
    struct chain_inventory *out = arg;
    memset(out, 0, sizeof(*out));
    TRY(chain_refresh_head(chain, true, why));
    /* First for a plain message if there is no such app, and then at the block of the instances. */
    TRY(read_app(chain, &out->app, why));
    TRY(read_instances(chain, out, why));
    TRY(read_app(chain, &out->app, why));
    for (size_t i = 0; i < out->active.count; i++) {
        const struct auth_instance *instance = &out->active.at[i];
        if (instance->version_id == 0 || instance->version_id > out->app.latest_version_id) {
            return FAIL(why, MALFORMED, "instance %" PRIu64 " has an unknown version",
                        instance->id);
        }
    }
    return read_versions(chain, out, why);
}

RC chain_read_inventory(struct chain *chain, struct chain_inventory *out, struct status *why) {
    return chain_run(chain, read_inventory, out, why);
}
