/* SPDX-License-Identifier: Apache-2.0 */
/* Simulated clients. They write, delete and read, wait for durability, and fail over when their
 * node does not serve.
 *
 * A client sends two stamps: the greatest of all responses, which its next write must exceed, and
 * that of its own latest write. Before a read or write, the node waits a bounded time until it
 * covers both; otherwise it reports may_miss. One stamp would not suffice: the greatest may be from
 * another writer, whose node has not seen the client's own write. */
#include "sim.h"

#define TRIES_MAX 12

enum { OP_PUT, OP_DELETE, OP_GET };

void cell_key(unsigned cell, char key[static 8]) {
    key[0] = 'k';
    key[1] = (char)('0' + cell % KEY_COUNT);
    key[2] = '\0';
}

void write_bytes(const struct world *w, const struct write *write, uint8_t *out) {
    size_t idx = (size_t)(write - w->writes);
    if (!store_stamp_is_none(&write->version)) {
        linear_value(write->cell, (size_t)write->operation, out);
        return;
    }
    memset(out, 0, write->ciphertext_len);
    out[0] = write->cell;
    out[1] = (uint8_t)idx;
    out[2] = (uint8_t)(idx >> 8);
}

/* The one time at which it acts next: what was said before is void. */
static void again(struct world *w, struct client *c, uint64_t span_ms) {
    c->due_ms = w->now_ms + span_ms;
    world_after(w, span_ms,
                (struct event){ .kind = EVENT_CLIENT, .a = (uint32_t)(c - w->clients) });
}

void client_init(struct world *w) {
    bool is_shared = rng_once_in(&w->rng, 2); /* All of one app. */
    w->client_count = 2 + rng_below(&w->rng, 2);
    for (size_t i = 0; i < w->client_count; i++) {
        w->clients[i] =
            (struct client){ .app_id = is_shared ? 1 : 1 + i % (APP_COUNT - 1),
                             .machine = (uint8_t)rng_below(&w->rng, (uint32_t)w->machine_count),
                             .write = -1 };
        again(w, &w->clients[i], 5000 + rng_below(&w->rng, 2000));
    }
}

static void end_op(struct world *w, struct client *c) {
    c->has_op = false;
    c->wait_until_ms = 0;
    c->moment = 0;
    again(w, c, 50 + rng_below(&w->rng, 1200));
}

static void forget_seen(struct client *c) {
    c->seen = STORE_STAMP_NONE;
    c->wrote = STORE_STAMP_NONE;
    memset(c->last, 0, sizeof(c->last));
}

static void choose_op(struct world *w, struct client *c) {
    uint32_t kind = rng_below(&w->rng, 100);
    c->has_op = true;
    c->tries = 0;
    c->wait_until_ms = 0;
    c->op_kind = kind < 45 ? OP_PUT : kind < 60 ? OP_DELETE : OP_GET;
    c->op_cell = (uint8_t)((c->app_id - 1) * KEY_COUNT + rng_below(&w->rng, KEY_COUNT));
    c->wants_proof = c->op_kind == OP_GET && rng_once_in(&w->rng, 2);
    if (c->wants_proof && rng_once_in(&w->rng, 2)) {
        forget_seen(c); /* As one that has just begun: it knows of nobody's writes. */
    }
    if (rng_once_in(&w->rng, 10)) {
        c->machine = (uint8_t)rng_below(&w->rng, (uint32_t)w->machine_count);
    }
}

static void fail_over(struct world *w, struct client *c) {
    c->machine = (uint8_t)rng_below(&w->rng, (uint32_t)w->machine_count);
    c->wait_until_ms = 0;
    c->moment = 0;
    c->tries++;
    world_count(w, TALLY_CLIENT_FAILOVER);
    if (c->tries > TRIES_MAX) {
        end_op(w, c);
    } else {
        again(w, c, 30 + rng_below(&w->rng, 300));
    }
}

static void raise(struct store_stamp *stamp, const struct store_stamp *to) {
    if (store_stamp_compare(to, stamp) > 0) {
        *stamp = *to;
    }
}

