/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the segments that a reader asks for into a signed page, and withholds the bodies of the events that
 * the reader may not see (service.h). */
#include "features/audit/service.h"

#include "crypto/generation.h"
#include "dispatch/audit_calls.h"
#include "dispatch/checks.h"
#include "features/audit/records.h"
#include "state/audit_gaps.h"
#include "state/moment.h"

/* These bound the time for which a page occupies the worker: a few milliseconds. */
#define PAGE_BYTES ((size_t)128 * 1024)
#define PAGE_SEGMENT_COUNT_MAX 256u
#define PAGE_LISTED_COUNT_MAX 8192u
#define SIGNERS_BYTES_MAX ((GENERATION_MAX + 1 + AUDIT_GAP_COUNT_MAX) * AUDIT_SIGNER_BYTES)
#define SUMMARY_BYTES_MAX \
    (256 + AUDIT_KINDS_BYTES_MAX + SIGNERS_BYTES_MAX + PAGE_SEGMENT_COUNT_MAX * AUDIT_HEAD_BYTES)
#define POSITION_BYTES (STORE_WRITER_BYTES + 8)

/* One call's work, in its arena. */
struct paging {
    const struct audit_keys *keys;
    struct audit_summary summary;
    uint64_t changed_after; /* Only segments between these positions in this node's log. */
    uint64_t changed_until;
    uint64_t skew_ms;
    size_t read_bytes;
    struct writer signers;
    struct writer heads;
    struct writer segments;
    struct audit_key next;
    struct audit_walk walk;
    uint8_t prefix[8];
    uint8_t position[POSITION_BYTES];
    uint8_t signer_bytes[SIGNERS_BYTES_MAX];
    uint8_t head_bytes[PAGE_SEGMENT_COUNT_MAX * AUDIT_HEAD_BYTES];
    uint8_t entry_bytes[AUDIT_SEGMENT_BYTES_MAX];
    uint8_t segment_bytes[PAGE_BYTES + AUDIT_SEGMENT_BYTES_MAX];
};

/* ---- The request ---- */

static RC check_request(const Novakms__V1__ReadAuditRequest *in, uint64_t reader_app_id,
                        struct status *why) {
    if (in->read_id.len != AUDIT_ID_BYTES) {
        return FAIL(why, INVALID, "read_id: has %zu bytes; it must have %d", in->read_id.len,
                    AUDIT_ID_BYTES);
    }
    if (strlen(in->kinds) > AUDIT_KINDS_BYTES_MAX) {
        return FAIL(why, INVALID, "kinds: must have at most %u bytes", AUDIT_KINDS_BYTES_MAX);
    }
    if (in->changed_after.len != 0 && in->changed_after.len != POSITION_BYTES) {
        return FAIL(why, INVALID, "changed_after: must be the position of an earlier response");
    }
    if (reader_app_id != 0 && in->app_id != 0 && in->app_id != reader_app_id) {
        return FAIL(why, DENIED, "app_id: only KMSRegistry's owner can read about other apps");
    }
    return OK;
}

static RC read_request(struct paging *p, const struct dispatch_call *call,
                       const Novakms__V1__ReadAuditRequest *in, struct status *why) {
    struct audit_summary *summary = &p->summary;
    struct writer prefix = { p->prefix, 0, sizeof(p->prefix) };
    summary->reader_app_id = call->caller->app_id;
    TRY(check_request(in, summary->reader_app_id, why));
    summary->filter =
        (struct audit_filter){ summary->reader_app_id != 0 ? summary->reader_app_id : in->app_id,
                               in->since_unix_ms, in->until_unix_ms, span_str(in->kinds) };
    summary->after = dispatch_span(in->after);
    summary->unix_ms = call->now_unix_ms;
    TRY(span_copy(dispatch_span(in->read_id), summary->read_id, sizeof(summary->read_id)));
    TRY(summary->filter.app_id == 0 ? OK : write_u64(&prefix, summary->filter.app_id));
    p->walk.prefix = writer_span(&prefix);
    p->walk.now_unix_ms = call->now_unix_ms;
    if (summary->after.len != 0 && (summary->after.len != AUDIT_KEY_BYTES ||
                                    !span_has_prefix(summary->after, p->walk.prefix))) {
        return FAIL(why, INVALID, "after: must be `next` of the previous page");
    }
    return span_copy(summary->after, p->walk.after.bytes, AUDIT_KEY_BYTES);
}

