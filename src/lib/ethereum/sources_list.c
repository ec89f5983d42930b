/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and checks a list of chain sources. */
#include "ethereum/sources_list.h"

#include <string.h>

#include "base/text.h"

#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-_"
/* src/node/config/CMakeLists.txt allows the same. */
#define URL_CHARACTERS HOST_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ:/?=&%+~"

static bool has_only(const char *text, const char *characters) {
    return text[strspn(text, characters)] == '\0';
}

static RC parse_entry(struct span text, struct sources_entry *out, struct status *why) {
    struct url_parts parts;
    if (span_copy(text, (uint8_t *)out->url, URL_BYTES_MAX).err != E_OK) {
        return FAIL(why, BAD_CONFIG, "must have at most %d characters", URL_BYTES_MAX);
    }
    if (!has_only(out->url, URL_CHARACTERS)) {
        return FAIL(why, BAD_CONFIG, "may contain only letters, digits and .-_:/?=&%%+~");
    }
    if (!span_has_prefix(text, SPAN_LIT("https://")) ||
        strstr(out->url + strlen("https://"), "://") != NULL ||
        url_parse(out->url, &parts).err != E_OK || !has_only(parts.host, HOST_CHARACTERS)) {
        return FAIL(why, BAD_CONFIG, "must be one https:// URL");
    }
    size_t len = strlen(parts.host);
    while (len > 0 && parts.host[len - 1] == '.') { /* A final dot names the same host. */
        len--;
    }
    memcpy(out->host, parts.host, len);
    out->port = parts.port;
    return OK;
}

static RC append(struct sources_list *list, struct span text, struct status *why) {
    if (list->count == SOURCES_COUNT_MAX) {
        return FAIL(why, BAD_CONFIG, "is one too many: list at most %d", SOURCES_COUNT_MAX);
    }
    struct sources_entry *entry = &list->at[list->count];
    TRY(parse_entry(text, entry, why));
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->at[i].host, entry->host) == 0) {
            return FAIL(why, BAD_CONFIG, "has the same host as source %zu; use another provider",
                        i + 1);
        }
    }
    list->count++;
    return OK;
}

RC sources_list_parse(const char *text, struct sources_list *out, struct status *why) {
    struct sources_list list = { 0 };
    struct span rest = span_str(text);
    struct span item = SPAN_EMPTY;
    *out = list;
    while (text_next(&rest, &item)) {
        const struct rc rc = append(&list, item, why);
        if (rc.err != E_OK) {
            status_lead(why, "chain source %zu ", list.count + 1);
            return rc;
        }
    }
    if (list.count < SOURCES_COUNT_MIN) {
        return FAIL(why, BAD_CONFIG, "the list must have %d to %d chain sources, but has %zu",
                    SOURCES_COUNT_MIN, SOURCES_COUNT_MAX, list.count);
    }
    *out = list;
    return OK;
}
