/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and reads the events, segments and pages of the audit log (audit_log.h). */
#include "formats/audit_log.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"

#define FORMAT 1u
#define GAP_TAG 0xffffu
#define KIND_BYTES_MAX 64u

/* ---- Fields ---- */

static RC read_bytes(struct reader *r, uint8_t *out, size_t len) {
    struct span bytes = SPAN_EMPTY;
    TRY(read_span(r, len, &bytes));
    return span_copy(bytes, out, len);
}

static RC write_text(struct writer *w, struct span text) {
    ENSURE(text.len <= UINT16_MAX, TOO_BIG);
    TRY(write_u16(w, (uint16_t)text.len));
    return write_span(w, text);
}

static RC read_text(struct reader *r, struct span *out) {
    uint16_t len = 0;
    TRY(read_u16(r, &len));
    return read_span(r, len, out);
}

static RC write_list(struct writer *w, struct span list) {
    ENSURE(list.len <= UINT32_MAX, TOO_BIG);
    TRY(write_u32(w, (uint32_t)list.len));
    return write_span(w, list);
}

static RC read_list(struct reader *r, struct span *out) {
    uint32_t len = 0;
    TRY(read_u32(r, &len));
    return read_span(r, len, out);
}

static RC read_format(struct reader *r) {
    uint8_t format = 0;
    TRY(read_u8(r, &format));
    ENSURE(format == FORMAT, MALFORMED);
    return OK;
}

#define BYTES_OF(array) ((struct span){ (array), sizeof(array) })

/* ---- Events ---- */

RC audit_body_write(struct writer *w, const struct audit_body *body) {
    TRY(write_span(w, BYTES_OF(body->salt)));
    TRY(write_span(w, wallet_span(&body->wallet)));
    TRY(write_u64(w, body->instance_id));
    TRY(write_u64(w, body->version_id));
    TRY(write_u32(w, body->number));
    TRY(write_text(w, body->method));
    TRY(write_text(w, body->name));
    return write_text(w, body->detail);
}

/* A later release may append fields. */
RC audit_body_read(struct span bytes, struct audit_body *out) {
    struct reader r = { bytes.ptr, bytes.len };
    *out = (struct audit_body){ 0 };
    TRY(read_bytes(&r, out->salt, sizeof(out->salt)));
    TRY(read_bytes(&r, out->wallet.bytes, WALLET_BYTES));
    TRY(read_u64(&r, &out->instance_id));
    TRY(read_u64(&r, &out->version_id));
    TRY(read_u32(&r, &out->number));
    TRY(read_text(&r, &out->method));
    TRY(read_text(&r, &out->name));
    return read_text(&r, &out->detail);
}

static RC write_public(struct writer *w, const struct audit_entry *entry) {
    TRY(write_u64(w, entry->unix_ms));
    TRY(write_u64(w, entry->count));
    return write_text(w, entry->kind);
}

RC audit_entry_write(struct writer *w, const struct audit_entry *entry) {
    TRY(write_public(w, entry));
    TRY(write_text(w, entry->body));
    return entry->body.len > 0 ? OK : write_span(w, BYTES_OF(entry->body_hash));
}

RC audit_entry_read(struct reader *r, struct audit_entry *out) {
    *out = (struct audit_entry){ 0 };
    TRY(read_u64(r, &out->unix_ms));
    TRY(read_u64(r, &out->count));
    TRY(read_text(r, &out->kind));
    ENSURE(out->kind.len > 0 && out->kind.len <= KIND_BYTES_MAX, MALFORMED);
    TRY(read_text(r, &out->body));
    return out->body.len > 0 ? sha256(out->body, out->body_hash)
                             : read_bytes(r, out->body_hash, sizeof(out->body_hash));
}

