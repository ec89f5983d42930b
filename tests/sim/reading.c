/* SPDX-License-Identifier: Apache-2.0 */
/* Reads an outgoing page section by section, with other events in between, and sends it. */
#include "sim.h"

#define PAGE_BYTES_MAX 1500
#define SECTION_RECORD_COUNT_MAX 2
#define PAUSE_MS 40
#define PAUSE_LONG_MS 3000
#define PAUSE_LONG_ONCE_IN 4

static void copy_record(struct message *page, const struct store_record *from) {
    size_t i = page->record_count++;
    uint8_t *bytes = page->bytes[i];
    ASSERT(from->key.len + from->ciphertext.len <= RECORD_BYTES_MAX);
    memcpy(bytes, from->key.ptr, from->key.len);
    if (from->ciphertext.len > 0) {
        memcpy(bytes + from->key.len, from->ciphertext.ptr, from->ciphertext.len);
    }
    page->records[i].is_forged = false;
    page->records[i].remote =
        (struct store_remote){ .app_id = from->app_id,
                               .key = { bytes, from->key.len },
                               .ciphertext = { bytes + from->key.len, from->ciphertext.len },
                               .stamp = from->stamp,
                               .replaced = from->replaced,
                               .ttl_ms = from->ttl_ms,
                               .tombstone = from->state == STORE_TOMBSTONE };
}

void peer_deliver(struct world *w, struct machine *m, struct message *answer) {
    if (m->is_hostile) {
        hostile_page(w, m, answer);
    }
    /* A proxy that holds it back; the first page of a snapshot more often. */
    if (!w->is_healed && rng_once_in(&w->rng, answer->page.from == 0 ? 10 : 100)) {
        uint32_t most_ms = rng_once_in(&w->rng, 6) ? CALL_MS + 20000 : CALL_MS / 2;
        world_after(w, rng_below(&w->rng, most_ms),
                    (struct event){ .kind = EVENT_MESSAGE, .of = answer });
        return;
    }
    if (!w->is_healed && answer->record_count > 0 && !w->links[answer->from][answer->to].is_cut &&
        rng_below(&w->rng, 100) < w->conditional.late_page_percent) {
        world_after(w, rng_below(&w->rng, CALL_MS / 4),
                    (struct event){ .kind = EVENT_MESSAGE, .of = answer });
        return;
    }
    net_send(w, answer);
}

/* Between two sections: no time, some, or as much as a busy node may take. */
static uint32_t pause_ms(struct world *w) {
    if (rng_once_in(&w->rng, 2)) {
        return 0;
    }
    bool is_long = !w->is_healed && rng_once_in(&w->rng, PAUSE_LONG_ONCE_IN);
    return 1 + rng_below(&w->rng, is_long ? PAUSE_LONG_MS : PAUSE_MS);
}

/* The page's next records. True when it is to be read on. */
static bool read_section(struct world *w, struct machine *m, struct message *page) {
    struct store_record records[SECTION_RECORD_COUNT_MAX];
    struct replica_section section = { records, 1 + rng_below(&w->rng, SECTION_RECORD_COUNT_MAX),
                                       0 };
    size_t bytes_max = page->origin->request.bytes_max;
    struct replica_reading reading = { .page = page->page,
                                       .member = &page->origin->from_wallet,
                                       .known = &page->origin->request.known,
                                       .bytes_max = bytes_max == 0 ? PAGE_BYTES_MAX : bytes_max,
                                       .count_max = PAGE_RECORD_COUNT_MAX,
                                       .bytes = page->read_bytes,
                                       .count = page->record_count };
    uint64_t last = page->page.next;
    struct rc rc = replica_read(m->replica, m->store, &reading, &section);
    ASSERT(rc.err == E_OK);
    for (size_t i = 0; i < section.count; i++) {
        copy_record(page, &records[i]);
    }
    page->read_bytes = reading.bytes;
    page->page = reading.page;
    if (reading.is_ended && page->page.more && page->page.next > last &&
        page->page.next == store_log_last(m->store)) {
        world_count(w, TALLY_PAGE_HELD_BACK);
        TRACE(w, "n%u: its floor rose while it read the last page for n%u", m->idx, page->to);
    }
    return !reading.is_ended;
}

/* What happened here since the section before. */
static void count_changes(struct world *w, struct machine *m, struct message *page) {
    uint64_t rise_count = store_floor_rise_count(m->store);
    world_count(w, TALLY_PAGE_SECTION);
    if (store_log_last(m->store) != page->seen_last) {
        world_count(w, TALLY_PAGE_CHANGED);
    }
    if (rise_count != page->seen_rise_count) {
        world_count(w, TALLY_PAGE_FLOOR_ROSE);
    }
}

static void note_seen(const struct machine *m, struct message *page) {
    page->seen_last = store_log_last(m->store);
    page->seen_rise_count = store_floor_rise_count(m->store);
}

/* One section after the other; for as long as the node is let go of, anything may happen. */
void peer_read_on(struct world *w, struct machine *m, struct message *page) {
    while (read_section(w, m, page)) {
        uint32_t span_ms = pause_ms(w);
        note_seen(m, page);
        if (span_ms > 0) {
            world_after(
                w, span_ms,
                (struct event){
                    .kind = EVENT_READ, .process_id = m->process_id, .a = m->idx, .of = page });
            return;
        }
        world_count(w, TALLY_PAGE_SECTION);
    }
    message_give(w, page->origin);
    page->origin = NULL;
    peer_deliver(w, m, page);
}

void peer_read(struct world *w, struct machine *m, struct message *page) {
    /* The store may have been emptied since the section before: what is in it now is not what the
     * page's vector says. */
    if (span_equal((struct span){ page->page.state.incarnation, STORE_WRITER_BYTES },
                   (struct span){ store_writer(m->store), STORE_WRITER_BYTES })) {
        count_changes(w, m, page);
        peer_read_on(w, m, page);
    } else {
        world_count(w, TALLY_PAGE_VOID);
        peer_refuse(w, page->origin, true);
        message_give(w, page->origin);
        message_give(w, page);
    }
}
