/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes calls and decodes return data in the Solidity ABI. */
#include "ethereum/abi.h"

#include <stdio.h>

#include "base/hex.h"
#include "base/text.h"
#include "crypto/keccak.h"
#include "ethereum/abi_words.h"

/* ---- Calls ---- */

static void select(const char *signature, uint8_t selector[static ABI_SELECTOR_BYTES]) {
    uint8_t hash[KECCAK256_BYTES];
    keccak256(span_str(signature), hash);
    memcpy(selector, hash, ABI_SELECTOR_BYTES);
}

struct abi_word abi_word_of_number(uint64_t number) {
    struct abi_word word = { { 0 } };
    for (size_t i = 0; i < sizeof(number); i++) {
        word.bytes[ABI_WORD_BYTES - 1 - i] = (uint8_t)(number >> (8 * i));
    }
    return word;
}

struct abi_word abi_word_of_wallet(const struct wallet *wallet) {
    struct abi_word word = { { 0 } };
    memcpy(word.bytes + ABI_WORD_BYTES - WALLET_BYTES, wallet->bytes, WALLET_BYTES);
    return word;
}

void abi_encode(const char *signature, const struct abi_word *args, size_t arg_count,
                struct abi_call *out) {
    ASSERT(arg_count <= ABI_ARG_COUNT_MAX);
    select(signature, out->bytes);
    out->len = ABI_SELECTOR_BYTES;
    for (size_t i = 0; i < arg_count; i++) {
        memcpy(out->bytes + out->len, args[i].bytes, ABI_WORD_BYTES);
        out->len += ABI_WORD_BYTES;
    }
}

/* ---- Words ---- */

RC abi_refuse(struct status *why, const char *field, const char *text) {
    return FAIL(why, MALFORMED, "%s: %s", field, text);
}

RC abi_read_word(struct reader *r, const char *field, struct status *why, struct span *word) {
    struct rc rc = read_span(r, ABI_WORD_BYTES, word);
    if (rc.err != E_OK) {
        status_set(why, status_of_err(rc.err), "%s: the data ends before it", field);
    }
    return rc;
}

/* Returns the last `width` bytes of a word, if all bytes before them are zero. */
static bool word_tail(struct span word, size_t width, struct span *tail) {
    size_t at = ABI_WORD_BYTES - width;
    *tail = (struct span){ word.ptr + at, width };
    return span_is_zero((struct span){ word.ptr, at });
}

bool abi_word_number(struct span word, uint64_t *out) {
    struct span tail = SPAN_EMPTY;
    *out = 0;
    if (!word_tail(word, sizeof(*out), &tail)) {
        return false;
    }
    for (size_t i = 0; i < tail.len; i++) {
        *out = *out << 8 | tail.ptr[i];
    }
    return true;
}

RC abi_read_offset(struct reader *r, uint64_t want, const char *field, struct status *why) {
    struct span word = SPAN_EMPTY;
    uint64_t offset = 0;
    TRY(abi_read_word(r, field, why, &word));
    if (!abi_word_number(word, &offset) || offset != want) {
        return abi_refuse(why, field, "its offset is not where an encoder puts it");
    }
    return OK;
}

RC abi_read_end(const struct reader *r, struct status *why) {
    if (r->len != 0) {
        return abi_refuse(why, "data", "bytes follow its end");
    }
    return OK;
}

/* ---- Structs, by table ---- */

struct decoder {
    struct reader head;
    struct reader tail;
    uint64_t tail_offset; /* Of the next tail, from the start of the struct. */
    struct status *why;
    struct rc value_rc; /* The first value that was refused. */
};

static void refuse_value(struct decoder *d, struct rc rc, const char *field, const char *text) {
    if (d->value_rc.err == E_OK) {
        d->value_rc = rc;
        status_set(d->why, STATUS_OUT_OF_RANGE, "%s: %s", field, text);
    }
}

static void refuse_long(struct decoder *d, const struct abi_field *field) {
    char text[48];
    (void)snprintf(text, sizeof(text), "must have at most %u bytes", field->limit);
    refuse_value(d, ERR(TOO_BIG), field->name, text);
}

RC abi_read_bytes(struct reader *r, const char *field, struct status *why, struct span *out) {
    struct span word = SPAN_EMPTY;
    struct span pad = SPAN_EMPTY;
    uint64_t len = 0;
    TRY(abi_read_word(r, field, why, &word));
    if (!abi_word_number(word, &len) || len > r->len) {
        return abi_refuse(why, field, "its length is beyond the end of the data");
    }
    size_t pad_len = (ABI_WORD_BYTES - len % ABI_WORD_BYTES) % ABI_WORD_BYTES;
    TRY(read_span(r, len, out)); /* The check above keeps it from failing. */
    if (read_span(r, pad_len, &pad).err != E_OK || !span_is_zero(pad)) {
        return abi_refuse(why, field, "its padding must be zeros to a multiple of 32");
    }
    return OK;
}

