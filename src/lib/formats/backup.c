/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes, decodes, encrypts and decrypts the header, chunks and records of a backup file
 * (backup.h). */
#include "formats/backup.h"

#include "crypto/hkdf.h"
#include "crypto/random.h"

/* Followed by the version, in two bytes. */
#define MAGIC "NovaKMS backup"
#define KEY_SALT "nova-kms:backup:1"

#define FLAG_LATE 1u
#define FLAG_END 2u
#define HEADER_UNPROVEN 1u
#define RECORD_TOMBSTONE 1u
#define RECORD_REPLACED 2u

#define RECORD_1_BYTES (2 + 4 + 8 + 8)
#define STAMP_BYTES (8 + STORE_WRITER_BYTES)

_Static_assert(sizeof(MAGIC) - 1 + 2 + BACKUP_ID_BYTES + BACKUP_HASH_BYTES == BACKUP_HEADER_1_BYTES,
               "the header has nothing else");

static void must(struct rc rc) {
    ASSERT(rc.err == E_OK); /* The buffer's size is a constant that fits. */
}

/* ---- The header ---- */

size_t backup_header_len(const struct backup_header *header) {
    return header->version == BACKUP_VERSION_1 ? BACKUP_HEADER_1_BYTES : BACKUP_HEADER_BYTES_MAX;
}

struct span backup_header_write(const struct backup_header *header,
                                uint8_t out[static BACKUP_HEADER_BYTES_MAX]) {
    struct writer w = { out, 0, BACKUP_HEADER_BYTES_MAX };
    ASSERT(header->version == BACKUP_VERSION_1 || header->version == BACKUP_VERSION_2);
    must(write_span(&w, SPAN_LIT(MAGIC)));
    must(write_u16(&w, header->version));
    must(write_span(&w, (struct span){ header->id, sizeof(header->id) }));
    must(write_span(&w, (struct span){ header->secret_hash, sizeof(header->secret_hash) }));
    if (header->version == BACKUP_VERSION_2) {
        must(write_span(&w, (struct span){ header->history, sizeof(header->history) }));
        must(write_u8(&w, header->is_unproven ? HEADER_UNPROVEN : 0));
    }
    return writer_span(&w);
}

static RC read_array(struct reader *r, uint8_t *out, size_t len) {
    struct span bytes = SPAN_EMPTY;
    TRY(read_span(r, len, &bytes));
    return span_copy(bytes, out, len);
}

static RC read_header_fields(struct reader *r, struct backup_header *out, uint8_t *flags) {
    TRY(read_array(r, out->id, sizeof(out->id)));
    TRY(read_array(r, out->secret_hash, sizeof(out->secret_hash)));
    if (out->version == BACKUP_VERSION_1) {
        return OK;
    }
    TRY(read_array(r, out->history, sizeof(out->history)));
    return read_u8(r, flags);
}

RC backup_header_read(struct span file, struct backup_header *out, struct status *why) {
    struct reader r = { file.ptr, file.len };
    struct span magic = SPAN_EMPTY;
    uint8_t flags = 0;
    *out = (struct backup_header){ 0 };
    if (read_span(&r, sizeof(MAGIC) - 1, &magic).err != E_OK ||
        !span_equal(magic, SPAN_LIT(MAGIC)) || read_u16(&r, &out->version).err != E_OK) {
        return FAIL(why, MALFORMED, "is not a backup of Nova KMS");
    }
    if (out->version != BACKUP_VERSION_1 && out->version != BACKUP_VERSION_2) {
        return FAIL(why, MALFORMED, "has version %u, and this program reads versions 1 and 2",
                    (unsigned)out->version);
    }
    if (read_header_fields(&r, out, &flags).err != E_OK) {
        return FAIL(why, MALFORMED, "ends in its header");
    }
    if ((flags & ~HEADER_UNPROVEN) != 0) {
        return FAIL(why, MALFORMED, "has a damaged header");
    }
    out->is_unproven = flags != 0;
    return OK;
}

RC backup_key_derive(struct span secret, struct span id, struct xaes_key *out) {
    uint8_t key[XAES_KEY_BYTES];
    const struct rc rc = hkdf(&(struct hkdf){ SPAN_LIT(KEY_SALT), secret, id }, key, sizeof(key));
    if (rc.err == E_OK) {
        xaes_key_init(out, key);
    }
    secret_wipe(key, sizeof(key));
    return rc;
}

