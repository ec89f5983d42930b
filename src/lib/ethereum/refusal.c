/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a provider's Retry-After header and its explanation of a refusal. */
#define _GNU_SOURCE
#include "ethereum/refusal.h"

#include <string.h>
#include <time.h>

#include "base/json.h"
#include "base/text.h"

#define KEY_LEN_MIN 8u
#define BODY_BYTES_MAX 65536u

uint32_t refusal_wait_ms(struct span line, uint64_t now_unix_ms) {
    static const char name[] = "Retry-After:";
    const size_t name_len = strlen(name);
    char date[32] = "";
    struct tm parts = { 0 };
    uint64_t wait_s = 0;
    if (line.len < name_len || !text_is((struct span){ line.ptr, name_len }, name)) {
        return 0;
    }
    const struct span value = text_trim((struct span){ line.ptr + name_len, line.len - name_len });
    if (value.len == 0 || value.len >= sizeof(date)) {
        return 0;
    }
    memcpy(date, value.ptr, value.len);
    if (strptime(date, "%a, %d %b %Y %H:%M:%S GMT", &parts) != NULL) {
        const int64_t left_s = timegm(&parts) - (int64_t)(now_unix_ms / 1000);
        wait_s = left_s > 0 ? (uint64_t)left_s : 0;
    } else if (bytes_parse_decimal(value, UINT64_MAX, &wait_s).err != E_OK) {
        return 0;
    }
    return wait_s < REFUSAL_WAIT_MS_MAX / 1000 ? (uint32_t)wait_s * 1000 : REFUSAL_WAIT_MS_MAX;
}

static void hide_word(const char *word, size_t word_len, uint8_t *text, size_t text_len) {
    uint8_t *at = memmem(text, text_len, word, word_len);
    while (at != NULL) {
        memset(at, '*', word_len);
        at += word_len;
        at = memmem(at, text_len - (size_t)(at - text), word, word_len);
    }
}

void refusal_hide_key(const char *url, uint8_t *text, size_t text_len) {
    const char *at = url + strcspn(url, "/");
    at += strspn(at, "/");
    if (at[strcspn(at, "@/?")] != '@') {
        at += strcspn(at, "/?"); /* Messages show the host anyway. */
    }
    while (*at != '\0' && text_len > 0) {
        const size_t len = strcspn(at, ":@/?&=%");
        if (len >= KEY_LEN_MIN) {
            hide_word(at, len, text, text_len);
        }
        at += len;
        at += strnlen(at, *at == '%' ? 3 : 1); /* The server may have decoded an escape. */
    }
}

/* Gateways also send {"error": TEXT} and {"message": TEXT}. */
static const char *message_of(const json_t *item) {
    const json_t *error = json_object_get(item, "error");
    return json_string_value(
        json_is_string(error) ? error : json_object_get(error != NULL ? error : item, "message"));
}

void refusal_explain(struct span body, char out[static REFUSAL_TEXT_BYTES]) {
    AUTO(json_decrefp) json_t *parsed = NULL;
    char error[JSON_ERROR_BYTES];
    struct span text = body.len == 0 ? body : text_trim(body);
    out[0] = '\0';
    if (text.len == 0 || text.ptr[0] == '<') {
        return;
    }
    if (json_parse_nul(text, BODY_BYTES_MAX, &parsed, error).err == E_OK) {
        const char *message = message_of(parsed);
        for (size_t i = 0; message == NULL && i < json_array_size(parsed); i++) {
            message = message_of(json_array_get(parsed, i));
        }
        text = span_str(message == NULL ? "" : message);
    }
    (void)text_escape(text, out, REFUSAL_TEXT_BYTES);
}
