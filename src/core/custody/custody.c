/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a custodian's shares to one line of descent (custody.h). */
#include "custody/custody.h"

bool custody_yields(const struct custody_share *share, const uint8_t *hash) {
    for (size_t i = 0; share->generation != 0 && i < share->lineage->count; i++) {
        if (generation_hash_equal(share->lineage->at[i].parent_hash, hash)) {
            return true;
        }
    }
    return generation_hash_equal(share->hash, hash);
}

bool custody_descends(const struct custody_share *share, const struct custody_share *ancestor) {
    return ancestor->generation == 0 || custody_yields(share, ancestor->hash);
}

bool custody_is_same_line(const struct custody_share *a, const struct custody_share *b) {
    return custody_descends(a, b) || custody_descends(b, a);
}

static const struct custody_share *find_newest(const struct custody_folder *folder) {
    const struct custody_share *newest = NULL;
    for (size_t i = 0; i < folder->count; i++) {
        const struct custody_share *share = &folder->at[i];
        if (share->is_on_chain && (newest == NULL || share->generation > newest->generation)) {
            newest = share;
        }
    }
    return newest;
}

/* ---- Fetching ---- */

const struct custody_share *custody_find_conflict(const struct custody_folder *folder,
                                                  const struct custody_share *offered) {
    const struct custody_share *newest = find_newest(folder);
    if (newest == NULL || custody_is_same_line(offered, newest)) {
        return NULL;
    }
    /* A pending generation whose number is taken was abandoned. Any other could still be appended. */
    const bool is_abandoned = !offered->is_on_chain && offered->generation <= newest->generation;
    return is_abandoned ? NULL : newest;
}

bool custody_replaces(const struct custody_share *successor, const uint8_t *hash) {
    return custody_yields(successor, hash) && !generation_hash_equal(successor->hash, hash);
}

uint32_t custody_safe_count(uint32_t threshold, uint32_t custodian_count) {
    /* With a bare threshold, one lost share would lose every generation. */
    return threshold < custodian_count ? threshold + 1 : threshold;
}

/* ---- Giving ---- */

struct custody_choice custody_choose(const struct custody_folder *folder) {
    const struct custody_share *newest = find_newest(folder);
    for (size_t i = 0; newest != NULL && i < folder->count; i++) {
        if (folder->at[i].is_on_chain && !custody_descends(newest, &folder->at[i])) {
            return (struct custody_choice){ .newest = newest, .fork = &folder->at[i] };
        }
    }
    return (struct custody_choice){ .newest = newest, .share = newest };
}

/* Returns true if `ancestor` is the hash `from`, or the entries lead down to it. The walk ends at the root,
 * because the contract accepts an entry with the root's hash and any parent. */
static bool leads_to(const struct generation_list *chain, const uint8_t *root, const uint8_t *from,
                     const uint8_t *ancestor) {
    for (size_t i = chain->count;
         i > 0 && !generation_hash_equal(from, ancestor) && !generation_hash_equal(from, root);
         i--) {
        const struct generation_entry *entry = &chain->at[i - 1];
        from = generation_hash_equal(entry->hash, from) ? entry->parent_hash : from;
    }
    return generation_hash_equal(from, ancestor);
}

bool custody_may_give(const struct custody_share *share, const struct generation_list *chain,
                      const uint8_t *root, const uint8_t *newest) {
    if (share != NULL) {
        return custody_yields(share, newest) || leads_to(chain, root, newest, share->hash);
    }
    /* The share may be of any generation. */
    for (size_t i = 0; i < chain->count; i++) {
        const uint8_t *hash = chain->at[i].hash;
        if (leads_to(chain, root, hash, root) && !leads_to(chain, root, hash, newest) &&
            !leads_to(chain, root, newest, hash)) {
            return false;
        }
    }
    return true;
}

/* ---- Strict builds ---- */

struct custody_line custody_trace(const struct custody_rule *rule,
                                  const struct generation_list *chain, const uint8_t *root) {
    struct custody_line line = { .chain = chain, .root = root };
    rotation_line_trace(chain, root, rule->pin, &rule->review, &line.traced);
    return line;
}

/* Returns 0 if no entry has the hash. */
static uint32_t number_of(const struct generation_list *chain, const uint8_t *hash) {
    uint32_t number = (uint32_t)chain->count;
    while (number > 0 && !generation_hash_equal(chain->at[number - 1].hash, hash)) {
        number--;
    }
    return number;
}

enum rotation_role custody_role(const struct custody_line *line, const uint8_t *hash) {
    if (generation_hash_equal(hash, line->root)) {
        return ROTATION_ON_LINE;
    }
    const uint32_t number = number_of(line->chain, hash);
    return number == 0 ? ROTATION_OFF_LINE : line->traced.roles[number];
}

bool custody_line_may_save(const struct custody_line *line, const struct custody_share *offered) {
    return custody_role(line, offered->hash) == ROTATION_ON_LINE ||
           (offered->generation > line->chain->count &&
            custody_yields(offered, line->traced.last_hash));
}

bool custody_line_may_give(const struct custody_line *line, const struct custody_share *share,
                           const uint8_t *newest) {
    if (custody_role(line, newest) != ROTATION_ON_LINE) {
        return false;
    }
    if (share == NULL) {
        return true;
    }
    switch (custody_role(line, share->hash)) {
    case ROTATION_ON_LINE:
        break;
    case ROTATION_DETACHED:
        return !generation_hash_equal(newest, line->root) &&
               number_of(line->chain, newest) >= line->traced.pin;
    case ROTATION_OFF_LINE: /* The share of an abandoned rotation still recovers its ancestors. */
        return number_of(line->chain, share->hash) == 0 && custody_yields(share, newest);
    }
    return true;
}
