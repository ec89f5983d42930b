/* SPDX-License-Identifier: Apache-2.0 */
/* The keys that --key lists. Pure, any thread. */
#pragma once

#include "crypto/named_key_id.h"

#define AGENT_KEY_COUNT_MAX 64u

struct agent_key {
    struct span name; /* Borrowed from argv. */
    enum named_key_type type;
    bool is_public;
    bool has_generation;
    uint32_t generation;
    size_t public_key_len;                          /* 0: any public key is accepted. */
    uint8_t public_key[NAMED_KEY_PUBLIC_BYTES_MAX]; /* Of version 1. */
};

struct agent_key_list {
    struct agent_key at[AGENT_KEY_COUNT_MAX];
    size_t count;
};

/* A cli_option's parser. Adds "NAME=TYPE[,public][,generation=N][,public-key=HEX]" to the struct
 * agent_key_list at `field`. Returns false if text is invalid, the name is listed, or the list is full. */
bool agent_key_list_parse(const char *text, void *field);
/* Returns the key with this name, borrowed from the list, or NULL. */
const struct agent_key *agent_key_list_find(const struct agent_key_list *list, struct span name);
