/* SPDX-License-Identifier: Apache-2.0 */
/* The list of apps that a node serves (served.h). */
#include "state/served.h"

#include <string.h>

#include "auth_base/rules.h"
#include "base/text.h"

RC state_served_parse(const char *text, struct state_served *out) {
    for (out->count = 0; out->count < STATE_SERVED_COUNT_MAX;) {
        const struct span entry = { (const uint8_t *)text, strcspn(text, ",") };
        uint64_t id = 0;
        ENSURE(bytes_parse_decimal(text_trim(entry), UINT64_MAX, &id).err == E_OK, BAD_CONFIG);
        ENSURE(!auth_app_is_reserved(id), BAD_CONFIG);
        out->ids[out->count++] = id;
        if (text[entry.len] == '\0') {
            return OK;
        }
        text += entry.len + 1;
    }
    return ERR(BAD_CONFIG);
}

bool state_serves(const struct state_served *served, uint64_t kms_app_id, uint64_t app_id) {
    if (served == NULL || served->count == 0) {
        return true;
    }
    for (size_t i = 0; i < served->count; i++) {
        if (served->ids[i] == app_id) {
            return true;
        }
    }
    return app_id == kms_app_id || auth_app_is_reserved(app_id);
}
