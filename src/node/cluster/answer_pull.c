/* SPDX-License-Identifier: Apache-2.0 */
/* PeerService.Pull: returns a page of the change log, read in short critical sections under the
 * store's lock. A pull that finds nothing new waits for a change (long poll). */
#include "base/clock.h"
#include "cluster/answer_internal.h"
#include "cluster/record.h"
#include "state/moment.h"

/* A long poll ends this long before the call's deadline, so that the response arrives in time. */
#define ANSWER_MARGIN_MS 200u
/* While other nodes' records keep arriving, a long poll checks for them at this interval. */
#define MERGED_LOOK_MS 20u
/* The size of a page without its records and version vectors. */
#define PAGE_OVERHEAD_BYTES 1024u
/* The size of a version vector's entry: two tags, two lengths, writer and hlc. */
#define KNOWN_ENTRY_BYTES 32u
#define HEARD_ENTRY_BYTES 44u /* The same, for a wallet and an incarnation. */
/* The call fails if the vectors outgrow their memory this many times in a row. */
#define ENTRY_TRIES 4
#define ENTRY_SPARE_COUNT 16u
#define HEARD_PER_MEMBER (REPLICA_HEARD_COUNT_MAX / REPLICA_MEMBER_COUNT_MAX)

/* One call. On the stack of its handler; copied into the call's arena if it must wait. */
struct pull {
    struct dispatch_wait wait; /* First. */
    struct peer_service *peer;
    struct rpc_call *call;
    Novakms__V1__PullResponse_Closure closure;
    struct replica_request request;
    struct store_known_entry *entries; /* In the arena. */
    size_t entry_count_max;
    struct replica_heard *heard; /* In the arena too. */
    size_t heard_count_max;
    uint64_t until_ms;
    bool is_again;
    bool is_over;
    uint64_t paced_until_ms; /* A page is ready, and is delayed until then; 0: not delayed. */
    bool ignores_merged;     /* The next timed check is soon enough for other nodes' records. */
    uint64_t seen_own;       /* state_store_own_changes at the last check. */
    uint64_t seen_last;      /* The end of the log at the last check. */
    uint8_t seen_writer[STORE_WRITER_BYTES]; /* The local incarnation at the last check. */
};

/* A page that is being read. */
struct reading {
    struct replica_reading of;
    ProtobufCBinaryData *parts; /* The records of each section, in the arena. */
    size_t part_count;
};

/* ---- Reading ---- */

/* Encodes a section's records as the page's next part. The caller holds the lock. */
static RC add_part(struct arena *arena, const struct replica_section *section,
                   struct reading *reading) {
    const struct store_record *records = section->records;
    size_t bytes = 0;
    for (size_t i = 0; i < section->count; i++) {
        bytes += PEER_RECORD_BYTES_MAX + records[i].key.len + records[i].ciphertext.len;
    }
    struct writer part = { arena_take(arena, bytes), 0, bytes };
    ENSURE(part.ptr != NULL, NOMEM);
    for (size_t i = 0; i < section->count; i++) {
        TRY(peer_record_write(&part, &records[i]));
    }
    reading->parts[reading->part_count++] = (ProtobufCBinaryData){ part.len, part.ptr };
    return OK;
}

/* Reads the page's next section. The caller holds the lock. */
static RC read_step(const struct pull *pull, struct store *store, struct reading *reading) {
    struct store_record records[REPLICA_SECTION_COUNT];
    struct replica_section section = { records, REPLICA_SECTION_COUNT, 0 };
    TRY(replica_read(pull->peer->cfg.shared->replica, store, &reading->of, &section));
    return section.count == 0 ? OK : add_part(rpc_call_arena(pull->call), &section, reading);
}

static size_t page_bytes_max(const struct pull *pull, const struct replica_page *page) {
    size_t bytes_max = pull->peer->cfg.page_bytes_max;
    size_t asked = pull->request.bytes_max;
    bytes_max = asked != 0 && asked < bytes_max ? asked : bytes_max;
    size_t vector_count = page->known.count + page->floor.count;
    size_t taken = PAGE_OVERHEAD_BYTES + vector_count * KNOWN_ENTRY_BYTES +
                   pull->heard_count_max * HEARD_ENTRY_BYTES;
    size_t capacity = rpc_call_answer_bytes_max(pull->call);
    capacity = capacity > taken ? capacity - taken : 1;
    return bytes_max < capacity ? bytes_max : capacity;
}

