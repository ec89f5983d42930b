/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the JSON requests to sign a message or an EIP-1559 transaction. */
#include "agent/sign_request.h"

#include "base/hex.h"
#include "base/secret_json.h"
#include "base/text.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

struct parser {
    struct arena *arena;
    struct status *why;
};

/* ---- JSON values ---- */

/* Fills the members, which have their names. what names the object in the error message. */
static RC read_object(const struct parser *p, struct span text, const char *what,
                      struct secret_json_member *members, size_t count) {
    struct secret_json_object object = { .members = members, .member_count = count };
    struct reader r = { text.ptr, text.len };
    if (!span_is_utf8(text) || secret_json_read(&r, &object).err != E_OK || r.len > 0 ||
        !object.is_object) {
        return FAIL(p->why, MALFORMED, "%s must be a JSON object without duplicate fields", what);
    }
    return OK;
}

/* The JSON of a member that is neither a string nor a number; otherwise empty. */
static struct span json_of(const struct secret_json_member *member) {
    return member->kind == SECRET_JSON_OTHER ? member->text : SPAN_EMPTY;
}

/* Sets *items for secret_json_next. An absent array is empty. */
static RC read_array(const struct parser *p, const struct secret_json_member *member,
                     struct reader *items) {
    const struct span text = member->kind == SECRET_JSON_ABSENT ? SPAN_LIT("[]") : json_of(member);
    if (!span_has_prefix(text, SPAN_LIT("["))) {
        return FAIL(p->why, MALFORMED, "%s must be an array", member->name);
    }
    *items = (struct reader){ text.ptr, text.len };
    return OK;
}

static RC read_text(const struct parser *p, const struct secret_json_member *member,
                    struct span *out) {
    if (member->kind != SECRET_JSON_STRING) {
        return FAIL(p->why, MALFORMED, "%s must be a string", member->name);
    }
    uint8_t *text = arena_take(p->arena, member->text.len);
    ENSURE(text != NULL, NOMEM);
    *out = (struct span){ text, secret_json_text(member, text) };
    return OK;
}

/* As in the runtime, 0x is optional, and an odd number of digits gets a leading zero. */
static RC read_hex(const struct parser *p, const struct secret_json_member *member,
                   struct span *out) {
    struct span text = SPAN_EMPTY;
    TRY(read_text(p, member, &text));
    text = text_trim(text);
    if (span_has_prefix(text, SPAN_LIT("0x"))) {
        text = (struct span){ text.ptr + 2, text.len - 2 };
    }
    const size_t len = (text.len + 1) / 2;
    uint8_t *digits = arena_take(p->arena, 2 * len + 1);
    ENSURE(digits != NULL, NOMEM);
    digits[0] = '0';
    TRY(span_copy(text, digits + text.len % 2, text.len));
    if (hex_decode((struct span){ digits, 2 * len }, digits, len).err != E_OK) {
        return FAIL(p->why, MALFORMED, "%s must be hex", member->name);
    }
    *out = (struct span){ digits, len };
    return OK;
}

static RC read_exact(const struct parser *p, const struct secret_json_member *member, size_t len,
                     struct span *out) {
    TRY(read_hex(p, member, out));
    if (out->len != len) {
        return FAIL(p->why, MALFORMED, "%s must have %zu bytes", member->name, len);
    }
    return OK;
}

/* Writes a big-endian number of out_len bytes. out is zero before. */
static RC read_number(const struct parser *p, const struct secret_json_member *member, uint8_t *out,
                      size_t out_len) {
    struct span bytes = SPAN_EMPTY;
    TRY(read_hex(p, member, &bytes));
    while (bytes.len > 0 && bytes.ptr[0] == 0) {
        bytes = (struct span){ bytes.ptr + 1, bytes.len - 1 };
    }
    if (bytes.len > out_len) {
        return FAIL(p->why, MALFORMED, "%s must fit in %zu bits", member->name, 8 * out_len);
    }
    return span_copy(bytes, out + out_len - bytes.len, bytes.len);
}

static RC read_number_u64(const struct parser *p, const struct secret_json_member *member,
                          uint64_t *out) {
    uint8_t bytes[sizeof(*out)] = { 0 };
    TRY(read_number(p, member, bytes, sizeof(bytes)));
    struct reader r = { bytes, sizeof(bytes) };
    return read_u64(&r, out);
}

/* ---- Access lists ---- */

/* Inserts a list prefix before everything that was written after the offset from. */
static RC wrap_list(struct writer *w, size_t from) {
    uint8_t bytes[RLP_HEAD_BYTES_MAX];
    struct writer head = { bytes, 0, sizeof(bytes) };
    const size_t len = w->len - from;
    TRY(rlp_write_list_head(&head, len));
    TRY(write_span(w, writer_span(&head)));
    memmove(w->ptr + from + head.len, w->ptr + from, len);
    memcpy(w->ptr + from, bytes, head.len);
    return OK;
}

static RC write_entry(const struct parser *p, struct span json, struct writer *w) {
    struct secret_json_member members[] = { { .name = "address" }, { .name = "storage_keys" } };
    struct span bytes = SPAN_EMPTY;
    struct reader keys = { NULL, 0 };
    TRY(read_object(p, json, "an entry of access_list", members, COUNT(members)));
    TRY(read_exact(p, &members[0], WALLET_BYTES, &bytes));
    TRY(read_array(p, &members[1], &keys));
    const size_t entry_from = w->len;
    TRY(rlp_write_string(w, bytes));
    const size_t keys_from = w->len;
    struct secret_json_member key = { 0 };
    while (secret_json_next(&keys, NULL, &key)) {
        key.name = "a storage key";
        TRY(read_exact(p, &key, EIP1559_STORAGE_KEY_BYTES, &bytes));
        TRY(rlp_write_string(w, bytes));
    }
    TRY(wrap_list(w, keys_from));
    return wrap_list(w, entry_from);
}

