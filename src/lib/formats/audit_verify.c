/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the pages, segments and chains of a read of the audit log (audit_verify.h). */
#include "formats/audit_verify.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hex.h"

#define PROBLEM_BYTES 320
#define COUNT_PERIOD_MS 60000u
#define SAME_BYTES(a, b) \
    span_equal((struct span){ (a), sizeof(a) }, (struct span){ (b), sizeof(b) })

/* How far a chain has been read. */
struct audit_chain {
    struct audit_chain *next;
    uint8_t id[AUDIT_ID_BYTES];
    uint64_t end;
    uint64_t last_unix_ms; /* Of the last event that was read, or 0. */
    uint8_t hash[SHA256_BYTES];
};

__attribute__((format(printf, 2, 3))) static void report(struct audit_verifier *v,
                                                         const char *format, ...) {
    char text[PROBLEM_BYTES] = "";
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    v->problem_count++;
    v->cfg.problem(v->cfg.ctx, text);
}

static void report_events(struct audit_verifier *v, const struct audit_head *head,
                          const char *fault) {
    char chain[HEX_TEXT_BYTES(AUDIT_ID_BYTES)];
    char owner[32] = "the cluster";
    char end[32] = "and later";
    if (head->end != 0) {
        (void)snprintf(end, sizeof(end), "to %" PRIu64, head->end);
    }
    hex_encode((struct span){ head->chain, sizeof(head->chain) }, chain);
    if (head->app_id != 0) {
        (void)snprintf(owner, sizeof(owner), "app %" PRIu64, head->app_id);
    }
    report(v, "events %" PRIu64 " %s of chain %s of %s %s", head->first + 1, end, chain, owner,
           fault);
}

/* ---- Segments ---- */

static bool is_same_segment(const struct audit_head *a, const struct audit_head *b) {
    return a->first == b->first && SAME_BYTES(a->chain, b->chain);
}

/* Returns NULL if the segment is the one that the signed head describes, or else what is wrong. */
static const char *segment_fault(const struct audit_summary *summary, const struct audit_head *head,
                                 const struct audit_segment *segment,
                                 const struct audit_chain *chain) {
    struct reader r = { segment->entries.ptr, segment->entries.len };
    struct audit_segment expected = *segment;
    struct wallet signer = { 0 };
    struct wallet actual = { 0 };
    char text[AUDIT_TEXT_BYTES];
    uint8_t hash[SHA256_BYTES];
    uint64_t end = head->first;
    bool is_linked = chain->end != end || SAME_BYTES(chain->hash, segment->previous);
    memcpy(hash, segment->previous, sizeof(hash));
    while (r.len > 0) {
        struct audit_entry entry = { 0 };
        if (audit_entry_read(&r, &entry).err != E_OK ||
            audit_entry_link(&entry, hash).err != E_OK) {
            return "were altered: they cannot be parsed";
        }
        if (entry.body.len == 0 && audit_summary_shows(summary, head->app_id, &entry)) {
            return "were altered: the details of an event were removed";
        }
        end++;
        is_linked = is_linked && (chain->end != end || SAME_BYTES(chain->hash, hash));
    }
    if (end != head->end || !SAME_BYTES(hash, head->hash) ||
        !SAME_BYTES(hash, segment->head.hash) || end != segment->head.end ||
        head->app_id != segment->head.app_id || head->lane != segment->head.lane ||
        !is_same_segment(head, &segment->head)) {
        return "were altered: they do not match their signed head";
    }
    expected.head = *head;
    if (!audit_summary_signer(summary, segment->generation, &signer) ||
        eth_recover_message(audit_segment_text(&expected, &summary->domain, text),
                            &segment->signature, &actual)
                .err != E_OK ||
        !wallet_equal(&signer, &actual)) {
        return "were altered: the cluster has not signed their head";
    }
    return is_linked ? NULL : "were altered: they do not continue the events before them";
}

/* Events were dropped during the minute that `seen` counts, or since the event before it, and perhaps later. */
static void tell_dropped(const struct audit_verifier *v, uint8_t lane,
                         const struct audit_seen *seen, uint64_t previous_unix_ms) {
    const uint64_t minute_unix_ms =
        seen->unix_ms > COUNT_PERIOD_MS ? seen->unix_ms - COUNT_PERIOD_MS : 0;
    const struct audit_gap gap = {
        .cause = AUDIT_GAP_DROPPED,
        .lane = lane,
        .app_id = seen->app_id,
        .from_unix_ms = previous_unix_ms < minute_unix_ms ? previous_unix_ms : minute_unix_ms,
        .to_unix_ms = seen->unix_ms + AUDIT_DROPPING_MS,
        .count = seen->count,
    };
    v->cfg.gap(v->cfg.ctx, &gap);
}