/* Reads a string or bytes, whose data must start at the current position in the tail. */
static RC decode_dynamic(struct decoder *d, const struct abi_field *field, struct span *out) {
    struct span bytes = SPAN_EMPTY;
    TRY(abi_read_offset(&d->head, d->tail_offset, field->name, d->why));
    size_t left_len = d->tail.len;
    TRY(abi_read_bytes(&d->tail, field->name, d->why, &bytes));
    d->tail_offset += left_len - d->tail.len;
    if (field->limit != 0 && bytes.len > field->limit) {
        refuse_long(d, field);
        return OK;
    }
    *out = bytes;
    return OK;
}

static RC decode_number(struct decoder *d, const struct abi_field *field, struct span word,
                        uint64_t *out) {
    if (!abi_word_number(word, out)) {
        refuse_value(d, ERR(TOO_BIG), field->name, "must be at most 2^64-1");
    }
    return OK;
}

static RC decode_bool(struct decoder *d, const struct abi_field *field, struct span word,
                      uint64_t *out) {
    if (!abi_word_number(word, out) || *out > 1) {
        return abi_refuse(d->why, field->name, "must be 0 or 1");
    }
    return OK;
}

static RC decode_enum(struct decoder *d, const struct abi_field *field, struct span word,
                      uint64_t *out) {
    if (!abi_word_number(word, out) || *out > UINT8_MAX) {
        return abi_refuse(d->why, field->name, "must be a number of one byte");
    }
    if (*out >= field->limit) {
        *out = field->limit;
        refuse_value(d, ERR(MALFORMED), field->name, "is a status unknown to this node");
    }
    return OK;
}

static RC decode_wallet(struct decoder *d, const struct abi_field *field, struct span word,
                        struct span *out) {
    if (!word_tail(word, WALLET_BYTES, out)) {
        return abi_refuse(d->why, field->name, "must be an address of 20 bytes");
    }
    return OK;
}

static RC decode_field(struct decoder *d, const struct abi_field *field, struct abi_value *out) {
    struct span word = SPAN_EMPTY;
    if (field->type == ABI_STRING || field->type == ABI_BYTES) {
        return decode_dynamic(d, field, &out->bytes);
    }
    TRY(abi_read_word(&d->head, field->name, d->why, &word));
    switch (field->type) {
    case ABI_NUMBER:
        return decode_number(d, field, word, &out->number);
    case ABI_WALLET:
        return decode_wallet(d, field, word, &out->bytes);
    case ABI_BOOL:
        return decode_bool(d, field, word, &out->number);
    case ABI_ENUM:
        return decode_enum(d, field, word, &out->number);
    case ABI_WORD:
    case ABI_STRING:
    case ABI_BYTES:
        break;
    }
    out->bytes = word;
    return OK;
}

static struct decoder decoder_of(struct status *why) {
    *why = (struct status){ 0 };
    return (struct decoder){ .why = why, .value_rc = OK };
}

/* The encoding is the struct's offset, one word for each field, and the dynamic fields' tails. */
RC abi_decode_struct(struct span data, const struct abi_field *fields, size_t field_count,
                     struct abi_struct *out, struct status *why) {
    struct decoder d = decoder_of(why);
    struct reader all = { data.ptr, data.len };
    struct span head = SPAN_EMPTY;
    ASSERT(field_count <= ABI_FIELD_COUNT_MAX);
    *out = (struct abi_struct){ 0 };
    TRY(abi_read_offset(&all, ABI_WORD_BYTES, "data", why));
    d.tail_offset = field_count * ABI_WORD_BYTES;
    if (read_span(&all, field_count * ABI_WORD_BYTES, &head).err != E_OK) {
        return abi_refuse(why, "data", "is shorter than the struct that the function returns");
    }
    d.head = (struct reader){ head.ptr, head.len };
    d.tail = all;
    for (size_t i = 0; i < field_count; i++) {
        TRY(decode_field(&d, &fields[i], &out->at[i]));
    }
    out->value_rc = d.value_rc;
    return abi_read_end(&d.tail, why);
}

/* ---- Lists and single values ---- */

/* Reads the start of a list whose items must fill the rest of the data. */
static RC read_count(struct reader *r, size_t item_bytes, size_t *count, struct status *why) {
    struct span word = SPAN_EMPTY;
    uint64_t said = 0;
    *why = (struct status){ 0 };
    TRY(abi_read_offset(r, ABI_WORD_BYTES, "list", why));
    TRY(abi_read_word(r, "list", why, &word));
    if (!abi_word_number(word, &said) || said != r->len / item_bytes || r->len % item_bytes != 0) {
        return abi_refuse(why, "list", "its length is not that of the data");
    }
    *count = (size_t)said;
    return OK;
}