static RC begin_reading(const struct pull *pull, struct reading *reading) {
    const struct dispatch_caller *caller = rpc_call_context(pull->call);
    reading->of.member = &caller->wallet;
    reading->of.known = &pull->request.known;
    reading->of.bytes_max = page_bytes_max(pull, &reading->of.page);
    reading->of.count_max = pull->peer->cfg.limits.record_count_max;
    reading->parts =
        arena_take(rpc_call_arena(pull->call), PEER_PAGE_STEPS_MAX * sizeof(reading->parts[0]));
    ENSURE(reading->parts != NULL, NOMEM);
    return OK;
}

/* Reads the remaining sections, locking for each. AGAIN if the store was reset meanwhile. */
static RC read_rest(const struct pull *pull, struct reading *reading) {
    struct state_store *kv = pull->peer->cfg.shared->kv;
    for (unsigned i = 1; i < PEER_PAGE_STEPS_MAX; i++) {
        if (reading->of.is_ended) {
            return OK;
        }
        struct store *store = state_store_lock(kv);
        struct rc rc = read_step(pull, store, reading);
        state_store_unlock(kv, false);
        TRY(rc);
    }
    return OK;
}

/* ---- Responding ---- */

static RC fill(const struct pull *pull, const struct reading *reading,
               Novakms__V1__PullResponse *out) {
    const struct replica_page *page = &reading->of.page;
    struct arena *arena = rpc_call_arena(pull->call);
    TRY(peer_state_out(&page->state, arena, &out->state));
    out->state->clock_step_ms = state_clock_step_ms(pull->peer->cfg.shared->clock);
    out->requester_incarnation =
        (ProtobufCBinaryData){ STORE_WRITER_BYTES,
                               (uint8_t *)(uintptr_t)page->requester_incarnation };
    out->reset = page->reset;
    if (page->reset) {
        return OK;
    }
    out->from = page->from;
    out->next = page->next;
    out->more = page->more;
    out->last = page->last;
    out->newcomer = page->newcomer;
    out->records = reading->parts;
    out->n_records = reading->part_count;
    out->record_count = (uint32_t)reading->of.count;
    TRY(peer_known_out(&page->known, arena, &out->known));
    TRY(peer_heard_out(page->heard, page->heard_count, arena, &out->heard, &out->n_heard));
    return page->more ? OK : peer_known_out(&page->floor, arena, &out->floor);
}

static void answer(const struct pull *pull, const struct reading *reading) {
    Novakms__V1__PullResponse out = NOVAKMS__V1__PULL_RESPONSE__INIT;
    if (fill(pull, reading, &out).err != E_OK) {
        peer_fail_nomem(pull->call);
        return;
    }
    pull->closure(&out, pull->call);
}

static void fail(const struct pull *pull, struct rc rc) {
    if (rc.err != E_AGAIN) {
        peer_fail_nomem(pull->call);
        return;
    }
    struct status why = { 0 };
    status_set(&why, STATUS_UNAVAILABLE,
               "the node has discarded its data and is fetching it again");
    rpc_call_fail(pull->call, &why, NULL);
}

static void read_and_answer(const struct pull *pull, struct reading *reading, struct rc rc) {
    if (rc.err == E_OK) {
        rc = read_rest(pull, reading);
    }
    if (rc.err == E_OK) {
        answer(pull, reading);
    } else {
        fail(pull, rc);
    }
}

/* ---- Deciding ---- */

/* Allocates memory for the version vector, the floor and the `heard` list, with some to spare. */
static RC reserve(struct pull *pull, size_t entry_count, size_t heard_count) {
    struct arena *arena = rpc_call_arena(pull->call);
    pull->entry_count_max = entry_count + ENTRY_SPARE_COUNT;
    pull->heard_count_max = heard_count + ENTRY_SPARE_COUNT;
    pull->entries = arena_take(arena, pull->entry_count_max * sizeof(pull->entries[0]));
    pull->heard = arena_take(arena, pull->heard_count_max * sizeof(pull->heard[0]));
    ENSURE(pull->entries != NULL && pull->heard != NULL, NOMEM);
    return OK;
}