/* Whether it can go on: all it has seen is here, or it has waited long enough and was told. */
static bool has_caught_up(struct world *w, struct machine *m, struct client *c) {
    if (store_covers(m->store, &c->seen) && store_covers(m->store, &c->wrote)) {
        return true;
    }
    if (c->wait_until_ms == 0) {
        c->wait_until_ms = w->now_ms + SEEN_WAIT_MS;
    }
    if (w->now_ms < c->wait_until_ms) {
        again(w, c, 50);
        return false;
    }
    world_count(w, TALLY_CLIENT_MAY_MISS);
    forget_seen(c);
    return true;
}

/* ---- Reads ---- */

static bool has_proof(const struct machine *m, const struct client *c) {
    struct replica_absence absence;
    replica_prove_absence(m->replica, c->moment, &absence);
    return absence.is_proven;
}

/* Nothing was found, and there is no proof that nothing is missing. False: it waits, or goes on to
 * another node. */
static bool seek_proof(struct world *w, struct machine *m, struct client *c) {
    if (c->moment == 0 || c->moment_process_id != m->process_id) {
        c->moment = replica_ask_absence(m->replica);
        c->moment_process_id = m->process_id;
        c->moment_ms = w->now_ms;
        node_hurry(w, m);
        if (has_proof(m, c)) {
            return true;
        }
    }
    if (w->now_ms < c->moment_ms + PROOF_WAIT_MS) {
        again(w, c, 5);
        return false;
    }
    world_count(w, TALLY_ABSENCE_UNPROVEN);
    fail_over(w, c);
    return false;
}

static void get(struct world *w, struct machine *m, struct client *c) {
    char key[8];
    struct store_record r;
    check_data_call(w, m);
    cell_key(c->op_cell, key);
    bool is_sure = !c->wants_proof ||
                   (c->moment != 0 && c->moment_process_id == m->process_id && has_proof(m, c));
    struct rc rc = store_get(m->store, c->app_id, span_str(key), node_unix_ms(w, m), &r);
    if (rc.err != E_OK && !is_sure && !seek_proof(w, m, c)) {
        return;
    }
    world_count(w, TALLY_CLIENT_GET);
    check_read(w, m, c, c->op_cell);
    if (rc.err == E_OK) {
        world_count(w, TALLY_CLIENT_HIT);
    } else if (c->wants_proof) {
        world_count(w, TALLY_ABSENCE_PROVEN);
        check_absent(w, m, c->op_cell, c->moment_ms);
    }
    raise(&c->seen, &r.stamp);
    end_op(w, c);
}

/* ---- Writes ---- */

static void await(struct world *w, struct client *c, struct write *write) {
    if (write->durability == DURABILITY_LOCAL) {
        end_op(w, c);
        return;
    }
    c->write = (int)(write - w->writes);
    c->write_until_ms = w->now_ms + DURABILITY_WAIT_MS;
    again(w, c, DURABILITY_WAIT_MS);
    client_check_acks(w, &w->machines[write->machine]);
}

static void note_refusal(struct world *w, struct client *c, const struct store_written *out) {
    TRACE(w, "client %d is refused: %s", (int)(c - w->clients), store_refusal_name(out->refusal));
    if (out->refusal == STORE_REFUSED_SEEN) {
        world_count(w, TALLY_CLIENT_SEEN_FUTURE);
        forget_seen(c);
    } else {
        world_count(w, TALLY_CLIENT_QUOTA);
    }
    end_op(w, c);
}

static void note_write(struct world *w, struct client *c, struct write *write) {
    if (!store_stamp_is_none(&c->wrote) && store_stamp_compare(&write->stamp, &c->wrote) <= 0) {
        world_fail(w, "client %d: a later write has the lower stamp", (int)(c - w->clients));
    }
    if (store_stamp_compare(&write->stamp, &c->seen) <= 0) {
        world_fail(w, "client %d: a write is not above what it has seen", (int)(c - w->clients));
    }
    raise(&c->seen, &write->stamp);
    c->wrote = write->stamp;
    c->last[write->cell] = write->stamp;
}