RC abi_decode_wallets(struct span data, struct wallet *wallets, size_t wallet_count_max,
                      size_t *wallet_count, struct status *why) {
    struct reader r = { data.ptr, data.len };
    struct span word = SPAN_EMPTY;
    size_t count = 0;
    *wallet_count = 0;
    TRY(read_count(&r, ABI_WORD_BYTES, &count, why));
    if (count > wallet_count_max) {
        status_set(why, STATUS_OUT_OF_RANGE, "list: must have at most %zu addresses",
                   wallet_count_max);
        return ERR(TOO_BIG);
    }
    for (size_t i = 0; i < count; i++) {
        struct span bytes = SPAN_EMPTY;
        TRY(abi_read_word(&r, "list", why, &word));
        if (!word_tail(word, WALLET_BYTES, &bytes)) {
            return abi_refuse(why, "list", "must hold addresses of 20 bytes");
        }
        memcpy(wallets[i].bytes, bytes.ptr, WALLET_BYTES);
    }
    *wallet_count = count;
    return OK;
}

RC abi_decode_list(struct span data, size_t item_bytes, size_t count_max, struct span *items,
                   struct status *why) {
    struct reader r = { data.ptr, data.len };
    size_t count = 0;
    *items = SPAN_EMPTY;
    TRY(read_count(&r, item_bytes, &count, why));
    if (count > count_max) {
        status_set(why, STATUS_OUT_OF_RANGE, "list: must have at most %zu items", count_max);
        return ERR(TOO_BIG);
    }
    *items = (struct span){ r.ptr, r.len };
    return OK;
}

/* Decodes return data that consists of one static value. */
static RC decode_single(struct span data, enum abi_type type, struct abi_value *out,
                        struct status *why) {
    const struct abi_field field = { "value", type, 0 };
    struct decoder d = decoder_of(why);
    d.head = (struct reader){ data.ptr, data.len };
    *out = (struct abi_value){ 0 };
    TRY(decode_field(&d, &field, out));
    TRY(abi_read_end(&d.head, why));
    return d.value_rc;
}

RC abi_decode_word(struct span data, struct abi_word *out, struct status *why) {
    struct abi_value v;
    *out = (struct abi_word){ { 0 } };
    TRY(decode_single(data, ABI_WORD, &v, why));
    return span_copy(v.bytes, out->bytes, sizeof(out->bytes));
}

RC abi_decode_number(struct span data, uint64_t *out, struct status *why) {
    struct abi_value v;
    *out = 0;
    TRY(decode_single(data, ABI_NUMBER, &v, why));
    *out = v.number;
    return OK;
}

/* ---- Reverts ---- */

static bool has_selector(struct span data, const char *signature) {
    uint8_t selector[ABI_SELECTOR_BYTES];
    select(signature, selector);
    return span_has_prefix(data, (struct span){ selector, sizeof(selector) });
}

static void name_custom(struct span data, const char *const *custom_errors,
                        char text[static ABI_REVERT_TEXT_BYTES]) {
    for (size_t i = 0; custom_errors != NULL && custom_errors[i] != NULL; i++) {
        if (has_selector(data, custom_errors[i])) {
            (void)snprintf(text, ABI_REVERT_TEXT_BYTES, "%s", custom_errors[i]);
            text[strcspn(text, "(")] = '\0';
            return;
        }
    }
    char selector[HEX_TEXT_BYTES(ABI_SELECTOR_BYTES)];
    hex_encode((struct span){ data.ptr, ABI_SELECTOR_BYTES }, selector);
    (void)snprintf(text, ABI_REVERT_TEXT_BYTES, "custom error 0x%s", selector);
}

/* Quotes the argument of Error(string). Returns false if it is not a well-formed string. */
static bool name_string(struct span args, char text[static ABI_REVERT_TEXT_BYTES]) {
    const struct abi_field field = { "reason", ABI_STRING, 0 };
    struct status why;
    struct decoder d = decoder_of(&why);
    struct reader all = { args.ptr, args.len };
    struct span head = SPAN_EMPTY;
    struct span reason = SPAN_EMPTY;
    if (read_span(&all, ABI_WORD_BYTES, &head).err != E_OK) {
        return false;
    }
    d.head = (struct reader){ head.ptr, head.len };
    d.tail = all;
    d.tail_offset = ABI_WORD_BYTES;
    if (decode_dynamic(&d, &field, &reason).err != E_OK) {
        return false;
    }
    char escaped[ABI_REVERT_TEXT_BYTES - 2];
    (void)snprintf(text, ABI_REVERT_TEXT_BYTES, "\"%s\"",
                   text_escape(reason, escaped, sizeof(escaped)));
    return true;
}

const char *abi_revert_text(struct span data, const char *const *custom_errors,
                            char text[static ABI_REVERT_TEXT_BYTES]) {
    if (data.len < ABI_SELECTOR_BYTES) {
        (void)snprintf(text, ABI_REVERT_TEXT_BYTES, "no reason given");
        return text;
    }
    struct span args = { data.ptr + ABI_SELECTOR_BYTES, data.len - ABI_SELECTOR_BYTES };
    struct status why;
    uint64_t code = 0;
    if (has_selector(data, "Error(string)") && name_string(args, text)) {
        return text;
    }
    if (has_selector(data, "Panic(uint256)") && abi_decode_number(args, &code, &why).err == E_OK) {
        (void)snprintf(text, ABI_REVERT_TEXT_BYTES, "panic 0x%llx", (unsigned long long)code);
        return text;
    }
    name_custom(data, custom_errors, text);
    return text;
}