/* Locks the store once that memory is sufficient. Returns NULL, unlocked, if memory is out. */
static struct store *lock_with_capacity(struct pull *pull, struct replica_now *now) {
    const struct state_shared *shared = pull->peer->cfg.shared;
    for (unsigned i = 0; i < ENTRY_TRIES; i++) {
        struct store *store = state_lock_now(shared, now);
        size_t entry_count = store_known_count(store) + store_floor_count(store);
        size_t heard_count = HEARD_PER_MEMBER * replica_other_count(shared->replica);
        if (pull->entries != NULL && entry_count <= pull->entry_count_max &&
            heard_count <= pull->heard_count_max) {
            return store;
        }
        state_store_unlock(shared->kv, false);
        if (reserve(pull, entry_count, heard_count).err != E_OK) {
            return NULL;
        }
    }
    return NULL;
}

/* Under the lock: decides whether a page that is ready waits for more records. */
static void pace(struct pull *pull, bool has_page) {
    struct replica *replica = pull->peer->cfg.shared->replica;
    const struct dispatch_caller *caller = rpc_call_context(pull->call);
    uint64_t now_us = clock_mono_us();
    if (!pull->is_again) {
        replica_pace_request(replica, &caller->wallet, now_us);
    }
    bool may_wait = pull->request.wait_ms > 0 && !pull->is_over;
    uint64_t until_us =
        has_page ? replica_pace_page(replica, &caller->wallet, may_wait, now_us) : 0;
    pull->paced_until_ms = (until_us + 999) / 1000;
}

/* Under the lock: notes what is_due_cb compares with. */
static void note_seen(struct pull *pull, const struct store *store, enum replica_answer what) {
    pull->ignores_merged = what == REPLICA_ANSWER_WAIT_SHORT ||
                           (pull->is_again && store_log_last(store) != pull->seen_last);
    pull->seen_own = state_store_own_changes(pull->peer->cfg.shared->kv);
    pull->seen_last = store_log_last(store);
    memcpy(pull->seen_writer, store_writer(store), STORE_WRITER_BYTES);
}

static bool park(struct pull *pull, uint64_t look_at_ms);

/* Responds or parks the call. Returns false if it could not be parked: call again with is_over. */
static bool look(struct pull *pull) {
    struct peer_service *peer = pull->peer;
    const struct dispatch_caller *caller = rpc_call_context(pull->call);
    struct replica_now now;
    struct reading reading = { 0 };
    struct replica_served served;
    struct store *store = lock_with_capacity(pull, &now);
    if (store == NULL) {
        peer_fail_nomem(pull->call);
        return true;
    }
    const struct replica_serve serve = { .wallet = &caller->wallet,
                                         .request = &pull->request,
                                         .is_again = pull->is_again,
                                         .is_over = pull->is_over,
                                         .entries = pull->entries,
                                         .entry_count_max = pull->entry_count_max };
    enum replica_answer what =
        replica_serve(peer->cfg.shared->replica, store, &serve, &now, &served);
    reading.of.page = served.page;
    reading.of.page.heard = pull->heard;
    reading.of.page.heard_count =
        replica_heard_copy(peer->cfg.shared->replica, pull->heard, pull->heard_count_max);
    note_seen(pull, store, what);
    pace(pull, what == REPLICA_ANSWER_PAGE);
    struct rc rc = OK;
    if (what == REPLICA_ANSWER_PAGE && pull->paced_until_ms == 0) {
        rc = begin_reading(pull, &reading);
        rc = rc.err == E_OK ? read_step(pull, store, &reading) : rc;
    }
    bool is_first = !pull->is_again;
    pull->is_again = true;
    state_store_unlock(peer->cfg.shared->kv,
                       is_first); /* A write may wait for the puller's vector. */
    if (pull->paced_until_ms != 0) {
        return park(pull, pull->paced_until_ms);
    }
    switch (what) {
    case REPLICA_ANSWER_PAGE:
        read_and_answer(pull, &reading, rc);
        break;
    case REPLICA_ANSWER_WAIT:
        return park(pull, pull->ignores_merged ? now.mono_ms + MERGED_LOOK_MS : pull->until_ms);
    case REPLICA_ANSWER_WAIT_SHORT:
        return park(pull, now.mono_ms + REPLICA_RELAY_MS);
    case REPLICA_ANSWER_RESET:
    case REPLICA_ANSWER_AGAIN:
        answer(pull, &reading);
        break;
    case REPLICA_ANSWER_REFUSE:
        rpc_call_fail(pull->call, &served.why, NULL);
        break;
    }
    return true;
}

