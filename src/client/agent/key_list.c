/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the values of --key. */
#include "agent/key_list.h"

#include "base/hex.h"
#include "base/text.h"
#include "crypto/generation.h"

static RC split(struct span item, struct span *name, struct span *value) {
    const struct span rest = text_find(item, "=");
    ENSURE(rest.len > 1, MALFORMED);
    *name = (struct span){ item.ptr, item.len - rest.len };
    *value = (struct span){ rest.ptr + 1, rest.len - 1 };
    return OK;
}

static RC read_attribute(struct span item, struct agent_key *key) {
    const size_t public_len = named_key_public_len(key->type);
    if (text_is(item, "public") && public_len > 0) {
        key->is_public = true;
        return OK;
    }
    struct span name = SPAN_EMPTY;
    struct span value = SPAN_EMPTY;
    TRY(split(item, &name, &value));
    if (text_is(name, "public-key") && public_len > 0 && key->public_key_len == 0) {
        key->public_key_len = public_len;
        return hex_decode(value, key->public_key, public_len);
    }
    uint64_t generation = 0;
    ENSURE(text_is(name, "generation") && !key->has_generation, MALFORMED);
    TRY(bytes_parse_decimal(value, GENERATION_MAX, &generation));
    key->has_generation = true;
    key->generation = (uint32_t)generation;
    return OK;
}

static RC read_key(struct span items, struct agent_key *key) {
    struct span item = SPAN_EMPTY;
    struct span type = SPAN_EMPTY;
    ENSURE(text_next(&items, &item), MALFORMED);
    TRY(split(item, &key->name, &type));
    ENSURE(named_key_is_name(key->name), MALFORMED);
    TRY(named_key_type_parse(type, &key->type));
    while (text_next(&items, &item)) {
        TRY(read_attribute(item, key));
    }
    return OK;
}

bool agent_key_list_parse(const char *text, void *field) {
    struct agent_key_list *list = field;
    struct agent_key key = { 0 };
    if (list->count == AGENT_KEY_COUNT_MAX || read_key(text_setting(text), &key).err != E_OK ||
        agent_key_list_find(list, key.name) != NULL) {
        return false;
    }
    list->at[list->count++] = key;
    return true;
}

const struct agent_key *agent_key_list_find(const struct agent_key_list *list, struct span name) {
    for (size_t i = 0; i < list->count; i++) {
        if (span_equal(list->at[i].name, name)) {
            return &list->at[i];
        }
    }
    return NULL;
}
