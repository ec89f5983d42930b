/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the status line of an HTTP response and finds the end of its head. */
#include "net/head.h"

static RC fail(struct status *why, struct rc rc, const char *what) {
    status_set(why, STATUS_UNAVAILABLE, "%s", what);
    return rc;
}

/* Sets *end to the head's length, or 0 if it is incomplete. Fails at the first invalid byte. */
static RC find_end(struct span input, size_t *end, struct status *why) {
    *end = 0;
    for (size_t i = 0; i < input.len; i++) {
        uint8_t c = input.ptr[i];
        bool is_text = (c >= ' ' && c != 0x7f) || c == '\t' || c == '\r';
        bool is_end_of_line = c == '\n' && i > 0 && input.ptr[i - 1] == '\r';
        bool follows_return = i > 0 && input.ptr[i - 1] == '\r';
        if ((!is_text && !is_end_of_line) || (follows_return && c != '\n')) {
            return fail(why, ERR(MALFORMED), "does not answer in HTTP");
        }
        if (is_end_of_line && i >= 3 && input.ptr[i - 2] == '\n') {
            *end = i + 1;
            return OK;
        }
    }
    return OK;
}

/* "HTTP/1.1 200", then the end of the line or a blank and words. */
static RC read_status_line(struct span head, unsigned *code, struct status *why) {
    struct reader in = { head.ptr, head.len };
    struct span version = SPAN_EMPTY;
    struct span digits = SPAN_EMPTY;
    uint64_t value = 0;
    uint8_t after = 0;
    bool is_good = read_span(&in, 9, &version).err == E_OK &&
                   (span_equal(version, SPAN_LIT("HTTP/1.1 ")) ||
                    span_equal(version, SPAN_LIT("HTTP/1.0 "))) &&
                   read_span(&in, 3, &digits).err == E_OK &&
                   bytes_parse_decimal(digits, 599, &value).err == E_OK && value >= 100 &&
                   read_u8(&in, &after).err == E_OK && (after == ' ' || after == '\r');
    if (!is_good) {
        return fail(why, ERR(MALFORMED), "does not answer in HTTP");
    }
    *code = (unsigned)value;
    return OK;
}

RC net_head_read(struct span input, struct net_head *head, struct status *why) {
    struct span window = input;
    if (window.len > NET_HEAD_BYTES_MAX) {
        window.len = NET_HEAD_BYTES_MAX;
    }
    TRY(find_end(window, &head->len, why));
    if (head->len == 0) {
        return input.len < NET_HEAD_BYTES_MAX
                   ? ERR(AGAIN)
                   : fail(why, ERR(TOO_BIG), "answers with a head of more than 8192 bytes");
    }
    return read_status_line((struct span){ input.ptr, head->len }, &head->code, why);
}