/* ---- Chunks ---- */

RC backup_chunk_read(struct reader *r, struct backup_chunk *out) {
    struct reader at = *r;
    uint32_t len = 0;
    TRY(read_u32(&at, &len));
    ENSURE(len <= BACKUP_BODY_BYTES_MAX, TOO_BIG);
    TRY(read_span(&at, BACKUP_HEAD_BYTES, &out->head));
    TRY(read_span(&at, len, &out->body));
    *r = at;
    return OK;
}

void backup_frame_write(struct span head, size_t body_len, uint8_t out[static BACKUP_FRAME_BYTES]) {
    struct writer w = { out, 0, BACKUP_FRAME_BYTES };
    ASSERT(body_len <= BACKUP_BODY_BYTES_MAX);
    must(write_u32(&w, (uint32_t)body_len));
    must(write_span(&w, head));
}

/* Writes the nonce, the ciphertext and the tag to out. */
static RC seal(const struct xaes_key *key, struct span aad, struct span plain, uint8_t *out) {
    TRY(random_bytes(out, XAES_NONCE_BYTES));
    xaes_seal(key, out, aad, plain, out + XAES_NONCE_BYTES);
    return OK;
}

static RC unseal(const struct xaes_key *key, struct span aad, struct span ciphertext,
                 uint8_t *out) {
    ENSURE(ciphertext.len >= BACKUP_SEAL_BYTES, TRUNCATED);
    const struct span body = { ciphertext.ptr + XAES_NONCE_BYTES,
                               ciphertext.len - XAES_NONCE_BYTES };
    return xaes_open(key, ciphertext.ptr, aad, body, out);
}

static void write_head(const struct backup_head *head, struct writer *w) {
    const uint64_t numbers[] = { head->next,    head->last,      head->begun_unix_ms,
                                 head->unix_ms, head->app_count, head->record_count };
    must(write_u64(w, head->number));
    must(write_u8(w, (uint8_t)((head->is_late ? FLAG_LATE : 0) | (head->is_end ? FLAG_END : 0))));
    must(write_span(w, (struct span){ head->previous, sizeof(head->previous) }));
    must(write_span(w, (struct span){ head->writer, sizeof(head->writer) }));
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        must(write_u64(w, numbers[i]));
    }
}

static RC read_head(struct reader r, struct backup_head *out) {
    uint64_t *const numbers[] = { &out->next,    &out->last,      &out->begun_unix_ms,
                                  &out->unix_ms, &out->app_count, &out->record_count };
    uint8_t flags = 0;
    TRY(read_u64(&r, &out->number));
    TRY(read_u8(&r, &flags));
    ENSURE((flags & ~(FLAG_LATE | FLAG_END)) == 0, MALFORMED);
    out->is_late = (flags & FLAG_LATE) != 0;
    out->is_end = (flags & FLAG_END) != 0;
    TRY(read_array(&r, out->previous, sizeof(out->previous)));
    TRY(read_array(&r, out->writer, sizeof(out->writer)));
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        TRY(read_u64(&r, numbers[i]));
    }
    return OK;
}

RC backup_head_seal(const struct xaes_key *key, const struct backup_header *header,
                    const struct backup_head *head, uint8_t out[static BACKUP_HEAD_BYTES]) {
    uint8_t aad[BACKUP_HEADER_BYTES_MAX];
    uint8_t plain[BACKUP_HEAD_PLAIN_BYTES];
    struct writer w = { plain, 0, sizeof(plain) };
    write_head(head, &w);
    return seal(key, backup_header_write(header, aad), writer_span(&w), out);
}

RC backup_head_open(const struct xaes_key *key, const struct backup_header *header,
                    struct span ciphertext, struct backup_head *out) {
    uint8_t aad[BACKUP_HEADER_BYTES_MAX];
    uint8_t plain[BACKUP_HEAD_PLAIN_BYTES];
    *out = (struct backup_head){ 0 };
    ENSURE(ciphertext.len == BACKUP_HEAD_BYTES, TRUNCATED);
    TRY(unseal(key, backup_header_write(header, aad), ciphertext, plain));
    return read_head((struct reader){ plain, sizeof(plain) }, out);
}