static RC read_access_list(const struct parser *p, const struct secret_json_member *member,
                           struct span *out) {
    struct reader entries = { NULL, 0 };
    TRY(read_array(p, member, &entries));
    /* The RLP of an entry is shorter than its JSON. */
    struct writer w = { arena_take(p->arena, entries.len), 0, entries.len };
    ENSURE(w.ptr != NULL, NOMEM);
    struct secret_json_member entry = { 0 };
    while (secret_json_next(&entries, NULL, &entry)) {
        TRY(write_entry(p, json_of(&entry), &w));
    }
    *out = writer_span(&w);
    return OK;
}

/* ---- Payloads ---- */

static RC read_recipient(const struct parser *p, const struct secret_json_member *member,
                         struct eip1559_tx *tx) {
    tx->is_creation =
        member->kind == SECRET_JSON_ABSENT || span_equal(json_of(member), SPAN_LIT("null"));
    if (tx->is_creation) {
        return OK;
    }
    struct span to = SPAN_EMPTY;
    TRY(read_exact(p, member, WALLET_BYTES, &to));
    return span_copy(to, tx->to.bytes, WALLET_BYTES);
}

static RC read_structured(const struct parser *p, struct span payload, struct eip1559_tx *tx) {
    struct secret_json_member fields[EIP1559_FIELD_NONE] = { 0 };
    for (unsigned i = 0; i < EIP1559_FIELD_NONE; i++) {
        fields[i].name = eip1559_field_name((enum eip1559_field)i);
    }
    TRY(read_object(p, payload, "payload", fields, COUNT(fields)));
    uint64_t *const numbers[] = {
        [EIP1559_CHAIN_ID] = &tx->chain_id,
        [EIP1559_NONCE] = &tx->nonce,
        [EIP1559_MAX_PRIORITY_FEE_PER_GAS] = &tx->max_priority_fee_per_gas_wei,
        [EIP1559_MAX_FEE_PER_GAS] = &tx->max_fee_per_gas_wei,
        [EIP1559_GAS_LIMIT] = &tx->gas_limit,
    };
    for (size_t i = 0; i < COUNT(numbers); i++) {
        TRY(read_number_u64(p, &fields[i], numbers[i]));
    }
    if (tx->chain_id == 0) {
        return FAIL(p->why, MALFORMED, "chain_id must not be zero");
    }
    TRY(read_recipient(p, &fields[EIP1559_TO], tx));
    if (fields[EIP1559_VALUE].kind != SECRET_JSON_ABSENT) {
        TRY(read_number(p, &fields[EIP1559_VALUE], tx->value_wei, sizeof(tx->value_wei)));
    }
    if (fields[EIP1559_DATA].kind != SECRET_JSON_ABSENT) {
        TRY(read_hex(p, &fields[EIP1559_DATA], &tx->data));
    }
    return read_access_list(p, &fields[EIP1559_ACCESS_LIST], &tx->access_list);
}

static RC read_raw(const struct parser *p, const struct secret_json_member *member,
                   struct eip1559_tx *tx) {
    struct span raw = SPAN_EMPTY;
    TRY(read_hex(p, member, &raw));
    if (eip1559_parse_unsigned(raw, tx).err != E_OK) {
        return FAIL(p->why, MALFORMED,
                    "raw_payload must be 0x02 and the canonical RLP of the 9 fields of an unsigned "
                    "EIP-1559 transaction; the first 5 must fit in 64 bits");
    }
    return OK;
}

/* ---- Requests ---- */

/* Fills *member, which has its name. include_attestation has no effect, as in the runtime. */
static RC read_body(const struct parser *p, struct span body, struct secret_json_member *member) {
    struct secret_json_member members[] = { *member, { .name = "include_attestation" } };
    TRY(read_object(p, body, "the body", members, COUNT(members)));
    const struct span flag = json_of(&members[1]);
    if (members[1].kind != SECRET_JSON_ABSENT && !span_equal(flag, SPAN_LIT("true")) &&
        !span_equal(flag, SPAN_LIT("false"))) {
        return FAIL(p->why, MALFORMED, "include_attestation must be true or false");
    }
    *member = members[0];
    return OK;
}

RC agent_sign_request_message(struct span body, struct arena *arena, struct span *out,
                              struct status *why) {
    const struct parser p = { arena, why };
    struct secret_json_member message = { .name = "message" };
    TRY(read_body(&p, body, &message));
    TRY(read_text(&p, &message, out));
    return out->len > 0 ? OK : FAIL(why, MALFORMED, "message must not be empty");
}

RC agent_sign_request_tx(struct span body, struct arena *arena, struct eip1559_tx *out,
                         struct status *why) {
    const struct parser p = { arena, why };
    struct secret_json_member payload = { .name = "payload" };
    struct secret_json_member members[] = { { .name = "kind" }, { .name = "raw_payload" } };
    struct span kind = SPAN_EMPTY;
    *out = (struct eip1559_tx){ 0 };
    TRY(read_body(&p, body, &payload));
    TRY(read_object(&p, json_of(&payload), "payload", members, COUNT(members)));
    TRY(read_text(&p, &members[0], &kind));
    if (span_equal(kind, SPAN_LIT("structured"))) {
        return read_structured(&p, payload.text, out);
    }
    if (span_equal(kind, SPAN_LIT("raw_rlp"))) {
        return read_raw(&p, &members[1], out);
    }
    return FAIL(why, MALFORMED, "kind must be \"structured\" or \"raw_rlp\"");
}