/* Sets the position, and root to the hash of the store's master secret. */
static RC read_node(struct paging *p, const struct state_shared *shared, struct span changed_after,
                    uint8_t root[static KEYS_HASH_BYTES]) {
    struct replica_now now;
    struct replica_state state;
    const struct store *store = state_lock_now(shared, &now);
    replica_own_state(shared->replica, store, &now, &state);
    const uint64_t last = store_log_last(store);
    state_store_unlock(shared->kv, false);
    memcpy(root, state.secret_hash, KEYS_HASH_BYTES);
    p->walk.kv = shared->kv;
    p->skew_ms = state_store_cfg(shared->kv)->clock_skew_ms;
    p->summary.domain = (struct audit_domain){ shared->chain_id, shared->kms_registry };
    const struct span incarnation = { state.incarnation, STORE_WRITER_BYTES };
    p->summary.is_partial = span_has_prefix(changed_after, incarnation);
    /* The walk is no snapshot: it could see a new segment, but miss the last events of the one before. A reader
     * that follows the log gets both with its next read. */
    p->changed_until = p->summary.is_partial ? last : UINT64_MAX;
    if (p->summary.is_partial) {
        struct reader r = { changed_after.ptr + incarnation.len, 8 };
        TRY(read_u64(&r, &p->changed_after));
    }
    struct writer w = { p->position, 0, sizeof(p->position) };
    TRY(write_span(&w, incarnation));
    return write_u64(&w, last);
}

/* ---- Segments ---- */

/* Only segments at the two ends of a chain are outside the times, so what remains has no gaps. */
static bool is_wanted(const struct paging *p, const struct audit_listed *listed) {
    const struct audit_filter *filter = &p->summary.filter;
    return listed->position > p->changed_after && listed->position <= p->changed_until &&
           listed->written_unix_ms + p->skew_ms + AUDIT_DROPPING_MS >= filter->since_unix_ms &&
           (filter->until_unix_ms == 0 || listed->first_unix_ms < filter->until_unix_ms);
}

/* A generation that this node does not use has no signer, which the reader reports. */
static RC add_signer(struct paging *p, uint32_t generation) {
    struct wallet signer = { 0 };
    if (audit_summary_signer(&p->summary, generation, &signer)) {
        return OK;
    }
    struct rc rc = keys_signer_address(p->keys->shared->keys, p->keys->root, generation, &signer);
    if (rc.err != E_OK) {
        return rc.err == E_UNAVAILABLE ? OK : rc;
    }
    TRY(write_u32(&p->signers, generation));
    TRY(write_span(&p->signers, wallet_span(&signer)));
    p->summary.signers = writer_span(&p->signers);
    return OK;
}

static RC withhold(struct paging *p, struct audit_segment *segment) {
    struct reader r = { segment->entries.ptr, segment->entries.len };
    struct writer w = { p->entry_bytes, 0, sizeof(p->entry_bytes) };
    while (r.len > 0) {
        struct audit_entry entry;
        TRY(audit_entry_read(&r, &entry));
        if (!audit_summary_shows(&p->summary, segment->head.app_id, &entry)) {
            entry.body = SPAN_EMPTY;
        }
        TRY(audit_entry_write(&w, &entry));
    }
    segment->entries = writer_span(&w);
    return OK;
}

/* Of a segment that cannot be read, the page has only a head with end 0. The reader reports it and gets the rest. */
static RC add_segment(struct paging *p, const struct audit_listed *listed) {
    AUTO(arena_close) struct arena arena = { 0 };
    struct audit_segment segment;
    arena_init(&arena, (size_t)4 * AUDIT_SEGMENT_BYTES_MAX);
    p->read_bytes += listed->bytes;
    struct rc rc = audit_record_read(p->keys, &listed->key, p->walk.now_unix_ms, &arena, &segment);
    rc = rc.err == E_OK ? withhold(p, &segment) : rc;
    if (rc.err == E_NOT_FOUND) {
        return OK; /* Trimmed since it was listed. */
    }
    if (rc.err == E_NOMEM || rc.err == E_CRYPTO) {
        return rc;
    }
    if (rc.err != E_OK) {
        TRY(audit_key_read_head(&listed->key, &segment.head));
        return audit_head_write(&p->heads, &segment.head);
    }
    TRY(add_signer(p, segment.generation));
    TRY(audit_head_write(&p->heads, &segment.head));
    return audit_segment_write(&p->segments, &segment);
}

