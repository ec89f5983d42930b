/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/h2_guard.h"

#define PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
#define BLOCK_COUNT_MAX 8u
/* Stock clients spend up to six frames on a call; a trusted one may have 256 calls unanswered. */
#define CREDIT_PER_ANSWER 8u
#define CREDIT_TRUSTED 4096u
#define CREDIT_STRANGER 512u
#define CREDIT_PER_SECOND_TRUSTED 1024u
#define CREDIT_PER_SECOND_STRANGER 4u
/* So many bytes of a message pay for a frame. */
#define BYTES_PER_CREDIT 512u

enum { TYPE_DATA = 0, TYPE_HEADERS = 1, TYPE_CONTINUATION = 9 };

static RC pass_preface(struct h2_guard *guard, struct reader *in, const char **why) {
    struct span preface = SPAN_EMPTY;
    ENSURE(read_span(in, sizeof(PREFACE) - 1, &preface).err == E_OK, AGAIN);
    *why = "this is no HTTP/2; use a gRPC client";
    ENSURE(span_equal(preface, SPAN_LIT(PREFACE)), MALFORMED);
    guard->has_preface = true;
    return OK;
}

static RC charge(struct h2_guard *guard, uint8_t type, uint32_t len, const char **why) {
    if (type == TYPE_HEADERS) {
        guard->block_len = len;
        guard->block_count = 1;
    } else if (type == TYPE_CONTINUATION) {
        guard->block_len += len;
        guard->block_count++;
        *why = H2_FIELDS_TOO_LONG;
        ENSURE(guard->block_len <= H2_FIELDS_BYTES_MAX, TOO_BIG);
        ENSURE(guard->block_count <= BLOCK_COUNT_MAX, TOO_BIG);
    } else if (type == TYPE_DATA && len >= BYTES_PER_CREDIT && guard->is_trusted) {
        return OK;
    }
    if (guard->is_unmetered) {
        return OK;
    }
    *why = "too many frames that lead to no answer; ping and cancel less often";
    ENSURE(guard->spent < (guard->is_trusted ? CREDIT_TRUSTED : CREDIT_STRANGER), QUOTA);
    guard->spent++;
    return OK;
}

RC h2_guard_pass(struct h2_guard *guard, struct reader *in, const char **why) {
    if (!guard->has_preface) {
        return pass_preface(guard, in, why);
    }
    struct reader head = *in;
    uint32_t len_and_type = 0;
    ENSURE(read_u32(&head, &len_and_type).err == E_OK, AGAIN);
    uint32_t len = len_and_type >> 8;
    *why = "a frame may have 16384 bytes; send several";
    ENSURE(len <= H2_PAYLOAD_BYTES_MAX, TOO_BIG);
    struct span frame = SPAN_EMPTY;
    ENSURE(read_span(in, H2_HEAD_BYTES + len, &frame).err == E_OK, AGAIN);
    return charge(guard, (uint8_t)len_and_type, len, why);
}

static void give_back(struct h2_guard *guard, size_t credit) {
    guard->spent = guard->spent > credit ? (uint32_t)(guard->spent - credit) : 0;
}

void h2_guard_answered(struct h2_guard *guard) {
    give_back(guard, CREDIT_PER_ANSWER);
}

void h2_guard_sent(struct h2_guard *guard, size_t len) {
    give_back(guard, len / BYTES_PER_CREDIT);
}

void h2_guard_tick(struct h2_guard *guard) {
    give_back(guard, guard->is_trusted ? CREDIT_PER_SECOND_TRUSTED : CREDIT_PER_SECOND_STRANGER);
}
