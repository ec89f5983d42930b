/* SPDX-License-Identifier: Apache-2.0 */
/* Combines the custodians' shares into master secrets, in locked memory. Hashes prove each share and each secret, so
 * the texts of every release suffice. One thread. */
#pragma once

#include "formats/share_text.h"
#include "novakmsctl/commands/exit/exit.h"

/* An abandoned rotation leaves shares too, so several secrets may claim one number. */
#define EXIT_GENERATION_COUNT_MAX ((size_t)2 * KIT_GENERATION_COUNT)

/* A generation that a share's text names. */
struct exit_generation {
    uint32_t number;
    uint8_t hash[GENERATION_HASH_BYTES];
    uint8_t secret[GENERATION_SECRET_BYTES];
    bool has_secret;
    bool was_used; /* It has a child, encrypts the backup, or is the application's pin. */
    /* Of the list of custodians with the most shares. */
    uint32_t share_count;
    uint32_t threshold;
};

/* A zeroed struct is closed. */
struct exit_generations {
    struct secret memory;
    struct exit_generation *at; /* In that memory. */
    size_t count;
    struct share_text cluster; /* The newest share's text. */
};

/* Reads the operands, which are pairs of shares and a key, and recovers what they allow. That may be nothing. Prints
 * any error, and returns the exit code. The caller closes *out in any case. */
enum ctl_exit exit_generations_init(struct exit_generations *out, const struct ctl_options *o);
/* Wipes and frees. */
void exit_generations_close(struct exit_generations *generations);
/* Returns the recovered generation with this hash, borrowed, or NULL. */
struct exit_generation *exit_generations_find(const struct exit_generations *generations,
                                              const uint8_t hash[static GENERATION_HASH_BYTES]);
