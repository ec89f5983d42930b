/* SPDX-License-Identifier: Apache-2.0 */
/* Applies the entries of a file to a table of settings (env_settings.h). */
#include "formats/env_settings.h"

#include "base/text.h"
#include "crypto/eth.h"

RC env_settings_next(struct env_file *file, struct env_entry *out, struct status *why) {
    const char *problem = "is malformed";
    const struct rc rc = env_file_next(file, out, &problem);
    if (rc.err == E_OK || rc.err == E_NOT_FOUND) {
        return rc;
    }
    return FAIL(why, MALFORMED, "line %zu %s", out->line, problem);
}

RC env_settings_set(const struct env_settings *settings, const struct env_entry *entry,
                    struct status *why) {
    const struct span value = text_trim(entry->value);
    for (size_t i = 0; i < settings->count; i++) {
        const struct env_setting *s = &settings->at[i];
        if (!text_is(entry->name, s->name)) {
            continue;
        }
        if (settings->lines[i] != 0) {
            return FAIL(why, MALFORMED, "line %zu repeats %s", entry->line, s->name);
        }
        settings->lines[i] = entry->line;
        if (s->read == env_read_address && eth_has_wrong_checksum(value)) {
            return FAIL(why, MALFORMED, "line %zu " ETH_WRONG_CHECKSUM, entry->line);
        }
        if ((s->is_optional && value.len == 0) ||
            s->read(value, (char *)settings->out + s->field)) {
            return OK;
        }
        return FAIL(why, MALFORMED, "line %zu: %s must be %s", entry->line, s->name, s->allowed);
    }
    return ERR(NOT_FOUND);
}

RC env_settings_require(const struct env_settings *settings, size_t count, struct status *why) {
    for (size_t i = 0; i < count; i++) {
        if (settings->lines[i] == 0 && !settings->at[i].is_optional) {
            return FAIL(why, MALFORMED, "%s is missing", settings->at[i].name);
        }
    }
    return OK;
}

bool env_read_number(struct span value, void *field) {
    uint64_t *number = field;
    return bytes_parse_decimal(value, UINT64_MAX, number).err == E_OK && *number != 0;
}

bool env_read_address(struct span value, void *field) {
    return text_read_wallet(value, field).err == E_OK && !wallet_is_zero(field);
}