/* Call it for the first segment that the read has of a chain. With `since`, the node skips earlier segments. */
static void tell_shortened(const struct audit_verifier *v, const struct audit_summary *summary,
                           const struct audit_segment *segment) {
    struct reader r = { segment->entries.ptr, segment->entries.len };
    struct audit_entry entry = { 0 };
    if (segment->head.first > 0 && summary->filter.since_unix_ms == 0 &&
        audit_entry_read(&r, &entry).err == E_OK) {
        const struct audit_gap gap = { .cause = AUDIT_GAP_SHORTENED,
                                       .lane = segment->head.lane,
                                       .app_id = segment->head.app_id,
                                       .to_unix_ms = entry.unix_ms };
        v->cfg.gap(v->cfg.ctx, &gap);
    }
}

static RC tell_events(struct audit_verifier *v, const struct audit_summary *summary,
                      const struct audit_segment *segment, uint64_t known_end,
                      struct audit_chain *chain) {
    struct reader r = { segment->entries.ptr, segment->entries.len };
    struct audit_seen seen = { .app_id = segment->head.app_id,
                               .node = segment->node,
                               .number = segment->head.first };
    memcpy(seen.chain, segment->head.chain, sizeof(seen.chain));
    while (r.len > 0) {
        struct audit_entry entry = { 0 };
        TRY(audit_entry_read(&r, &entry));
        seen.number++;
        seen.unix_ms = entry.unix_ms;
        seen.count = entry.count;
        seen.kind = entry.kind;
        seen.has_body = audit_body_read(entry.body, &seen.body).err == E_OK;
        if (seen.number > known_end &&
            span_equal(entry.kind, span_str(audit_kind_info(AUDIT_DROPPED)->name))) {
            tell_dropped(v, segment->head.lane, &seen, chain->last_unix_ms);
        }
        chain->last_unix_ms = entry.unix_ms;
        if (seen.number > known_end &&
            audit_filter_matches(&summary->filter, seen.app_id, &entry)) {
            /* cppcheck-suppress returnDanglingLifetime ; A struct rc does not point to the argument. */
            TRY(v->cfg.event(v->cfg.ctx, &seen));
        }
    }
    return OK;
}

/* Returns NULL without memory. Only the node's signature vouches for where a chain begins. */
static struct audit_chain *open_chain(struct audit_verifier *v, const struct audit_head *head,
                                      const struct audit_segment *segment) {
    struct audit_chain **bucket = &v->chains[head->chain[0]];
    struct audit_chain *chain = *bucket;
    while (chain != NULL && !SAME_BYTES(chain->id, head->chain)) {
        chain = chain->next;
    }
    if (chain == NULL && (chain = calloc(1, sizeof(*chain))) != NULL) {
        *chain = (struct audit_chain){ .next = *bucket, .end = head->first };
        memcpy(chain->id, head->chain, sizeof(chain->id));
        if (head->first > 0 && segment != NULL) {
            memcpy(chain->hash, segment->previous, sizeof(chain->hash));
        }
        *bucket = chain;
        v->chain_count++;
    }
    return chain;
}

/* segment is NULL if the page lacks it. */
static RC verify_segment(struct audit_verifier *v, const struct audit_summary *summary,
                         const struct audit_head *head, const struct audit_segment *segment) {
    struct audit_chain *chain = open_chain(v, head, segment);
    ENSURE(chain != NULL, NOMEM);
    const uint64_t known_end = chain->end;
    if (head->first > known_end) {
        struct audit_head gap = *head;
        gap.first = known_end;
        gap.end = head->first;
        report_events(v, &gap, "are missing: the node did not have them");
    }
    const char *fault = segment == NULL
                            ? "are missing: they were removed after the node signed them"
                            : segment_fault(summary, head, segment, chain);
    if (head->end > known_end) {
        chain->end = head->end;
        memcpy(chain->hash, head->hash, sizeof(chain->hash));
    }
    if (segment == NULL || fault != NULL) {
        report_events(v, head, fault);
        return OK;
    }
    if (chain->last_unix_ms == 0) {
        tell_shortened(v, summary, segment);
    }
    return tell_events(v, summary, segment, known_end, chain);
}

/* ---- Pages ---- */

static bool is_listed(struct reader heads, const struct audit_head *wanted) {
    struct audit_head head = { 0 };
    while (audit_head_read(&heads, &head).err == E_OK) {
        if (is_same_segment(&head, wanted)) {
            return true;
        }
    }
    return false;
}

static RC verify_segments(struct audit_verifier *v, const struct audit_page *page,
                          uint64_t number) {
    struct reader heads = { page->summary.heads.ptr, page->summary.heads.len };
    struct reader segments = { page->segments.ptr, page->segments.len };
    while (heads.len > 0) {
        struct audit_head head = { 0 };
        struct audit_segment segment = { 0 };
        struct reader rest = segments;
        TRY(audit_head_read(&heads, &head));
        if (head.end == 0) {
            report_events(v, &head, "are in a segment that the node cannot read");
            continue;
        }
        const bool is_here =
            audit_segment_read(&rest, &segment).err == E_OK &&
            (is_same_segment(&head, &segment.head) || !is_listed(heads, &segment.head));
        segments = is_here ? rest : segments;
        TRY(verify_segment(v, &page->summary, &head, is_here ? &segment : NULL));
    }
    if (segments.len > 0) {
        report(v, "page %" PRIu64 " has %zu bytes that the node has not signed", number,
               segments.len);
    }
    return OK;
}

