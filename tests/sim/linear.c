/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that conditional operations are linearizable. Versions name the order of a key's states, so no
 * search is needed. A history is linearizable if
 * - the committed versions form one chain, in which each write's condition holds for its predecessor;
 * - a write is in the chain at most once, and not at all if its response said that it had no effect;
 * - each response shows a state of the chain that is at least as new as any shown before its request.
 * An operation with an unknown outcome stays open for ever. It may also be committed and then dropped, if
 * no response has shown it for the retention of tombstones. */
#include "sim.h"

#define VALUE_MARK 0x80u

static unsigned long long hex(uint64_t hlc) {
    return hlc;
}

void linear_note_voters(struct world *w, const struct machine *m, const struct voter_set *c) {
    struct lineage *lineage = &w->conditional.lineages[m->secret];
    if (c->number == 0 || c->number >= LINEAGE_COUNT_MAX) {
        lineage->has_forked = lineage->has_forked || c->number != 0;
        return;
    }
    uint64_t digest = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        uint64_t part = 0;
        memcpy(&part, c->voters[i].incarnation, sizeof(part));
        digest += part;
    }
    uint64_t *first = &lineage->digests[c->number];
    lineage->has_forked = lineage->has_forked || (*first != 0 && *first != digest);
    *first = digest;
}

/* The guarantee ends with the loss of all nodes, with another master secret, and when a durability_reset
 * leads to a voter set that does not follow from the previous one. */
static bool is_promised(const struct world *w) {
    const struct conditional *all = &w->conditional;
    bool has_forked = all->lineages[all->secret].has_forked && w->durability_resets > 0;
    return !all->is_void && !has_forked && w->disaster.lost_secret == 0;
}

#define REQUIRE(w, condition, ...)            \
    do {                                      \
        if (!(condition) && is_promised(w)) { \
            world_fail((w), __VA_ARGS__);     \
        }                                     \
    } while (0)

static bool is_same(const struct store_stamp *a, const struct store_stamp *b) {
    return store_stamp_compare(a, b) == 0;
}

/* Orders states. A version that has expired comes after the same version with its value. */
static uint64_t rank_of(const struct version *version, bool has_value) {
    return 2 * version->id.hlc + (has_value ? 0 : 1);
}

static struct key_history *history_of(struct world *w, unsigned cell) {
    return &w->conditional.keys[cell % KEY_COUNT];
}

static const struct version *find_version(const struct key_history *key,
                                          const struct store_stamp *id) {
    for (size_t i = key->version_count; i-- > 0;) {
        if (is_same(&key->versions[i].id, id)) {
            return &key->versions[i];
        }
    }
    return NULL;
}

/* A node that serves alone has nobody to compare its clock with, and may be further ahead than the skew. */
static uint64_t fastest_unix_ms(const struct world *w) {
    uint64_t unix_ms = EPOCH_MS + w->now_ms + SKEW_MS;
    for (size_t i = 0; i < w->machine_count; i++) {
        const struct machine *m = &w->machines[i];
        unix_ms = m->is_serving && node_unix_ms(w, m) > unix_ms ? node_unix_ms(w, m) : unix_ms;
    }
    return unix_ms;
}

static bool may_be_absent(const struct world *w, const struct version *version) {
    return version == NULL || version->operation < 0 ||
           (version->expires_unix_ms != 0 && version->expires_unix_ms <= fastest_unix_ms(w));
}

static bool holds_for(const struct world *w, const struct operation *operation,
                      const struct version *parent) {
    if (operation->condition == CONSENSUS_IF_VERSION) {
        return parent != NULL && is_same(&parent->id, &operation->expected);
    }
    return operation->condition == CONSENSUS_ALWAYS || may_be_absent(w, parent);
}

static const struct version *before(const struct key_history *key, const struct version *version) {
    return version == key->versions ? NULL : version - 1;
}

/* Returns true if the operation's condition holds for the parent, or for a version before dropped ones. */
static bool may_follow(const struct world *w, const struct operation *operation,
                       const struct version *parent) {
    const struct key_history *key = &w->conditional.keys[operation->cell % KEY_COUNT];
    while (!holds_for(w, operation, parent) && parent != NULL && parent->may_be_dropped) {
        parent = before(key, parent);
    }
    return holds_for(w, operation, parent);
}

void linear_value(unsigned cell, size_t operation_idx, uint8_t out[static OPERATION_VALUE_BYTES]) {
    memset(out, 0, OPERATION_VALUE_BYTES);
    out[0] = (uint8_t)cell;
    out[1] = (uint8_t)operation_idx;
    out[2] = VALUE_MARK;
}

