/* SPDX-License-Identifier: Apache-2.0 */
/* Parses --if-version, and formats versions. */
#include "novakmsctl/common/condition.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/text.h"

static RC parse_version(struct span text, struct novakms_stamp *out) {
    const uint8_t *hyphen = text.len == 0 ? NULL : memchr(text.ptr, '-', text.len);
    ENSURE(hyphen != NULL, INVALID);
    const struct span hlc = { text.ptr, (size_t)(hyphen - text.ptr) };
    const struct span writer = { hyphen + 1, text.len - hlc.len - 1 };
    TRY(bytes_parse_decimal(hlc, UINT64_MAX, &out->hlc));
    ENSURE(out->hlc != 0, INVALID);
    return hex_decode(writer, out->writer, sizeof(out->writer));
}

bool ctl_condition_parse(const char *text, void *field) {
    struct ctl_condition *out = field;
    const struct span value = text_setting(text);
    *out = (struct ctl_condition){ 0 };
    if (text_is(value, "absent")) {
        out->kind = NOVAKMS_CONDITION_ABSENT;
    } else if (text_is(value, "any")) {
        out->kind = NOVAKMS_CONDITION_NONE;
    } else if (parse_version(value, &out->version).err == E_OK) {
        out->kind = NOVAKMS_CONDITION_VERSION;
    }
    return out->kind != NOVAKMS_CONDITION_UNSPECIFIED;
}

bool ctl_condition_has_failed(const struct novakms_result *result) {
    return !result->maybe_executed &&
           (result->code == NOVAKMS_ALREADY_EXISTS || result->code == NOVAKMS_FAILED_PRECONDITION);
}

const char *ctl_version_text(const struct novakms_stamp *version,
                             char text[static CTL_VERSION_TEXT_BYTES]) {
    char writer[HEX_TEXT_BYTES(NOVAKMS_WRITER_BYTES)];
    hex_encode((struct span){ version->writer, NOVAKMS_WRITER_BYTES }, writer);
    (void)snprintf(text, CTL_VERSION_TEXT_BYTES, "%" PRIu64 "-%s", version->hlc, writer);
    return text;
}