static bool is_same_read(const struct audit_summary *a, const struct audit_summary *b) {
    return SAME_BYTES(a->read_id, b->read_id) && a->reader_app_id == b->reader_app_id &&
           a->filter.app_id == b->filter.app_id &&
           a->filter.since_unix_ms == b->filter.since_unix_ms &&
           a->filter.until_unix_ms == b->filter.until_unix_ms &&
           span_equal(a->filter.kinds, b->filter.kinds);
}

static void tell_gaps(const struct audit_verifier *v, const struct audit_summary *summary) {
    struct reader r = { summary->signers.ptr, summary->signers.len };
    struct audit_gap gap = { 0 };
    bool reports_gaps = false;
    while (r.len >= AUDIT_SIGNER_BYTES) {
        reports_gaps = audit_gap_read(&r, &gap).err == E_OK || reports_gaps;
        if (gap.cause != AUDIT_GAP_NONE) {
            v->cfg.gap(v->cfg.ctx, &gap);
        }
    }
    if (!reports_gaps) {
        gap = (struct audit_gap){ .cause = AUDIT_GAP_UNKNOWN,
                                  .lane = AUDIT_LANE_ALL,
                                  .to_unix_ms = summary->unix_ms };
        v->cfg.gap(v->cfg.ctx, &gap);
    }
}

static bool is_trusted(const struct audit_verifier *v, const struct wallet *signer) {
    for (size_t i = 0; i < v->cfg.signer_count; i++) {
        if (wallet_equal(&v->cfg.signers[i], signer)) {
            return true;
        }
    }
    return v->cfg.signer_count == 0 &&
           (wallet_is_zero(&v->first.signer) || wallet_equal(&v->first.signer, signer));
}

/* Returns false, after reporting why, if nothing in the page can be trusted. */
static bool open_page(struct audit_verifier *v, struct span bytes, uint64_t number,
                      struct audit_page *out) {
    if (audit_page_read(bytes, out).err != E_OK) {
        report(v, "page %" PRIu64 " was altered: its summary cannot be parsed", number);
        return false;
    }
    const bool is_first = wallet_is_zero(&v->first.signer);
    if (!is_trusted(v, &out->signer)) {
        const struct wallet *signer = v->cfg.signer_count == 0 ? &v->first.signer : v->cfg.signers;
        char text[WALLET_TEXT_BYTES];
        report(v,
               "page %" PRIu64 " is not signed by %s: it was altered, or it is of another "
               "cluster or generation",
               number, v->cfg.signer_count > 1 ? "a pinned signer" : wallet_format(signer, text));
        v->has_other_signer = v->cfg.signer_count > 0;
        return false;
    }
    if (is_first) {
        v->first = *out;
    } else if (!is_same_read(&v->first.summary, &out->summary)) {
        report(v, "page %" PRIu64 " belongs to another read of the log", number);
        return false;
    }
    /* The reader chooses the read id, so pages with the same id may be of different requests and times. */
    if (out->summary.is_partial && !v->cfg.allows_partial) {
        report(v, "page %" PRIu64 " has only the changes since an earlier read", number);
    }
    if (is_first || out->summary.unix_ms < v->read_unix_ms) {
        v->read_unix_ms = out->summary.unix_ms;
    }
    return true;
}

RC audit_verify(struct audit_verifier *verifier, struct span read) {
    struct reader r = { read.ptr, read.len };
    struct span next = SPAN_EMPTY;
    bool is_whole = false;
    verifier->first = (struct audit_page){ 0 };
    for (uint64_t number = 1; r.len > 0; number++) {
        struct audit_page page = { 0 };
        struct span bytes = SPAN_EMPTY;
        uint32_t len = 0;
        if (read_u32(&r, &len).err != E_OK || read_span(&r, len, &bytes).err != E_OK) {
            report(verifier, "page %" PRIu64 " is truncated", number);
            return OK;
        }
        if (!open_page(verifier, bytes, number, &page)) {
            is_whole = r.len == 0; /* The problem has been named. */
            continue;
        }
        if (is_whole || !span_equal(page.summary.after, next)) {
            report(verifier,
                   "page %" PRIu64 " does not follow the page before it: a page is "
                   "missing or repeated",
                   number);
        }
        next = page.summary.next;
        is_whole = next.len == 0;
        tell_gaps(verifier, &page.summary);
        TRY(verify_segments(verifier, &page, number));
    }
    if (!is_whole) {
        report(verifier, "the last page is missing");
    }
    return OK;
}

void audit_verifier_close(struct audit_verifier *verifier) {
    const struct audit_verifier_cfg cfg = verifier->cfg;
    for (size_t i = 0; i < AUDIT_CHAIN_BUCKET_COUNT; i++) {
        while (verifier->chains[i] != NULL) {
            struct audit_chain *chain = verifier->chains[i];
            verifier->chains[i] = chain->next;
            free(chain);
        }
    }
    *verifier = (struct audit_verifier){ .cfg = cfg };
}