static void decide(struct pull *pull) {
    const struct peer_service *peer = pull->peer;
    if (!peer_pass_generations(peer, pull->call, &pull->request.state)) { /* Also after a wait. */
        return;
    }
    bool is_first = !pull->is_again;
    bool is_done = look(pull);
    /* Signal only now, because the cluster thread needs the lock that reading the page held. */
    if (is_first && peer->cfg.heard != NULL) {
        peer->cfg.heard(peer->cfg.ctx);
    }
    if (!is_done) {
        pull->is_over = true;
        is_done = look(pull);
        ASSERT(is_done); /* With is_over, the replica never waits. */
    }
}

/* ---- Waiting ---- */

static bool is_due_cb(const struct dispatch_wait *wait, const struct store *store) {
    const struct pull *pull = (const struct pull *)(const void *)wait;
    const struct span then = { pull->seen_writer, STORE_WRITER_BYTES };
    bool has_news = state_store_own_changes(pull->peer->cfg.shared->kv) != pull->seen_own ||
                    (!pull->ignores_merged && store_log_last(store) != pull->seen_last);
    return (has_news && pull->paced_until_ms == 0) ||
           !span_equal((struct span){ store_writer(store), STORE_WRITER_BYTES }, then) ||
           atomic_load_explicit(pull->peer->cfg.shared->is_stopping, memory_order_relaxed);
}

static void resume_cb(struct dispatch_wait *wait, bool is_due) {
    struct pull *pull = (struct pull *)(void *)wait;
    (void)is_due;
    pull->is_over = pull->until_ms <= uv_now(pull->peer->cfg.worker.loop) ||
                    atomic_load(pull->peer->cfg.shared->is_stopping);
    decide(pull);
}

/* Parks the call until look_at_ms or an earlier change. The first time, pull is on the handler's stack
 * and is copied to the arena. Returns false if the call cannot wait. */
static bool park(struct pull *pull, uint64_t look_at_ms) {
    struct peer_service *peer = pull->peer;
    struct pull *parked = pull->wait.call == NULL ? NULL : pull;
    bool may_wait = pull->until_ms > uv_now(peer->cfg.worker.loop) &&
                    !atomic_load(peer->cfg.shared->is_stopping);
    if (parked == NULL && may_wait) {
        parked = arena_take(rpc_call_arena(pull->call), sizeof(*parked));
    }
    if (parked == NULL || !may_wait || !dispatch_waits_has_capacity(&peer->waits, pull->call)) {
        return false;
    }
    if (parked != pull) {
        *parked = *pull;
    }
    parked->wait = (struct dispatch_wait){
        .call = pull->call,
        .until_ms = look_at_ms < pull->until_ms ? look_at_ms : pull->until_ms,
        .is_due = is_due_cb,
        .resume = resume_cb,
    };
    dispatch_waits_add(&peer->waits, &parked->wait);
    return true;
}

void peer_pull(const struct method_call *m, const Novakms__V1__PullRequest *in,
               Novakms__V1__PullResponse_Closure closure) {
    struct peer_service *peer = peer_service_of(m);
    struct rpc_call *call = m->rpc;
    struct pull pull = { .peer = peer, .call = call, .closure = closure };
    struct status why = { 0 };
    if (!peer_pull_request_in(in, &peer->cfg.limits, rpc_call_arena(call), &pull.request, &why)) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    uint64_t now_ms = uv_now(peer->cfg.worker.loop);
    uint64_t deadline_at_ms = rpc_call_deadline_at_ms(call);
    pull.until_ms = now_ms + pull.request.wait_ms;
    if (pull.until_ms + ANSWER_MARGIN_MS > deadline_at_ms) {
        pull.until_ms = deadline_at_ms > ANSWER_MARGIN_MS ? deadline_at_ms - ANSWER_MARGIN_MS : 0;
    }
    decide(&pull);
}
