/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers how the latest changes affected the digests. Subtracting them yields the digests of a
 * member that does not have those writes yet, so two nodes can be compared while both accept
 * writes. */
#include <stdlib.h>

#include "store/state.h"

RC recent_init(struct recent *recent, uint32_t count_max) {
    *recent = (struct recent){ .count_max = count_max };
    if (count_max > 0) {
        recent->at = calloc(count_max, sizeof(*recent->at));
        ENSURE(recent->at != NULL, NOMEM);
    }
    return OK;
}

void recent_close(struct recent *recent) {
    free(recent->at);
    *recent = (struct recent){ 0 };
}

void recent_clear(struct recent *recent) {
    recent->count = 0;
}

static void note_gone(struct store *s, const struct recent_change *change) {
    uint64_t *gone_hlc = &s->writers.at[change->writer].gone_hlc;
    *gone_hlc = change->hlc > *gone_hlc ? change->hlc : *gone_hlc;
}

void recent_add(struct store *s, const struct recent_change *change) {
    struct recent *recent = &s->recent;
    if (recent->count_max == 0) {
        note_gone(s, change);
        return;
    }
    struct recent_change *place = &recent->at[recent->count % recent->count_max];
    writers_hold(&s->writers, change->writer);
    if (recent->count >= recent->count_max) {
        note_gone(s, place);
        writers_release(&s->writers, place->writer);
    }
    *place = *change;
    recent->count++;
}

void recent_forget(struct store *s) {
    for (size_t i = 0; i < recent_count(&s->recent); i++) {
        note_gone(s, &s->recent.at[i]);
        writers_release(&s->writers, s->recent.at[i].writer);
    }
    recent_clear(&s->recent);
}

size_t recent_count(const struct recent *recent) {
    return recent->count < recent->count_max ? (size_t)recent->count : recent->count_max;
}

/* Writers without an entry are skipped: what this node covers of them is old enough to be
 * everywhere. */
bool recent_reaches(const struct store *s, const uint64_t *known) {
    const struct writers *w = &s->writers;
    for (uint32_t idx = 1; idx <= w->used_count; idx++) {
        const struct writer_entry *e = &w->at[idx];
        if (known[idx] < e->known_hlc && known[idx] < e->gone_hlc) {
            return false;
        }
    }
    return true;
}

bool store_is_ahead(const struct store *s, uint64_t unix_ms) {
    for (size_t i = 0; i < recent_count(&s->recent); i++) {
        const struct recent_change *c = &s->recent.at[i];
        if (writers_known(&s->writers, c->writer) < c->hlc &&
            c->hlc >> STORE_HLC_LOGICAL_BITS > unix_ms) {
            return true;
        }
    }
    return false;
}

static struct store_app_digest *find(struct store_app_digest *digests, size_t count,
                                     uint64_t app_id) {
    size_t low = 0;
    size_t high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (digests[middle].app_id < app_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < count && digests[low].app_id == app_id ? &digests[low] : NULL;
}

/* A change that the local version vector does not cover either is not subtracted. It arrived in a
 * pull that was cut short when its sender crashed. Other nodes pull it from here by log position,
 * so every node has it although no vector covers it. */
void recent_take_back(const struct store *s, const uint64_t *known,
                      struct store_app_digest *digests, size_t count) {
    for (size_t i = 0; i < recent_count(&s->recent); i++) {
        const struct recent_change *c = &s->recent.at[i];
        bool is_missing =
            known[c->writer] < c->hlc && writers_known(&s->writers, c->writer) >= c->hlc;
        struct store_app_digest *d = is_missing ? find(digests, count, c->app_id) : NULL;
        if (d != NULL) {
            store_digest_subtract(&d->digest, c->gained);
            d->first_hlc = d->first_hlc == 0 || c->hlc < d->first_hlc ? c->hlc : d->first_hlc;
            d->last_hlc = c->hlc > d->last_hlc ? c->hlc : d->last_hlc;
        }
    }
}