void linear_request(struct world *w, const struct machine *m, struct operation *operation) {
    struct conditional *all = &w->conditional;
    all->secret = all->secret == 0 ? m->secret : all->secret;
    all->is_void = all->is_void || all->secret != m->secret;
    operation->rank_before = history_of(w, operation->cell)->rank;
}

/* ---- Commits ---- */

static bool is_delete_wanted(const struct world *w, unsigned cell, const struct version *parent) {
    const struct conditional *all = &w->conditional;
    bool is_wanted = parent != NULL && (parent->may_be_dropped ||
                                        (parent->operation >= 0 && may_be_absent(w, parent)));
    for (size_t i = 0; i < all->operation_count && !is_wanted; i++) {
        const struct operation *operation = &all->operations[i];
        is_wanted = operation->cell == cell && operation->kind == CONSENSUS_DELETE &&
                    !operation->has_no_effect && store_stamp_is_none(&operation->version) &&
                    may_follow(w, operation, parent);
    }
    return is_wanted;
}

static void extend_chain(struct world *w, const struct write *write) {
    struct key_history *key = history_of(w, write->cell);
    struct version *parent =
        key->version_count == 0 ? NULL : &key->versions[key->version_count - 1];
    /* No response has shown it, and the garbage-collection horizon may have passed its proposal. */
    if (parent != NULL && rank_of(parent, true) > key->rank &&
        store_stamp_unix_ms(&parent->id) + RETENTION_MS <= EPOCH_MS + w->now_ms + SKEW_MS) {
        parent->may_be_dropped = true;
    }
    REQUIRE(w, parent == NULL || parent->id.hlc < write->version.hlc,
            "cell %u: version %llx is decided after a higher one", write->cell,
            hex(write->version.hlc));
    if (write->tombstone) {
        REQUIRE(w, is_delete_wanted(w, write->cell, parent),
                "cell %u: no delete or expiry explains version %llx", write->cell,
                hex(write->version.hlc));
    } else {
        struct operation *operation = &w->conditional.operations[write->operation];
        REQUIRE(w, !operation->has_no_effect, "operation %d takes effect although it failed",
                write->operation);
        REQUIRE(w, store_stamp_is_none(&operation->version), "operation %d takes effect twice",
                write->operation);
        REQUIRE(w, may_follow(w, operation, parent),
                "operation %d takes effect although its condition is false", write->operation);
        operation->version = write->version;
    }
    ASSERT(key->version_count < sizeof(key->versions) / sizeof(key->versions[0]));
    key->versions[key->version_count++] = (struct version){
        .id = write->version,
        .operation = write->operation,
        .expires_unix_ms =
            write->ttl_ms == 0 ? 0 : store_stamp_unix_ms(&write->stamp) + write->ttl_ms,
    };
}

/* The stores keep the greater stamp, so stamps must be in the order of their versions. */
static void check_stamp_order(struct world *w, const struct write *write) {
    for (const struct write *other = w->writes; other < write; other++) {
        if (other->cell == write->cell && !is_same(&other->version, &write->version)) {
            REQUIRE(w,
                    (other->version.hlc < write->version.hlc) ==
                        (other->stamp.hlc < write->stamp.hlc),
                    "cell %u: the stamps of versions %llx and %llx are in the wrong order",
                    write->cell, hex(other->version.hlc), hex(write->version.hlc));
        }
    }
}

void linear_commit(struct world *w, struct machine *m, const struct store_remote *record) {
    ASSERT(w->write_count < WRITE_COUNT_MAX + COMMIT_COUNT_MAX);
    bool is_restamped = !store_stamp_is_none(&record->replaced);
    struct write *write = &w->writes[w->write_count++];
    *write = (struct write){ .cell = (uint8_t)(CELL_COUNT - KEY_COUNT + record->key.ptr[1] - '0'),
                             .client = CLIENT_COUNT_MAX,
                             .machine = m->idx,
                             .process_id = m->process_id,
                             .secret = m->secret,
                             .tombstone = record->tombstone,
                             .ciphertext_len = (uint8_t)record->ciphertext.len,
                             .stamp = record->stamp,
                             .ttl_ms = record->ttl_ms,
                             .at_ms = w->now_ms,
                             .version = is_restamped ? record->replaced : record->stamp,
                             .operation = record->tombstone ? -1 : record->ciphertext.ptr[1] };
    TRACE(w, "n%u commits write %zu: cell %u, operation %d, version %llx, stamp %llx, ttl %llu",
          m->idx, w->write_count - 1, write->cell, write->operation, hex(write->version.hlc),
          hex(write->stamp.hlc), (unsigned long long)write->ttl_ms);
    world_count_by(w, TALLY_PROPOSAL_FINISHED, is_restamped ? 1 : 0);
    check_stamp_order(w, write);
    if (find_version(history_of(w, write->cell), &write->version) == NULL) {
        extend_chain(w, write);
    }
    check_held(w, m, record->app_id, record->key);
}