static RC add_segments(struct paging *p) {
    p->signers = (struct writer){ p->signer_bytes, 0, sizeof(p->signer_bytes) };
    p->heads = (struct writer){ p->head_bytes, 0, sizeof(p->head_bytes) };
    p->segments = (struct writer){ p->segment_bytes, 0, sizeof(p->segment_bytes) };
    for (unsigned i = 1; p->summary.next.len == 0; i++) {
        const struct audit_listed *listed = audit_walk_next(&p->walk);
        if (listed == NULL) {
            break;
        }
        TRY(is_wanted(p, listed) ? add_segment(p, listed) : OK);
        if (i == PAGE_LISTED_COUNT_MAX || p->read_bytes >= PAGE_BYTES ||
            p->heads.len == p->heads.bytes) {
            p->next = listed->key;
            p->summary.next = audit_key_span(&p->next);
        }
    }
    p->summary.heads = writer_span(&p->heads);
    /* After the segments, because a gap is recorded before its segments are deleted. */
    const struct state_own own = { p->keys->shared, p->keys->root, p->walk.now_unix_ms };
    TRY(audit_gaps_list(&own, p->summary.filter.app_id, &p->signers));
    p->summary.signers = writer_span(&p->signers);
    return OK;
}

/* ---- The page ---- */

static RC sign_page(const struct paging *p, struct arena *arena, ProtobufCBinaryData *out) {
    const size_t bytes = SUMMARY_BYTES_MAX + ETH_SIGNATURE_BYTES + p->segments.len;
    struct writer w = { arena_take(arena, bytes), 0, bytes };
    struct eth_signature signature = { 0 };
    char text[AUDIT_TEXT_BYTES];
    ENSURE(w.ptr != NULL, NOMEM);
    TRY(audit_summary_write(&w, &p->summary));
    TRY(audit_summary_text(writer_span(&w), text));
    TRY(audit_keys_sign(p->keys, span_str(text), &signature));
    TRY(write_span(&w, (struct span){ signature.bytes, sizeof(signature.bytes) }));
    TRY(write_span(&w, writer_span(&p->segments)));
    *out = (ProtobufCBinaryData){ w.len, w.ptr };
    return OK;
}

static RC read_page(const struct state_shared *shared, struct dispatch_call *call,
                    struct wallet node, const Novakms__V1__ReadAuditRequest *in,
                    Novakms__V1__ReadAuditResponse *out) {
    AUTO(audit_keys_close) struct audit_keys keys = { 0 };
    uint8_t root[KEYS_HASH_BYTES] = { 0 };
    struct paging *p = arena_take(call->arena, sizeof(*p));
    ENSURE(p != NULL, NOMEM);
    memset(p, 0, offsetof(struct paging, signer_bytes));
    p->summary.node = node;
    TRY(read_request(p, call, in, &call->why));
    TRY(read_node(p, shared, dispatch_span(in->changed_after), root));
    TRY(audit_keys_init(&keys, shared, root));
    p->keys = &keys;
    struct rc rc = add_segments(p);
    rc = rc.err == E_OK ? sign_page(p, call->arena, &out->page) : rc;
    p->keys = NULL;
    out->next = dispatch_bytes(p->summary.next);
    out->position = (ProtobufCBinaryData){ sizeof(p->position), p->position };
    return rc;
}

enum dispatch_outcome audit_read_log(const struct dispatch_worker *worker,
                                     struct dispatch_call *call, struct state_status *status,
                                     const Novakms__V1__ReadAuditRequest *in,
                                     Novakms__V1__ReadAuditResponse *out) {
    DISPATCH_TRY(dispatch_take_turn(worker, call));
    struct rc rc = read_page(worker->shared, call, state_status_wallet(status), in, out);
    if (rc.err != E_OK) {
        return rc.err == E_INVALID || rc.err == E_DENIED ? DISPATCH_FAILED
                                                         : dispatch_fail_internal(call, rc);
    }
    dispatch_audit_use(worker, call, AUDIT_LOG_READ, SPAN_EMPTY, 0);
    return DISPATCH_ANSWERED;
}
