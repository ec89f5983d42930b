/* SPDX-License-Identifier: Apache-2.0 */
/* Formats error messages, and maps internal errors to gRPC status codes. */
#include "base/status.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/bytes.h"

__attribute__((format(printf, 2, 0))) static void write_text(char text[static STATUS_TEXT_BYTES],
                                                             const char *format, va_list args) {
    if (vsnprintf(text, STATUS_TEXT_BYTES, format, args) >= STATUS_TEXT_BYTES) {
        text_end_cut(text, STATUS_TEXT_BYTES);
    }
    text_fix_utf8(text); /* A path can contain any bytes. */
}

void status_set(struct status *status, enum status_code code, const char *format, ...) {
    status->code = code;
    status->reason = REASON_UNSPECIFIED;
    va_list args;
    va_start(args, format);
    write_text(status->text, format, args);
    va_end(args);
}

void status_lead(struct status *status, const char *format, ...) {
    char lead[STATUS_TEXT_BYTES];
    const struct status said = *status;
    va_list args;
    va_start(args, format);
    write_text(lead, format, args);
    va_end(args);
    status_set(status, said.code, "%s%s", lead, said.text);
    status->reason = said.reason;
}

void status_complete(struct status *status, struct rc rc) {
    if (rc.err != E_OK && status->text[0] == '\0') {
        status_set(status, status_of_err(rc.err), "%s", err_text(rc.err));
    }
}

enum status_code status_of_err(enum err err) {
    switch (err) {
    case E_OK:
        return STATUS_OK;
    case E_TRUNCATED:
    case E_TOO_BIG:
    case E_MALFORMED:
    case E_BAD_CONFIG:
    case E_INVALID:
    case E_FUTURE:
        return STATUS_INVALID_ARGUMENT;
    case E_BAD_AUTH:
    case E_EXPIRED:
        return STATUS_UNAUTHENTICATED;
    case E_NOT_FOUND:
        return STATUS_NOT_FOUND;
    case E_EXISTS:
        return STATUS_ALREADY_EXISTS;
    case E_DENIED:
        return STATUS_PERMISSION_DENIED;
    case E_QUOTA:
    case E_NOMEM:
        return STATUS_RESOURCE_EXHAUSTED;
    case E_TIMEOUT:
        return STATUS_DEADLINE_EXCEEDED;
    case E_AGAIN:
    case E_UNAVAILABLE:
    case E_IO:
    case E_CLOSED:
        return STATUS_UNAVAILABLE;
    case E_CRYPTO:
        break;
    }
    return STATUS_INTERNAL;
}

const char *status_name(uint32_t code) {
    static const char *const names[] = {
#define STATUS_NAME(name, value) [value] = &#name[sizeof("STATUS_") - 1],
        STATUS_MAP(STATUS_NAME)
#undef STATUS_NAME
    };
    return code <= STATUS_CODE_MAX ? names[code] : names[STATUS_UNKNOWN];
}
