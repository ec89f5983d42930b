/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and parses kits (kit.h). */
#include "novakmsctl/commands/exit/kit.h"

#include <stdlib.h>

#include "crypto/named_key.h"
#include "crypto/random.h"
#include "crypto/sha256.h"
#include "formats/key_record.h"

#define MAGIC "NovaKMS kit"
#define VERSION 1u
/* No other text that a statement signer signs begins with this. */
#define SIGNED_LABEL "nova-kms:kit:1"
#define FIXED_BYTES (3 * 8 + WALLET_BYTES + BACKUP_HASH_BYTES + 1)
#define GENERATION_BYTES (1 + sizeof(struct kdf_roots) + ETH_SIGNATURE_BYTES)
#define RECORD_FIXED_BYTES (1 + 2 + 4 + 8)
#define ENCRYPTED_KEY_BYTES_MAX (XAES_KEY_BYTES + AGE_OVERHEAD_BYTES_MAX)
#define OVERHEAD_BYTES_MAX                                                            \
    (sizeof(MAGIC) + 4 + AGE_KEY_BYTES + ENCRYPTED_KEY_BYTES_MAX + XAES_NONCE_BYTES + \
     XAES_TAG_BYTES)

_Static_assert(sizeof(struct kdf_roots) == 96 && _Alignof(struct kdf_roots) == 1,
               "the file has the bytes of this struct");

void kit_init(struct kit *kit) {
    *kit = (struct kit){ 0 };
    arena_init(&kit->arena, 4 * KIT_BYTES_MAX); /* The records, the plaintext and the file. */
}

void kit_close(struct kit *kit) {
    free(kit->records);
    arena_close(&kit->arena);
    *kit = (struct kit){ 0 };
}

/* ---- Records ---- */

RC kit_add(struct kit *kit, const struct kit_record *record) {
    if (kit->record_count == kit->record_count_max) {
        const size_t wanted = 2 * kit->record_count + 16;
        struct kit_record *grown = realloc(kit->records, wanted * sizeof(*grown));
        ENSURE(grown != NULL, NOMEM);
        kit->records = grown;
        kit->record_count_max = wanted;
    }
    kit->records[kit->record_count] = *record;
    kit->records[kit->record_count].added_idx = kit->record_count;
    kit->record_count++;
    return OK;
}

int kit_record_compare(const struct kit_record *a, const struct kit_record *b) {
    return a->kind != b->kind ? a->kind - b->kind : span_compare(a->name, b->name);
}

static int compare_cb(const void *a, const void *b) {
    return kit_record_compare(a, b);
}

const struct kit_record *kit_find(const struct kit *kit, enum kit_kind kind, struct span name) {
    const struct kit_record wanted = { .kind = (uint8_t)kind, .name = name };
    return kit->record_count == 0
               ? NULL
               : bsearch(&wanted, kit->records, kit->record_count, sizeof(wanted), compare_cb);
}

size_t kit_count(const struct kit *kit, enum kit_kind kind) {
    size_t count = 0;
    for (size_t i = 0; i < kit->record_count; i++) {
        count += kit->records[i].kind == kind ? 1 : 0;
    }
    return count;
}

/* ---- Signatures ---- */

static RC derive_signer(const uint8_t *secret, uint32_t generation, struct named_key *out) {
    AUTO(kdf_app_close) struct kdf_app app_zero = { 0 };
    TRY(kdf_app_init(&app_zero, secret, 0));
    return named_key_derive_signer(&app_zero, generation, out);
}

RC kit_signer(const uint8_t *secret, uint32_t generation, struct wallet *out) {
    AUTO(named_key_close) struct named_key signer = { 0 };
    TRY(derive_signer(secret, generation, &signer));
    *out = eth_wallet_of_point(signer.public_key);
    return OK;
}

static RC digest_body(struct span body, uint8_t out[static KECCAK256_BYTES]) {
    uint8_t hash[SHA256_BYTES];
    TRY(sha256(body, hash));
    const struct span parts[] = { SPAN_LIT(SIGNED_LABEL), { hash, sizeof(hash) } };
    keccak256_parts(parts, 2, out);
    return OK;
}

static RC write_signatures(struct kit *kit, const struct kit_secrets *secrets, struct writer *w) {
    uint8_t digest[KECCAK256_BYTES];
    TRY(digest_body(writer_span(w), digest));
    for (uint32_t i = 0; i < KIT_GENERATION_COUNT; i++) {
        AUTO(named_key_close) struct named_key signer = { 0 };
        uint8_t signature[NAMED_KEY_SIGNATURE_BYTES_MAX];
        size_t len = 0;
        if (secrets->at[i] == NULL) {
            continue;
        }
        TRY(derive_signer(secrets->at[i], i, &signer));
        TRY(named_key_sign(&signer, (struct span){ digest, sizeof(digest) }, true, signature,
                           &len));
        TRY(write_span(w, (struct span){ signature, len }));
        kit->signers[i] = eth_wallet_of_point(signer.public_key);
    }
    return OK;
}

