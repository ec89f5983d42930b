/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes Multicall3's aggregate3. */
#include "ethereum/abi_many.h"

#include <stdlib.h>

#include "crypto/keccak.h"
#include "ethereum/abi_words.h"

#define SIGNATURE "aggregate3((address,bool,bytes)[])"
/* The words of one call: contract, allowFailure, the data's offset and the data's length. */
#define CALL_WORD_COUNT 4
/* The words of one result: success and the data's offset. */
#define ANSWER_WORD_COUNT 2

const struct wallet abi_many_contract = { { 0xca, 0x11, 0xbd, 0xe0, 0x59, 0x77, 0xb3,
                                            0x63, 0x11, 0x67, 0x02, 0x88, 0x62, 0xbe,
                                            0x2a, 0x17, 0x39, 0x76, 0xca, 0x11 } };

/* ---- Calls ---- */

static size_t padded(size_t len) {
    return (len + ABI_WORD_BYTES - 1) / ABI_WORD_BYTES * ABI_WORD_BYTES;
}

static size_t call_bytes(const struct abi_inner_call *call) {
    return (size_t)CALL_WORD_COUNT * ABI_WORD_BYTES + padded(call->call.len);
}

static void put(uint8_t **at, struct abi_word word) {
    memcpy(*at, word.bytes, ABI_WORD_BYTES);
    *at += ABI_WORD_BYTES;
}

RC abi_encode_many(const struct abi_inner_call *calls, size_t count, uint8_t **out, size_t *len) {
    uint8_t selector[KECCAK256_BYTES];
    *len = ABI_SELECTOR_BYTES + (2 + count) * ABI_WORD_BYTES;
    for (size_t i = 0; i < count; i++) {
        *len += call_bytes(&calls[i]);
    }
    *out = calloc(1, *len);
    ENSURE(*out != NULL, NOMEM);
    keccak256(SPAN_LIT(SIGNATURE), selector);
    uint8_t *at = *out;
    memcpy(at, selector, ABI_SELECTOR_BYTES);
    at += ABI_SELECTOR_BYTES;
    put(&at, abi_word_of_number(ABI_WORD_BYTES));
    put(&at, abi_word_of_number(count));
    size_t offset = count * ABI_WORD_BYTES;
    for (size_t i = 0; i < count; i++) {
        put(&at, abi_word_of_number(offset));
        offset += call_bytes(&calls[i]);
    }
    for (size_t i = 0; i < count; i++) {
        put(&at, abi_word_of_wallet(&calls[i].contract));
        put(&at, abi_word_of_number(1));
        put(&at, abi_word_of_number((uint64_t)(CALL_WORD_COUNT - 1) * ABI_WORD_BYTES));
        put(&at, abi_word_of_number(calls[i].call.len));
        memcpy(at, calls[i].call.bytes, calls[i].call.len);
        at += padded(calls[i].call.len);
    }
    return OK;
}

/* ---- Results ---- */

static RC read_answer(struct reader *r, struct abi_inner_answer *out, struct status *why) {
    struct span word = SPAN_EMPTY;
    uint64_t is_success = 0;
    TRY(abi_read_word(r, "success", why, &word));
    if (!abi_word_number(word, &is_success) || is_success > 1) {
        return abi_refuse(why, "success", "must be 0 or 1");
    }
    out->is_success = is_success == 1;
    TRY(abi_read_offset(r, (uint64_t)ANSWER_WORD_COUNT * ABI_WORD_BYTES, "returnData", why));
    return abi_read_bytes(r, "returnData", why, &out->data);
}

RC abi_decode_many(struct span data, struct abi_inner_answer *out, size_t count,
                   struct status *why) {
    struct reader r = { data.ptr, data.len };
    struct span offsets = SPAN_EMPTY;
    *why = (struct status){ 0 };
    TRY(abi_read_offset(&r, ABI_WORD_BYTES, "list", why));
    if (abi_read_offset(&r, count, "list", why).err != E_OK) {
        return abi_refuse(why, "list", "must have a result for each call");
    }
    if (read_span(&r, count * ABI_WORD_BYTES, &offsets).err != E_OK) {
        return abi_refuse(why, "list", "the data ends before it");
    }
    struct reader at = { offsets.ptr, offsets.len };
    size_t answers_len = r.len;
    for (size_t i = 0; i < count; i++) {
        TRY(abi_read_offset(&at, offsets.len + (answers_len - r.len), "list", why));
        TRY(read_answer(&r, &out[i], why));
    }
    return abi_read_end(&r, why);
}