static void change(struct world *w, struct machine *m, struct client *c) {
    check_data_call(w, m);
    ASSERT(w->write_count < WRITE_COUNT_MAX);
    struct write *write = &w->writes[w->write_count];
    uint32_t dice = rng_below(&w->rng, 6);
    *write = (struct write){ .cell = c->op_cell,
                             .client = (uint8_t)(c - w->clients),
                             .machine = m->idx,
                             .process_id = m->process_id,
                             .secret = m->secret,
                             .tombstone = c->op_kind == OP_DELETE,
                             .at_ms = w->now_ms };
    write->durability = dice < 2   ? DURABILITY_QUORUM
                        : dice < 3 ? DURABILITY_ONE_PEER
                                   : DURABILITY_LOCAL;
    write->ciphertext_len = (uint8_t)(8 + rng_below(&w->rng, 32));
    bool is_mortal = !write->tombstone && rng_once_in(&w->rng, 3);
    write->ttl_ms = is_mortal ? 500 + rng_below(&w->rng, 15000) : 0;
    uint8_t bytes[RECORD_BYTES_MAX];
    char key[8];
    write_bytes(w, write, bytes);
    cell_key(write->cell, key);
    const struct store_write put = { .app_id = c->app_id,
                                     .key = span_str(key),
                                     .ciphertext = { bytes, write->ciphertext_len },
                                     .ttl_ms = write->ttl_ms,
                                     .now_unix_ms = node_unix_ms(w, m),
                                     .seen = c->seen };
    struct store_written out;
    struct rc rc =
        write->tombstone ? store_delete(m->store, &put, &out) : store_put(m->store, &put, &out);
    if (rc.err != E_OK) {
        note_refusal(w, c, &out);
        return;
    }
    world_count(w, write->tombstone ? TALLY_CLIENT_DELETE : TALLY_CLIENT_PUT);
    write->stamp = out.stamp;
    w->write_count++;
    TRACE(w, "client %u %s app %u %s at n%u: write %zu, %llu.%u, ttl %llu", write->client,
          write->tombstone ? "deletes" : "puts", (unsigned)c->app_id, key, m->idx,
          (size_t)(write - w->writes),
          (unsigned long long)(store_stamp_unix_ms(&out.stamp) - EPOCH_MS),
          (unsigned)(out.stamp.hlc & 0xffff), (unsigned long long)write->ttl_ms);
    note_write(w, c, write);
    check_held(w, m, c->app_id, span_str(key));
    node_changed(w, m);
    await(w, c, write);
}

void client_step(struct world *w, struct client *c) {
    if (w->now_ms != c->due_ms || (w->is_healed && !c->has_op && c->write < 0)) {
        return;
    }
    if (c->write >= 0) {
        if (w->now_ms < c->write_until_ms) {
            return;
        }
        world_count(w, TALLY_ACK_TIMEOUT);
        c->write = -1;
        end_op(w, c);
        return;
    }
    if (!c->has_op) {
        choose_op(w, c);
    }
    struct machine *m = &w->machines[c->machine];
    if (w->is_healed || w->write_count >= WRITE_COUNT_MAX) {
        end_op(w, c);
    } else if (!m->is_up || !m->is_serving || m->is_held) {
        world_count_by(w, TALLY_DATA_HELD, m->is_up && m->is_serving ? 1 : 0);
        fail_over(w, c);
    } else if (!has_caught_up(w, m, c)) {
        return;
    } else if (c->op_kind == OP_GET) {
        get(w, m, c);
    } else {
        change(w, m, c);
    }
}

void client_check_acks(struct world *w, struct machine *m) {
    for (size_t i = 0; i < w->client_count; i++) {
        struct client *c = &w->clients[i];
        if (c->write < 0) {
            continue;
        }
        struct write *write = &w->writes[c->write];
        if (write->machine != m->idx || write->process_id != m->process_id || !m->is_serving) {
            continue;
        }
        if (write->durability == DURABILITY_QUORUM ? replica_has_quorum(m->replica, &write->stamp)
                                                   : replica_acks(m->replica, &write->stamp) >= 1) {
            check_acked(w, m, write);
            c->write = -1;
            c->write_until_ms = 0;
            end_op(w, c);
        }
    }
}