/* ---- Writing ---- */

static RC write_roots(struct kit *kit, const struct kit_secrets *secrets, struct writer *w) {
    uint8_t *count = w->ptr + w->len;
    TRY(write_u8(w, 0));
    for (uint32_t i = 0; i < KIT_GENERATION_COUNT; i++) {
        if (secrets->at[i] == NULL) {
            continue;
        }
        TRY(write_u8(w, (uint8_t)i));
        struct kdf_roots *roots = (struct kdf_roots *)(w->ptr + w->len);
        ASSERT(w->bytes - w->len >= sizeof(*roots));
        kdf_extract(secrets->at[i], kit->app_id, roots);
        w->len += sizeof(*roots);
        kit->roots[i] = roots;
        (*count)++;
    }
    return OK;
}

static RC write_record(const struct kit_record *record, struct writer *w) {
    TRY(write_u8(w, record->kind));
    TRY(write_u16(w, (uint16_t)record->name.len));
    TRY(write_u32(w, (uint32_t)record->value.len));
    TRY(write_u64(w, record->expires_unix_ms));
    TRY(write_span(w, record->name));
    return write_span(w, record->value);
}

static RC write_plain(struct kit *kit, const struct kit_secrets *secrets, struct writer *w) {
    TRY(write_u64(w, kit->app_id));
    TRY(write_u64(w, kit->chain_id));
    TRY(write_span(w, wallet_span(&kit->kms_registry)));
    TRY(write_u64(w, kit->backup_unix_ms));
    TRY(write_span(w, (struct span){ kit->backup_hash.bytes, BACKUP_HASH_BYTES }));
    TRY(write_roots(kit, secrets, w));
    for (size_t i = 0; i < kit->record_count; i++) {
        TRY(write_record(&kit->records[i], w));
    }
    return write_signatures(kit, secrets, w);
}

/* Also draws the file's key. */
static RC write_header(const struct age_recipient *recipient, struct xaes_key *key,
                       struct writer *w) {
    AUTO(secret_close) struct secret drawn = { 0 };
    uint8_t encrypted[ENCRYPTED_KEY_BYTES_MAX];
    size_t len = 0;
    TRY(secret_init(&drawn, XAES_KEY_BYTES));
    TRY(random_bytes(drawn.ptr, XAES_KEY_BYTES));
    xaes_key_init(key, drawn.ptr);
    TRY(age_seal(recipient, (struct span){ drawn.ptr, XAES_KEY_BYTES }, encrypted, &len));
    TRY(write_span(w, SPAN_LIT(MAGIC)));
    TRY(write_u16(w, VERSION));
    TRY(write_span(w, (struct span){ recipient->key, AGE_KEY_BYTES }));
    TRY(write_u16(w, (uint16_t)len));
    return write_span(w, (struct span){ encrypted, len });
}

RC kit_encrypt(struct kit *kit, const struct kit_secrets *secrets,
               const struct age_recipient *recipient, struct span *out) {
    ASSERT(kit->app_id != 0);
    ASSERT(record_has_internal(kit->app_id));
    size_t bytes = OVERHEAD_BYTES_MAX + FIXED_BYTES + KIT_GENERATION_COUNT * GENERATION_BYTES;
    for (size_t i = 0; i < kit->record_count; i++) {
        bytes += RECORD_FIXED_BYTES + kit->records[i].name.len + kit->records[i].value.len;
    }
    ENSURE(bytes <= KIT_BYTES_MAX, TOO_BIG);
    struct writer plain = { arena_take(&kit->arena, bytes), 0, bytes - OVERHEAD_BYTES_MAX };
    struct writer file = { arena_take(&kit->arena, bytes), 0, bytes };
    ENSURE(plain.ptr != NULL && file.ptr != NULL, NOMEM);
    AUTO(xaes_key_close) struct xaes_key key = { 0 };
    TRY(write_plain(kit, secrets, &plain));
    TRY(write_header(recipient, &key, &file));
    uint8_t *nonce = file.ptr + file.len;
    TRY(random_bytes(nonce, XAES_NONCE_BYTES));
    xaes_seal(&key, nonce, writer_span(&file), writer_span(&plain), nonce + XAES_NONCE_BYTES);
    *out = (struct span){ file.ptr, file.len + XAES_NONCE_BYTES + plain.len + XAES_TAG_BYTES };
    return OK;
}

/* ---- Reading ---- */

