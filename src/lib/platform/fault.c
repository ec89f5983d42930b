/* SPDX-License-Identifier: Apache-2.0 */
/* Maps the statuses of KmsService to the platform's HTTP errors, and writes their JSON bodies. */
#include "platform/fault.h"

#include <stdio.h>
#include <strings.h>

#include "auth_base/rules.h"
#include "base/secret_json.h"

const struct platform_fault_text *platform_fault_text(enum platform_fault fault) {
#define FAULT_TEXT(name, status, code, text) { status, code, text },
    static const struct platform_fault_text texts[] = { PLATFORM_FAULT_MAP(FAULT_TEXT) };
#undef FAULT_TEXT
    ASSERT(fault > PLATFORM_FINE && fault < PLATFORM_FAULT_COUNT);
    return &texts[fault - PLATFORM_FINE - 1];
}

/* ---- How the runtime interprets an error ---- */

static bool holds(struct span text, const char *word) {
    size_t len = strlen(word);
    for (size_t at = 0; at + len <= text.len; at++) {
        if (strncasecmp((const char *)text.ptr + at, word, len) == 0) {
            return true;
        }
    }
    return false;
}

enum platform_reading platform_fault_reading(unsigned status, struct span body) {
    static const char *const avoid[] = { "error sending request for url",
                                         "connection refused",
                                         "connection reset",
                                         "timed out",
                                         "timeout",
                                         "dns error",
                                         "tcp connect",
                                         "channel closed",
                                         "broken pipe",
                                         "network is unreachable" };
    for (size_t i = 0; i < sizeof(avoid) / sizeof(avoid[0]); i++) {
        if (holds(body, avoid[i])) {
            return PLATFORM_READS_AVOID;
        }
    }
    if (status == 404 || holds(body, "key not found") || holds(body, "kms http 404")) {
        return PLATFORM_READS_NOT_FOUND;
    }
    return holds(body, PLATFORM_TRANSIENT) ? PLATFORM_READS_TRANSIENT : PLATFORM_READS_FAILED;
}

/* ---- Bodies ---- */

static struct span write_body(const struct platform_fault_text *fault, const char *text,
                              char *body) {
    struct writer w = { (uint8_t *)body, 0, PLATFORM_FAULT_BODY_BYTES };
    struct rc rc = write_span(&w, SPAN_LIT("{\"code\":"));
    rc = rc.err == E_OK ? secret_json_write_string(&w, span_str(fault->code)) : rc;
    rc = rc.err == E_OK ? write_span(&w, SPAN_LIT(",\"message\":")) : rc;
    rc = rc.err == E_OK ? secret_json_write_string(&w, span_str(text)) : rc;
    rc = rc.err == E_OK ? write_u8(&w, '}') : rc;
    return rc.err == E_OK ? writer_span(&w) : SPAN_EMPTY;
}

struct span platform_fault_body(enum platform_fault fault, const char *detail,
                                char body[static PLATFORM_FAULT_BODY_BYTES]) {
    const struct platform_fault_text *own = platform_fault_text(fault);
    struct span said = SPAN_EMPTY;
    if (detail != NULL && detail[0] != '\0') {
        said = write_body(own, detail, body);
    }
    if (said.len == 0 || platform_fault_reading(own->status, said) !=
                             platform_fault_reading(own->status, span_str(own->text))) {
        said = write_body(own, own->text, body);
        ASSERT(said.len > 0);
    }
    return said;
}

void platform_fault_answer(struct http_exchange *x, enum platform_fault fault, const char *detail) {
    char body[PLATFORM_FAULT_BODY_BYTES];
    const struct http_answer answer = {
        .code = platform_fault_text(fault)->status,
        .content_type = "application/json",
        .body = platform_fault_body(fault, detail, body),
    };
    http_exchange_answer(x, &answer);
}

/* ---- From status to fault ---- */

/* An authorization error's message ends with the text of its verdict. */
static bool ends_in(const char *text, enum auth_verdict verdict) {
    const char *end = auth_verdict_text(verdict);
    size_t text_len = strlen(text);
    size_t end_len = strlen(end);
    return text_len >= end_len && strcmp(text + text_len - end_len, end) == 0;
}

static enum platform_fault fault_of_verdict(const char *text) {
    static const struct {
        enum auth_verdict verdict;
        enum platform_fault fault;
    } rows[] = {
        { AUTH_VERDICT_NOT_REGISTERED, PLATFORM_FAULT_INSTANCE_UNKNOWN },
        { AUTH_VERDICT_INSTANCE_STOPPED, PLATFORM_FAULT_INSTANCE },
        { AUTH_VERDICT_INSTANCE_FAILED, PLATFORM_FAULT_INSTANCE },
        { AUTH_VERDICT_INSTANCE_STATUS_UNKNOWN, PLATFORM_FAULT_INSTANCE },
        { AUTH_VERDICT_NOT_ZK_VERIFIED, PLATFORM_FAULT_ZK },
        { AUTH_VERDICT_APP_INACTIVE, PLATFORM_FAULT_APP },
        { AUTH_VERDICT_APP_REVOKED, PLATFORM_FAULT_APP },
        { AUTH_VERDICT_APP_STATUS_UNKNOWN, PLATFORM_FAULT_APP },
        { AUTH_VERDICT_VERSION_REVOKED, PLATFORM_FAULT_VERSION },
        { AUTH_VERDICT_VERSION_STATUS_UNKNOWN, PLATFORM_FAULT_VERSION },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (ends_in(text, rows[i].verdict)) {
            return rows[i].fault;
        }
    }
    return PLATFORM_FAULT_DENIED;
}

enum platform_fault platform_fault_of(const struct status *why, bool has_rate) {
    switch (why->code) {
    case STATUS_NOT_FOUND:
        return PLATFORM_FAULT_NOT_FOUND;
    case STATUS_ALREADY_EXISTS:
        return PLATFORM_FAULT_WALLET_EXISTS;
    case STATUS_RESOURCE_EXHAUSTED:
        return has_rate ? PLATFORM_FAULT_RATE : PLATFORM_FAULT_REFUSED;
    case STATUS_INVALID_ARGUMENT:
    case STATUS_FAILED_PRECONDITION:
    case STATUS_OUT_OF_RANGE:
        return PLATFORM_FAULT_REFUSED;
    case STATUS_PERMISSION_DENIED:
    case STATUS_UNAUTHENTICATED:
        return fault_of_verdict(why->text);
    case STATUS_UNAVAILABLE:
    case STATUS_ABORTED:
    case STATUS_DEADLINE_EXCEEDED:
    case STATUS_CANCELLED:
    case STATUS_UNKNOWN:
        return PLATFORM_FAULT_NOT_READY;
    case STATUS_OK:
    case STATUS_UNIMPLEMENTED:
    case STATUS_INTERNAL:
    case STATUS_DATA_LOSS:
        break;
    }
    return PLATFORM_FAULT_FAILED;
}