/* ---- Responses ---- */

/* The node had no record. Returns the oldest state that explains this; UINT64_MAX if none does. */
static uint64_t rank_of_nothing(const struct world *w, const struct key_history *key,
                                uint64_t rank_before) {
    for (size_t i = 0; i < key->version_count && rank_before != 0; i++) {
        const struct version *version = &key->versions[i];
        if (rank_of(version, false) >= rank_before && may_be_absent(w, version)) {
            return rank_of(version, false);
        }
    }
    return rank_before == 0 ? 0 : UINT64_MAX;
}

static uint64_t rank_of_found(struct world *w, const struct operation *operation,
                              const struct consensus_result *result) {
    const struct key_history *key = history_of(w, operation->cell);
    bool holds = operation->condition == CONSENSUS_IF_VERSION
                     ? is_same(&result->version, &operation->expected)
                     : operation->condition == CONSENSUS_ALWAYS || !result->has_value;
    REQUIRE(w, operation->kind == CONSENSUS_GET || !holds, "cell %u: a true condition fails",
            operation->cell);
    if (store_stamp_is_none(&result->stamp)) {
        return rank_of_nothing(w, key, operation->rank_before);
    }
    const struct write *write = check_find_write(w, &result->stamp);
    const struct version *version = write == NULL ? NULL : find_version(key, &write->version);
    if (version == NULL) {
        return UINT64_MAX;
    }
    bool is_right = result->has_value ? is_same(&result->version, &version->id) &&
                                            result->ciphertext.ptr[1] == version->operation
                                      : may_be_absent(w, version);
    return is_right ? rank_of(version, result->has_value) : UINT64_MAX;
}

static uint64_t rank_of_written(struct world *w, struct operation *operation,
                                const struct consensus_result *result) {
    const struct key_history *key = history_of(w, operation->cell);
    const struct version *version = find_version(key, &result->version);
    if (version == NULL || 2 * version->id.hlc <= operation->rank_before) {
        return UINT64_MAX;
    }
    if (operation->kind == CONSENSUS_PUT) {
        return is_same(&operation->version, &version->id) ? rank_of(version, true) : UINT64_MAX;
    }
    const struct version *parent = before(key, version);
    bool had_value = parent != NULL && parent->operation >= 0;
    bool knows_parent = parent == NULL || !parent->may_be_dropped;
    bool is_right = version->operation < 0 && may_follow(w, operation, parent) &&
                    (!knows_parent || (result->has_value ? had_value : may_be_absent(w, parent)));
    operation->version = version->id;
    return is_right ? rank_of(version, false) : UINT64_MAX;
}

void linear_response(struct world *w, struct operation *operation,
                     const struct consensus_result *result) {
    struct key_history *key = history_of(w, operation->cell);
    int idx = (int)(operation - w->conditional.operations);
    operation->has_no_effect =
        result->outcome != CONSENSUS_WRITTEN && result->outcome != CONSENSUS_UNKNOWN;
    REQUIRE(w, !operation->has_no_effect || store_stamp_is_none(&operation->version),
            "operation %d fails although it took effect", idx);
    if (result->outcome != CONSENSUS_FOUND && result->outcome != CONSENSUS_WRITTEN) {
        return;
    }
    uint64_t rank = result->outcome == CONSENSUS_FOUND ? rank_of_found(w, operation, result)
                                                       : rank_of_written(w, operation, result);
    REQUIRE(w, rank != UINT64_MAX, "operation %d returns a state that the key cannot be in", idx);
    REQUIRE(w, rank >= operation->rank_before,
            "operation %d returns version %llx after %llx was shown", idx, hex(rank / 2),
            hex(operation->rank_before / 2));
    key->rank = rank > key->rank ? rank : key->rank;
    world_count(w, is_promised(w) ? TALLY_LINEAR_CHECKED : TALLY_LINEAR_EXCUSED);
}