RC backup_body_seal(const struct xaes_key *key, struct span head, struct span plain, uint8_t *out) {
    return seal(key, head, plain, out);
}

RC backup_body_open(const struct xaes_key *key, const struct backup_chunk *chunk, uint8_t *out,
                    struct span *plain) {
    TRY(unseal(key, chunk->head, chunk->body, out));
    *plain = (struct span){ out, chunk->body.len - BACKUP_SEAL_BYTES };
    return OK;
}

/* ---- Records ---- */

size_t backup_record_len(uint16_t version, const struct backup_record *record) {
    size_t len = RECORD_1_BYTES + record->key.len + record->ciphertext.len;
    if (version == BACKUP_VERSION_1) {
        return len;
    }
    return len + 1 + (store_stamp_is_none(&record->replaced) ? STAMP_BYTES : 2 * STAMP_BYTES);
}

static RC write_stamp(struct writer *w, const struct store_stamp *stamp) {
    TRY(write_u64(w, stamp->hlc));
    return write_span(w, (struct span){ stamp->writer, sizeof(stamp->writer) });
}

static RC read_stamp(struct reader *r, struct store_stamp *out) {
    TRY(read_u64(r, &out->hlc));
    TRY(read_array(r, out->writer, sizeof(out->writer)));
    ENSURE(!store_stamp_is_none(out), MALFORMED);
    return OK;
}

/* Writes the fields that version 2 has in place of the expiry time. */
static RC write_replicated(struct writer *w, const struct backup_record *record) {
    bool has_replaced = !store_stamp_is_none(&record->replaced);
    TRY(write_u64(w, record->ttl_ms));
    TRY(write_u8(w, (uint8_t)((record->tombstone ? RECORD_TOMBSTONE : 0) |
                              (has_replaced ? RECORD_REPLACED : 0))));
    TRY(write_stamp(w, &record->stamp));
    return has_replaced ? write_stamp(w, &record->replaced) : OK;
}

static RC read_replicated(struct reader *r, struct backup_record *out) {
    uint8_t flags = 0;
    TRY(read_u64(r, &out->ttl_ms));
    TRY(read_u8(r, &flags));
    ENSURE((flags & ~(RECORD_TOMBSTONE | RECORD_REPLACED)) == 0, MALFORMED);
    ENSURE(out->ttl_ms <= STORE_UNIX_MS_MAX, MALFORMED);
    TRY(read_stamp(r, &out->stamp));
    out->tombstone = (flags & RECORD_TOMBSTONE) != 0;
    out->expires_unix_ms = out->ttl_ms == 0 ? 0 : store_stamp_unix_ms(&out->stamp) + out->ttl_ms;
    return (flags & RECORD_REPLACED) != 0 ? read_stamp(r, &out->replaced) : OK;
}

RC backup_record_write(struct writer *w, uint16_t version, const struct backup_record *record) {
    ENSURE(record->key.len <= UINT16_MAX && record->ciphertext.len <= UINT32_MAX, TOO_BIG);
    ENSURE(w->bytes - w->len >= backup_record_len(version, record), TOO_BIG);
    TRY(write_u16(w, (uint16_t)record->key.len));
    TRY(write_u32(w, (uint32_t)record->ciphertext.len));
    TRY(write_u64(w, record->app_id));
    TRY(version == BACKUP_VERSION_1 ? write_u64(w, record->expires_unix_ms)
                                    : write_replicated(w, record));
    TRY(write_span(w, record->key));
    return write_span(w, record->ciphertext);
}

RC backup_record_read(struct reader *r, uint16_t version, struct backup_record *out) {
    struct reader at = *r;
    uint16_t key_len = 0;
    uint32_t ciphertext_len = 0;
    *out = (struct backup_record){ 0 };
    TRY(read_u16(&at, &key_len));
    TRY(read_u32(&at, &ciphertext_len));
    TRY(read_u64(&at, &out->app_id));
    TRY(version == BACKUP_VERSION_1 ? read_u64(&at, &out->expires_unix_ms)
                                    : read_replicated(&at, out));
    TRY(read_span(&at, key_len, &out->key));
    TRY(read_span(&at, ciphertext_len, &out->ciphertext));
    *r = at;
    return OK;
}
