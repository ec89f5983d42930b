/* SPDX-License-Identifier: Apache-2.0 */
/* A cluster whose members ask each other as they want to, for the tests of who counts for QUORUM. */
#pragma once

#include "replica_fixture.h"

#define SILENCE_MS 12000 /* More than two long polls. */

#define LEAVE_MS 3000

static struct cluster c;
static struct pull pull;
static struct how {
    uint32_t leave_ms; /* As nodes are configured, as the next. */
    uint32_t silent_keep_ms;
    unsigned old;    /* Those that are of the first release, which knows no council. */
    unsigned tagged; /* The nodes that support conditional writes. */
} how;

static inline void boot(size_t idx, uint8_t writer, bool is_new) {
    struct replica_cfg cfg = fixture_replica_cfg();
    struct node *n = &c.nodes[idx];
    cfg.seat_silence_ms = (how.old >> idx & 1) != 0 ? 0 : SILENCE_MS;
    cfg.leave_ms = how.leave_ms;
    cfg.silent_keep_ms = how.silent_keep_ms;
    node_boot(n, (uint8_t)idx, writer);
    if ((how.tagged >> idx & 1) != 0) {
        uint8_t tagged[STORE_WRITER_BYTES] = { writer };
        store_writer_tag(tagged);
        store_reset(n->store, tagged);
    }
    replica_close(&n->replica);
    assert_ok(replica_init(&n->replica, &cfg));
    replica_set_secret(n->replica, fixture_hash, is_new);
    node_list(n, c.listed, FIXTURE_NODES_MAX);
}

static inline void boot_again(size_t idx, uint8_t writer) {
    node_close(&c.nodes[idx]);
    boot(idx, writer, false);
}

static inline const struct replica_council *council_of(const struct node *n) {
    static struct replica_state state;
    struct replica_now now = now_of(n);
    replica_own_state(n->replica, n->store, &now, &state);
    return &state.council;
}

static unsigned apart[FIXTURE_NODES_MAX]; /* Whom each does not reach. */

static inline void set_link(size_t a, size_t b, bool is_up) {
    apart[a] = is_up ? apart[a] & ~(1U << b) : apart[a] | 1U << b;
    apart[b] = is_up ? apart[b] & ~(1U << a) : apart[b] | 1U << a;
}

/* Everybody asks whom it wants to, for a while; those that are not `up` are gone, or cut off. Ends as soon
 * as `until` holds, which may be NULL: then the answer that was just given does not arrive. */
static inline void live_until(unsigned up, uint64_t span_ms, bool (*until)(void)) {
    for (uint64_t ms = 0; ms < span_ms; ms += 250) {
        pass_ms(250);
        for (size_t i = 0; i < c.count; i++) {
            struct node *n = &c.nodes[i];
            if ((up >> i & 1) == 0) {
                continue;
            }
            for (struct replica_todo todo = node_next(n); todo.kind != REPLICA_IDLE;
                 todo = node_next(n)) {
                size_t to = (size_t)todo.wallet.bytes[0] - 1;
                if (todo.kind == REPLICA_DIGEST) {
                    struct replica_now now = now_of(n);
                    replica_digest_failed(n->replica, todo.ticket, &now);
                } else if ((up & ~apart[i] & 1U << to) == 0) {
                    node_pull_failed(n, todo.ticket, "it does not answer");
                } else {
                    pull_send(&pull, n, &c.nodes[to], todo.ticket);
                    (void)pull_serve(&pull, true);
                    if (until != NULL && until()) {
                        return;
                    }
                    pull_deliver(&pull, 99);
                }
            }
        }
    }
}

static inline void live(unsigned up, uint64_t span_ms) {
    live_until(up, span_ms, NULL);
}

static inline void list(size_t idx) {
    c.nodes[idx].wallet = (struct wallet){ { (uint8_t)(idx + 1) } };
    (void)snprintf(c.nodes[idx].url, sizeof(c.nodes[idx].url), "https://n%u", (unsigned)idx);
    c.listed[idx] = &c.nodes[idx];
}

/* The first has made the secret; those that are `up` join. */
static inline void open_as(size_t count, unsigned up, struct how wanted) {
    how = wanted;
    memset(&c, 0, sizeof(c));
    memset(apart, 0, sizeof(apart));
    c.count = count;
    for (size_t i = 0; i < count; i++) {
        list(i);
    }
    for (size_t i = 0; i < count; i++) {
        boot(i, (uint8_t)(i + 1), i == 0);
    }
    live(up, 5000);
}

static inline void open_some(size_t count, unsigned up) {
    open_as(count, up, (struct how){ .leave_ms = LEAVE_MS });
}

static inline void open_cluster(size_t count) {
    open_some(count, ~0U);
}

/* All in `up` know the same, which is those in `seats`, by the first byte of their boots. */
static inline void expect_seats(unsigned up, const char *seats) {
    const struct replica_council *first = NULL;
    static struct replica_council copy;
    for (size_t i = 0; i < c.count; i++) {
        if ((up >> i & 1) == 0) {
            continue;
        }
        const struct replica_council *council = council_of(&c.nodes[i]);
        char text[REPLICA_SEAT_COUNT_MAX * 4 + 1] = "";
        size_t len = 0;
        for (uint32_t k = 0; k < council->count; k++) {
            len +=
                (size_t)snprintf(text + len, sizeof(text) - len, "%u ", council->seats[k].boot[0]);
        }
        assert_string_equal(text, seats);
        assert_true(replica_council_is_sane(council));
        if (first != NULL) {
            assert_true(council->number == first->number);
        }
        copy = *council;
        first = &copy;
    }
}

static inline bool is_acked(struct node *n, unsigned up) {
    struct store_stamp stamp = fixture_put(n->store, "w", "v", 0, world.unix_ms).stamp;
    live(up, 500);
    return replica_has_quorum(n->replica, &stamp);
}

/* Whether a node knows that it misses nothing, when it has asked only that one since. */
static inline bool is_proven_by(struct node *n, struct node *asked) {
    struct replica_absence absence;
    pass_ms(1000); /* It asks again who did not answer. */
    uint64_t moment = replica_ask_absence(n->replica);
    for (struct replica_todo todo = node_next(n); todo.kind != REPLICA_IDLE; todo = node_next(n)) {
        if (asked != NULL && wallet_equal(&todo.wallet, &asked->wallet)) {
            pull_send(&pull, n, asked, todo.ticket);
            assert_true(pull_serve(&pull, true));
            pull_deliver(&pull, 99);
        } else {
            node_pull_failed(n, todo.ticket, "it does not answer");
        }
    }
    replica_prove_absence(n->replica, moment, &absence);
    return absence.is_proven;
}