static RC read_array(struct reader *r, uint8_t *out, size_t len) {
    struct span bytes = SPAN_EMPTY;
    TRY(read_span(r, len, &bytes));
    return span_copy(bytes, out, len);
}

RC kit_file_read(struct span bytes, struct kit_file *out) {
    const struct span magic = SPAN_LIT(MAGIC);
    ENSURE(span_has_prefix(bytes, magic), MALFORMED);
    struct reader r = { bytes.ptr + magic.len, bytes.len - magic.len };
    uint16_t version = 0;
    uint16_t len = 0;
    TRY(read_u16(&r, &version));
    ENSURE(version == VERSION, FUTURE);
    TRY(read_array(&r, out->recipient.key, AGE_KEY_BYTES));
    TRY(read_u16(&r, &len));
    TRY(read_span(&r, len, &out->encrypted_key));
    out->header = (struct span){ bytes.ptr, bytes.len - r.len };
    TRY(read_span(&r, XAES_NONCE_BYTES, &out->nonce));
    ENSURE(r.len >= XAES_TAG_BYTES, TRUNCATED);
    return read_span(&r, r.len, &out->ciphertext);
}

RC kit_decrypt(struct kit *kit, const struct kit_file *file,
               const uint8_t key[static XAES_KEY_BYTES]) {
    AUTO(xaes_key_close) struct xaes_key cipher = { 0 };
    uint8_t *plain = arena_take(&kit->arena, file->ciphertext.len);
    ENSURE(plain != NULL, NOMEM);
    xaes_key_init(&cipher, key);
    TRY(xaes_open(&cipher, file->nonce.ptr, file->header, file->ciphertext, plain));
    return kit_parse(kit, (struct span){ plain, file->ciphertext.len - XAES_TAG_BYTES });
}

/* Also removes the signatures from the end of *r. */
static RC read_generations(struct kit *kit, struct span plain, struct reader *r) {
    uint8_t count = 0;
    uint8_t digest[KECCAK256_BYTES];
    TRY(read_u8(r, &count));
    const size_t signatures_len = (size_t)count * ETH_SIGNATURE_BYTES;
    ENSURE(count > 0 && signatures_len <= r->len, MALFORMED);
    r->len -= signatures_len;
    struct reader signatures = { r->ptr + r->len, signatures_len };
    TRY(digest_body((struct span){ plain.ptr, plain.len - signatures_len }, digest));
    for (uint32_t lowest = 0; signatures.len > 0;) {
        uint8_t number = 0;
        struct span roots = SPAN_EMPTY;
        struct eth_signature signature = { 0 };
        TRY(read_u8(r, &number));
        ENSURE(number >= lowest && number <= GENERATION_MAX, MALFORMED);
        TRY(read_span(r, sizeof(struct kdf_roots), &roots));
        TRY(read_array(&signatures, signature.bytes, ETH_SIGNATURE_BYTES));
        TRY(eth_recover_hash(digest, &signature, &kit->signers[number]));
        kit->roots[number] = (const struct kdf_roots *)roots.ptr;
        lowest = number + 1U;
    }
    return OK;
}

static RC read_record(struct reader *r, struct kit_record *out) {
    uint16_t name_len = 0;
    uint32_t value_len = 0;
    struct key_record key = { 0 };
    TRY(read_u8(r, &out->kind));
    TRY(read_u16(r, &name_len));
    TRY(read_u32(r, &value_len));
    TRY(read_u64(r, &out->expires_unix_ms));
    TRY(read_span(r, name_len, &out->name));
    TRY(read_span(r, value_len, &out->value));
    if (out->kind == KIT_VALUE) {
        return name_len <= STORE_KEY_BYTES_MAX ? OK : ERR(MALFORMED);
    }
    ENSURE(out->kind == KIT_KEY || out->kind == KIT_SECRET, FUTURE);
    ENSURE(named_key_is_name(out->name), FUTURE);
    return out->kind == KIT_KEY ? key_record_read(out->value, &key) : OK;
}

RC kit_parse(struct kit *kit, struct span plain) {
    struct reader r = { plain.ptr, plain.len };
    struct kit_record previous = { 0 };
    TRY(read_u64(&r, &kit->app_id));
    TRY(read_u64(&r, &kit->chain_id));
    TRY(read_array(&r, kit->kms_registry.bytes, WALLET_BYTES));
    TRY(read_u64(&r, &kit->backup_unix_ms));
    TRY(read_array(&r, kit->backup_hash.bytes, BACKUP_HASH_BYTES));
    TRY(read_generations(kit, plain, &r));
    while (r.len > 0) {
        struct kit_record record = { 0 };
        TRY(read_record(&r, &record));
        ENSURE(kit_record_compare(&previous, &record) < 0, MALFORMED);
        TRY(kit_add(kit, &record));
        previous = record;
    }
    return OK;
}
