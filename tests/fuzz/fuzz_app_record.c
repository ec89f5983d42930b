/* SPDX-License-Identifier: Apache-2.0 */
#include <string.h>

#include "base/clock.h"
#include "fuzz.h"
#include "novakmsctl/commands/app/record.h"

/* Those of the corpus. */
#define APP_ID 2u
#define NOW_UNIX_S 1800000000u
#define GRANT_BYTES 320u

static void check_grant(const struct ctl_record *record, size_t idx) {
    const struct ctl_grant *grant = &record->grants[idx];
    uint8_t hash[GRANT_HASH_BYTES];
    char date[CLOCK_TEXT_BYTES];
    grant_hash(&grant->terms, hash);
    const struct ctl_grant *latest = ctl_record_find(record, hash);
    ASSERT(grant->number == idx + 1);
    ASSERT(span_equal((struct span){ hash, sizeof(hash) },
                      (struct span){ grant->hash, sizeof(hash) }));
    ASSERT(latest != NULL && latest->number >= grant->number);
    /* The check of former owners skips only these. */
    ASSERT((grant->state == CTL_GRANT_CANCELLED) ==
           (grant->removed_unix_s != 0 && grant->removed_unix_s < grant->active_unix_s));
    ASSERT(strlen(clock_text(grant->active_unix_s, date)) > 0);
}

/* Reads the data as pages of equal length. */
static void check_history(struct span data, size_t page_count) {
    AUTO(ctl_record_close) struct ctl_record record = { .block_unix_s = NOW_UNIX_S };
    const size_t len = data.len / page_count;
    const size_t count = len < GRANT_BYTES ? 1 : (len / GRANT_BYTES - 1) % 64 + 1;
    for (size_t i = 0; i < page_count; i++) {
        struct status why = { 0 };
        const struct span page = { data.ptr + i * len, len };
        if (ctl_record_decode_grants(page, APP_ID, count, &record, &why).err != E_OK) {
            ASSERT(why.text[0] != '\0');
            return;
        }
    }
    ASSERT(record.grant_count == page_count * count);
    for (size_t i = 0; i < record.grant_count; i++) {
        check_grant(&record, i);
    }
}

/* An accepted history has no gaps, and each grant has the terms of its hash. A delay is within the contract's limit, and
 * a node's host is safe in a printed command. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct span in = { data, size };
    struct ctl_record record = { 0 };
    struct status why = { 0 };
    struct url_parts url;
    if (size == 0) {
        return 0;
    }
    check_history(in, 1);
    check_history(in, 2);
    const bool is_policy = ctl_record_decode_policy(in, &record, &why).err == E_OK;
    ASSERT(is_policy == (why.text[0] == '\0'));
    ASSERT(!is_policy ||
           (record.delay_s <= CTL_DELAY_S_MAX && record.next_delay_s <= CTL_DELAY_S_MAX));
    if (ctl_record_decode_node(in, &url)) {
        ASSERT(url.host[0] != '-' && strpbrk(url.host, " \t\n\"'`$;&|<>()[]{}*?\\") == NULL);
    }
    return 0;
}
