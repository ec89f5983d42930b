/* SPDX-License-Identifier: Apache-2.0 */
/* Parses saved attestation documents, and the times at which they are checked (verify_input.h). */
#include "novakmsctl/trust/verify_input.h"

#include <string.h>
#include <time.h>

#include "base/secret_json.h"
#include "base/text.h"

/* ---- Times ---- */

/* Removes the next character if it is one of `any`, and returns it. Otherwise returns NUL. */
static char take(struct span *text, const char *any) {
    if (text->len == 0 || text->ptr[0] == '\0' || strchr(any, text->ptr[0]) == NULL) {
        return '\0';
    }
    *text = (struct span){ text->ptr + 1, text->len - 1 };
    return (char)text->ptr[-1];
}

#define DIGITS "0123456789"

/* Reads exactly digit_count digits, and then one of the characters in `after` unless that is NULL. */
static RC take_number(struct span *text, unsigned digit_count, const char *after, int *out) {
    *out = 0;
    for (unsigned i = 0; i < digit_count; i++) {
        const char digit = take(text, DIGITS);
        ENSURE(digit != '\0', MALFORMED);
        *out = *out * 10 + (digit - '0');
    }
    ENSURE(after == NULL || take(text, after) != '\0', MALFORMED);
    return OK;
}

/* Digits beyond the milliseconds are dropped. */
static RC take_fraction(struct span *text, int *out_ms) {
    *out_ms = 0;
    if (take(text, ".,") == '\0') {
        return OK;
    }
    char digit = take(text, DIGITS);
    ENSURE(digit != '\0', MALFORMED);
    for (int unit_ms = 100; digit != '\0'; unit_ms /= 10) {
        *out_ms += (digit - '0') * unit_ms;
        digit = take(text, DIGITS);
    }
    return OK;
}

static RC take_offset(struct span *text, int *out_s) {
    const char sign = take(text, "Zz+-");
    int hours = 0;
    int minutes = 0;
    ENSURE(sign != '\0', MALFORMED);
    if (sign == '+' || sign == '-') {
        TRY(take_number(text, 2, NULL, &hours));
        (void)take(text, ":");
        TRY(take_number(text, 2, NULL, &minutes));
        ENSURE(hours < 24 && minutes < 60, MALFORMED);
    }
    *out_s = (sign == '-' ? -60 : 60) * (hours * 60 + minutes);
    return OK;
}

RC ctl_time_read(struct span text, uint64_t *out_unix_ms) {
    struct tm date = { 0 };
    int seconds = 0;
    int fraction_ms = 0;
    int offset_s = 0;
    TRY(take_number(&text, 4, "-", &date.tm_year));
    TRY(take_number(&text, 2, "-", &date.tm_mon));
    TRY(take_number(&text, 2, "Tt ", &date.tm_mday));
    TRY(take_number(&text, 2, ":", &date.tm_hour));
    TRY(take_number(&text, 2, ":", &date.tm_min));
    TRY(take_number(&text, 2, NULL, &seconds));
    TRY(take_fraction(&text, &fraction_ms));
    TRY(take_offset(&text, &offset_s));
    ENSURE(text.len == 0 && seconds <= 60, MALFORMED); /* 60 is a leap second. */
    date.tm_year -= 1900;
    date.tm_mon -= 1;
    /* timegm normalizes its argument, which changes a date that does not exist. */
    struct tm normal = date;
    const int64_t unix_s = (int64_t)timegm(&normal) + seconds - offset_s;
    ENSURE(normal.tm_mon == date.tm_mon && normal.tm_mday == date.tm_mday &&
               normal.tm_hour == date.tm_hour && unix_s >= 0,
           MALFORMED);
    *out_unix_ms = (uint64_t)unix_s * 1000 + (uint64_t)fraction_ms;
    return OK;
}

bool ctl_time_parse(const char *text, void *field) {
    uint64_t *unix_ms = field;
    return ctl_time_read(text_setting(text), unix_ms).err == E_OK && *unix_ms != 0;
}

/* ---- Documents ---- */

/* A COSE_Sign1 is an array of four items, with or without tag 18. */
#define CBOR_ARRAY_OF_4 0x84
#define CBOR_TAG_18 0xd2

static bool is_hex(struct span text) {
    const struct span start = { text.ptr, text.len < 2 ? text.len : 2 };
    return text_has_0x(text) || text_is(start, "84") || text_is(start, "d2");
}

/* Tools that write the URL-safe alphabet usually leave out the padding. */
RC ctl_base64_decode(struct span text, struct writer *out, const char **why) {
    size_t digit_count = 0;
    for (size_t i = 0; i < text.len; i++) {
        digit_count += text.ptr[i] > ' ' ? 1 : 0;
    }
    uint8_t last[4] = { '=', '=', '=', '=' };
    size_t left = digit_count % 4;
    while (left > 0) {
        const uint8_t c = text.ptr[--text.len];
        if (c > ' ') {
            last[--left] = c;
        }
    }
    TRY(text_read_base64(text, out, why));
    return digit_count % 4 == 0 ? OK
                                : text_read_base64((struct span){ last, sizeof(last) }, out, why);
}

struct span ctl_text_unwrap(struct span text, const char *member_name) {
    struct secret_json_member member = { .name = member_name };
    text = text_trim(text);
    if (secret_json_read_object(text, &member, 1).err == E_OK &&
        member.kind == SECRET_JSON_STRING && !member.is_escaped) {
        return member.text;
    }
    const bool is_quoted = text.len >= 2 && (text.ptr[0] == '"' || text.ptr[0] == '\'') &&
                           text.ptr[text.len - 1] == text.ptr[0];
    return is_quoted ? text_trim((struct span){ text.ptr + 1, text.len - 2 }) : text;
}

RC ctl_document_decode(struct span file, struct writer *out, const char **why) {
    struct span text = SPAN_EMPTY;
    if (file.len > 0 && (file.ptr[0] == CBOR_ARRAY_OF_4 || file.ptr[0] == CBOR_TAG_18)) {
        *why = "is too large for an attestation document";
        return write_span(out, file);
    }
    TRY(text_read_document(file, &text, why));
    text = ctl_text_unwrap(text, "attestation");
    if (text.len == 0) {
        *why = "is empty";
        return ERR(MALFORMED);
    }
    return is_hex(text) ? text_read_hex(text, out, why) : ctl_base64_decode(text, out, why);
}
