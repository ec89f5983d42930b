/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and builds the reports that members exchange about their generations (report.h). */
#include "features/rotation/report.h"

/* ---- In ---- */

static bool refuse(const char *text, struct status *why) {
    status_set(why, STATUS_INVALID_ARGUMENT, "%s", text);
    return false;
}

static bool word_in(ProtobufCBinaryData in, uint8_t out[static GENERATION_HASH_BYTES]) {
    if (in.len == GENERATION_HASH_BYTES) {
        memcpy(out, in.data, GENERATION_HASH_BYTES);
    }
    return in.len == GENERATION_HASH_BYTES;
}

static bool held_in(const Novakms__V1__HeldGeneration *in, struct rotation_held *out) {
    const Novakms__V1__GenerationEntry *entry = in->entry;
    if (entry == NULL || entry->generation < 1 || entry->generation > GENERATION_MAX) {
        return false;
    }
    out->entry.number = entry->generation;
    out->is_used = in->is_used != 0;
    out->is_ready = in->is_ready != 0 || out->is_used;
    out->is_abandoned = in->is_abandoned != 0;
    return word_in(entry->hash, out->entry.hash) &&
           word_in(entry->parent_hash, out->entry.parent_hash) &&
           word_in(entry->encrypted_parent, out->entry.encrypted_parent);
}

bool rotator_report_in(const Novakms__V1__GetRotationResponse *in, struct rotation_report *out,
                       struct status *why) {
    memset(out, 0, sizeof(*out));
    if (in->master_secret_hash.len != 0 && !word_in(in->master_secret_hash, out->root)) {
        return refuse("master_secret_hash: must have 0 or 32 bytes", why);
    }
    if (in->n_held > ROTATION_HELD_COUNT_MAX) {
        return refuse("held: has too many generations", why);
    }
    for (size_t i = 0; i < in->n_held; i++) {
        if (!held_in(in->held[i], &out->held[i])) {
            return refuse("held: needs a generation from 1 to 128, and 32 bytes in each field",
                          why);
        }
        if ((i > 0 && out->held[i].entry.number < out->held[i - 1].entry.number) ||
            rotation_report_holds(out, out->held[i].entry.hash) != NULL) {
            return refuse("held: must be in ascending order, without a repeated hash", why);
        }
        out->held_count++;
    }
    for (size_t i = 0; i < in->n_skipped; i++) {
        if (in->skipped[i] < 1 || in->skipped[i] > GENERATION_MAX) {
            return refuse("skipped: must be from 1 to 128", why);
        }
        out->is_skipped[in->skipped[i]] = true;
    }
    out->is_complete = in->is_complete != 0;
    return true;
}

/* ---- Out ---- */

static Novakms__V1__GenerationEntry *entry_out(const struct generation_entry *entry,
                                               struct arena *arena) {
    struct {
        Novakms__V1__GenerationEntry message;
        struct generation_entry copy;
    } *made = arena_take(arena, sizeof(*made));
    if (made == NULL) {
        return NULL;
    }
    novakms__v1__generation_entry__init(&made->message);
    made->copy = *entry;
    made->message.generation = entry->number;
    made->message.hash = (ProtobufCBinaryData){ GENERATION_HASH_BYTES, made->copy.hash };
    made->message.parent_hash =
        (ProtobufCBinaryData){ GENERATION_HASH_BYTES, made->copy.parent_hash };
    made->message.encrypted_parent =
        (ProtobufCBinaryData){ GENERATION_SECRET_BYTES, made->copy.encrypted_parent };
    return &made->message;
}

Novakms__V1__HeldGeneration *rotator_held_out(const struct rotation_held *held, bool is_on_chain,
                                              struct arena *arena) {
    Novakms__V1__HeldGeneration *out = arena_take(arena, sizeof(*out));
    if (out == NULL) {
        return NULL;
    }
    novakms__v1__held_generation__init(out);
    out->entry = entry_out(&held->entry, arena);
    out->is_used = held->is_used;
    out->is_ready = held->is_ready;
    out->is_abandoned = held->is_abandoned;
    out->is_on_chain = is_on_chain;
    return out->entry == NULL ? NULL : out;
}

RC rotator_report_out(const struct rotation *r, bool is_brief, struct arena *arena,
                      Novakms__V1__GetRotationResponse *out) {
    struct {
        uint8_t root[GENERATION_HASH_BYTES];
        Novakms__V1__HeldGeneration *held[ROTATION_HELD_COUNT_MAX];
        Novakms__V1__GenerationEntry *missing[GENERATION_MAX];
        uint32_t skipped[GENERATION_MAX];
    } *made = arena_take(arena, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    memcpy(made->root, r->own.root, sizeof(made->root));
    out->master_secret_hash = (ProtobufCBinaryData){ sizeof(made->root), made->root };
    out->newest_generation = rotation_newest(r);
    out->entry_count = (uint32_t)r->chain.count;
    out->is_complete = r->own.is_complete;
    out->detached_generation = rotation_first_detached(r);
    if (out->strict != NULL) {
        out->strict->blocking_entry = rotation_blocking_entry(r);
        out->strict->last_voided_entry = rotation_last_voided(r);
        out->strict->refused_generation = r->strict.census.refused;
    }
    out->held = made->held;
    out->missing = made->missing;
    out->skipped = made->skipped;
    for (size_t i = 0; i < r->own.held_count; i++) {
        const struct rotation_held *held = &r->own.held[i];
        if (!held->is_provisional) {
            made->held[out->n_held] =
                rotator_held_out(held, rotation_is_on_chain(r, &held->entry), arena);
            ENSURE(made->held[out->n_held] != NULL, NOMEM);
            out->n_held++;
        }
    }
    for (uint32_t number = 1; number <= GENERATION_MAX; number++) {
        if (r->own.is_skipped[number]) {
            made->skipped[out->n_skipped++] = number;
        } else if (!is_brief && rotation_is_missing(r, number)) {
            made->missing[out->n_missing] = entry_out(&r->chain.at[number - 1], arena);
            ENSURE(made->missing[out->n_missing] != NULL, NOMEM);
            out->n_missing++;
        }
    }
    return OK;
}