RC audit_entry_link(const struct audit_entry *entry, uint8_t hash[static SHA256_BYTES]) {
    uint8_t bytes[2 * SHA256_BYTES + 18 + KIND_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    TRY(write_span(&w, (struct span){ hash, SHA256_BYTES }));
    TRY(write_public(&w, entry));
    TRY(write_span(&w, BYTES_OF(entry->body_hash)));
    return sha256(writer_span(&w), hash);
}

/* ---- Segments ---- */

RC audit_head_write(struct writer *w, const struct audit_head *head) {
    TRY(write_u64(w, head->app_id));
    TRY(write_u8(w, head->lane));
    TRY(write_span(w, BYTES_OF(head->chain)));
    TRY(write_u64(w, head->first));
    TRY(write_u64(w, head->end));
    return write_span(w, BYTES_OF(head->hash));
}

RC audit_head_read(struct reader *r, struct audit_head *out) {
    *out = (struct audit_head){ 0 };
    TRY(read_u64(r, &out->app_id));
    TRY(read_u8(r, &out->lane));
    TRY(read_bytes(r, out->chain, sizeof(out->chain)));
    TRY(read_u64(r, &out->first));
    TRY(read_u64(r, &out->end));
    return read_bytes(r, out->hash, sizeof(out->hash));
}

RC audit_segment_write(struct writer *w, const struct audit_segment *segment) {
    TRY(write_u8(w, FORMAT));
    TRY(audit_head_write(w, &segment->head));
    TRY(write_span(w, BYTES_OF(segment->previous)));
    TRY(write_span(w, wallet_span(&segment->node)));
    TRY(write_u32(w, segment->generation));
    TRY(write_span(w, BYTES_OF(segment->signature.bytes)));
    return write_list(w, segment->entries);
}

RC audit_segment_read(struct reader *r, struct audit_segment *out) {
    *out = (struct audit_segment){ 0 };
    TRY(read_format(r));
    TRY(audit_head_read(r, &out->head));
    TRY(read_bytes(r, out->previous, sizeof(out->previous)));
    TRY(read_bytes(r, out->node.bytes, WALLET_BYTES));
    TRY(read_u32(r, &out->generation));
    TRY(read_bytes(r, out->signature.bytes, ETH_SIGNATURE_BYTES));
    return read_list(r, &out->entries);
}

struct span audit_segment_text(const struct audit_segment *segment,
                               const struct audit_domain *domain,
                               char text[static AUDIT_TEXT_BYTES]) {
    const struct audit_head *head = &segment->head;
    char registry[WALLET_TEXT_BYTES];
    char node[WALLET_TEXT_BYTES];
    char chain[HEX_TEXT_BYTES(AUDIT_ID_BYTES)];
    char hash[HEX_TEXT_BYTES(SHA256_BYTES)];
    hex_encode(BYTES_OF(head->chain), chain);
    hex_encode(BYTES_OF(head->hash), hash);
    int len = snprintf(text, AUDIT_TEXT_BYTES,
                       "NovaKMS:AuditHead:v1:%" PRIu64 ":%s:node=%s:app=%" PRIu64
                       ":lane=%u:chain=%s:first=%" PRIu64 ":end=%" PRIu64 ":hash=%s",
                       domain->chain_id, wallet_format(&domain->kms_registry, registry),
                       wallet_format(&segment->node, node), head->app_id, (unsigned)head->lane,
                       chain, head->first, head->end, hash);
    ASSERT(len > 0 && len < AUDIT_TEXT_BYTES);
    return span_str(text);
}

/* ---- Gaps ---- */

RC audit_gap_write(struct writer *w, const struct audit_gap *gap) {
    TRY(write_u16(w, GAP_TAG));
    TRY(write_u8(w, (uint8_t)gap->cause));
    TRY(write_u8(w, gap->lane));
    TRY(write_u64(w, gap->app_id));
    TRY(write_u32(w, (uint32_t)(gap->from_unix_ms / 1000)));
    return write_u64(w, gap->to_unix_ms);
}

RC audit_gap_read(struct reader *r, struct audit_gap *out) {
    struct span bytes = SPAN_EMPTY;
    uint16_t tag = 0;
    uint8_t cause = 0;
    uint32_t from_unix_s = 0;
    *out = (struct audit_gap){ 0 };
    TRY(read_span(r, AUDIT_SIGNER_BYTES, &bytes));
    struct reader entry = { bytes.ptr, bytes.len };
    TRY(read_u16(&entry, &tag));
    ENSURE(tag == GAP_TAG, NOT_FOUND);
    TRY(read_u8(&entry, &cause));
    TRY(read_u8(&entry, &out->lane));
    TRY(read_u64(&entry, &out->app_id));
    TRY(read_u32(&entry, &from_unix_s));
    out->cause = cause < AUDIT_GAP_UNKNOWN ? (enum audit_cause)cause : AUDIT_GAP_UNKNOWN;
    out->from_unix_ms = (uint64_t)from_unix_s * 1000;
    return read_u64(&entry, &out->to_unix_ms);
}

/* ---- Pages ---- */

bool audit_kinds_match(struct span kinds, struct span kind) {
    size_t start = 0;
    for (size_t i = 0; i <= kinds.len && kinds.len > 0; i++) {
        if (i < kinds.len && kinds.ptr[i] != ',') {
            continue;
        }
        const struct span word = { kinds.ptr + start, i - start };
        if (span_has_prefix(kind, word) && (kind.len == word.len || kind.ptr[word.len] == '.')) {
            return true;
        }
        start = i + 1;
    }
    return kinds.len == 0;
}

bool audit_filter_matches(const struct audit_filter *filter, uint64_t app_id,
                          const struct audit_entry *entry) {
    return (filter->app_id == 0 || filter->app_id == app_id) &&
           entry->unix_ms >= filter->since_unix_ms &&
           (filter->until_unix_ms == 0 || entry->unix_ms < filter->until_unix_ms) &&
           audit_kinds_match(filter->kinds, entry->kind);
}

static bool may_have_kind(const struct audit_gap *gap, enum audit_kind kind) {
    const struct audit_kind_info *info = audit_kind_info(kind);
    /* Instances change only keys. A counter's drops are in the lane `usage`, whatever their kind. */
    if (gap->lane == AUDIT_LANE_INSTANCES) {
        return kind == AUDIT_KEY_CREATED || kind == AUDIT_KEY_ROTATED ||
               kind == AUDIT_KEY_DISABLED || kind == AUDIT_DROPPED;
    }
    return gap->lane >= AUDIT_LANE_COUNT || kind == AUDIT_DROPPED ||
           gap->lane == audit_lane_of(kind, false) ||
           (gap->lane == AUDIT_LANE_USAGE && info->is_counted);
}

bool audit_filter_meets(const struct audit_filter *filter, const struct audit_gap *gap) {
    bool has_kind = false;
    for (unsigned i = 0; i < AUDIT_KIND_COUNT && !has_kind; i++) {
        has_kind = may_have_kind(gap, i) &&
                   audit_kinds_match(filter->kinds, span_str(audit_kind_info(i)->name));
    }
    return has_kind &&
           (filter->app_id == 0 || gap->lane == AUDIT_LANE_ALL || filter->app_id == gap->app_id) &&
           gap->to_unix_ms >= filter->since_unix_ms &&
           (filter->until_unix_ms == 0 || gap->from_unix_ms < filter->until_unix_ms);
}

static RC write_filter(struct writer *w, const struct audit_filter *filter) {
    TRY(write_u64(w, filter->app_id));
    TRY(write_u64(w, filter->since_unix_ms));
    TRY(write_u64(w, filter->until_unix_ms));
    return write_text(w, filter->kinds);
}

static RC read_filter(struct reader *r, struct audit_filter *out) {
    TRY(read_u64(r, &out->app_id));
    TRY(read_u64(r, &out->since_unix_ms));
    TRY(read_u64(r, &out->until_unix_ms));
    return read_text(r, &out->kinds);
}

static RC write_origin(struct writer *w, const struct audit_summary *summary) {
    TRY(write_u64(w, summary->domain.chain_id));
    TRY(write_span(w, wallet_span(&summary->domain.kms_registry)));
    TRY(write_span(w, wallet_span(&summary->node)));
    TRY(write_u64(w, summary->unix_ms));
    TRY(write_span(w, BYTES_OF(summary->read_id)));
    return write_u64(w, summary->reader_app_id);
}

static RC read_origin(struct reader *r, struct audit_summary *out) {
    TRY(read_u64(r, &out->domain.chain_id));
    TRY(read_bytes(r, out->domain.kms_registry.bytes, WALLET_BYTES));
    TRY(read_bytes(r, out->node.bytes, WALLET_BYTES));
    TRY(read_u64(r, &out->unix_ms));
    TRY(read_bytes(r, out->read_id, sizeof(out->read_id)));
    return read_u64(r, &out->reader_app_id);
}

RC audit_summary_write(struct writer *w, const struct audit_summary *summary) {
    TRY(write_u8(w, FORMAT));
    TRY(write_origin(w, summary));
    TRY(write_filter(w, &summary->filter));
    TRY(write_u8(w, summary->is_partial ? 1 : 0));
    TRY(write_text(w, summary->after));
    TRY(write_text(w, summary->next));
    TRY(write_list(w, summary->signers));
    return write_list(w, summary->heads);
}

static RC read_summary(struct reader *r, struct audit_summary *out) {
    uint8_t is_partial = 0;
    TRY(read_format(r));
    TRY(read_origin(r, out));
    TRY(read_filter(r, &out->filter));
    TRY(read_u8(r, &is_partial));
    out->is_partial = is_partial != 0;
    TRY(read_text(r, &out->after));
    TRY(read_text(r, &out->next));
    TRY(read_list(r, &out->signers));
    return read_list(r, &out->heads);
}

bool audit_summary_shows(const struct audit_summary *summary, uint64_t app_id,
                         const struct audit_entry *entry) {
    return summary->reader_app_id == app_id &&
           audit_filter_matches(&summary->filter, app_id, entry);
}

bool audit_summary_signer(const struct audit_summary *summary, uint32_t generation,
                          struct wallet *out) {
    struct reader r = { summary->signers.ptr, summary->signers.len };
    uint32_t number = 0;
    while (read_u32(&r, &number).err == E_OK &&
           read_bytes(&r, out->bytes, WALLET_BYTES).err == E_OK) {
        if (number == generation) {
            return true;
        }
    }
    return false;
}

RC audit_summary_text(struct span bytes, char text[static AUDIT_TEXT_BYTES]) {
    uint8_t hash[SHA256_BYTES];
    char hex[HEX_TEXT_BYTES(SHA256_BYTES)];
    text[0] = '\0';
    TRY(sha256(bytes, hash));
    hex_encode(BYTES_OF(hash), hex);
    (void)snprintf(text, AUDIT_TEXT_BYTES, "NovaKMS:AuditPage:v1:%s", hex);
    return OK;
}

RC audit_page_read(struct span bytes, struct audit_page *out) {
    struct reader r = { bytes.ptr, bytes.len };
    struct eth_signature signature = { 0 };
    char text[AUDIT_TEXT_BYTES];
    *out = (struct audit_page){ 0 };
    TRY(read_summary(&r, &out->summary));
    TRY(audit_summary_text((struct span){ bytes.ptr, bytes.len - r.len }, text));
    TRY(read_bytes(&r, signature.bytes, ETH_SIGNATURE_BYTES));
    ENSURE(out->summary.heads.len % AUDIT_HEAD_BYTES == 0, MALFORMED);
    out->segments = (struct span){ r.ptr, r.len };
    return eth_recover_message(span_str(text), &signature, &out->signer);
}
