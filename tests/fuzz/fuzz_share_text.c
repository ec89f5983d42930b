/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "crypto/named_key_id.h"
#include "formats/env_file.h"
#include "formats/share_text.h"
#include "fuzz.h"

/* What is read can be written, and reads the same then. */
static void travel(const struct share_text *text, const struct generation_list *lineage) {
    static struct generation_list lineage_again;
    static uint8_t bytes[SHARE_TEXT_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    struct share_text again;
    struct status why = { 0 };
    struct rc rc = share_text_write(text, "", lineage, &w);
    ASSERT(rc.err == E_OK);
    rc = share_text_read_lineage(writer_span(&w), &again, &lineage_again, &why);
    ASSERT(rc.err == E_OK);
    ASSERT(lineage_again.count == lineage->count);
    for (size_t i = 0; i < lineage->count; i++) {
        ASSERT(generation_entry_equal(&lineage->at[i], &lineage_again.at[i]));
    }
    ASSERT(span_equal((struct span){ (const uint8_t *)text, sizeof(*text) },
                      (struct span){ (const uint8_t *)&again, sizeof(again) }));
}

/* The values never need more space than the file has. */
static void read_env_file(struct span content) {
    struct env_file file = { content, 1, { malloc(content.len + 1), 0, content.len } };
    struct env_entry entry;
    const char *why = NULL;
    ASSERT(file.values.ptr != NULL);
    struct rc rc = env_file_next(&file, &entry, &why);
    for (; rc.err == E_OK; rc = env_file_next(&file, &entry, &why)) {
        ASSERT(named_key_is_name(entry.name));
    }
    ASSERT(rc.err == E_NOT_FOUND || (rc.err == E_MALFORMED && why != NULL));
    ASSERT(entry.line <= content.len + 1);
    free(file.values.ptr);
}

/* The files that people write or keep: the text beside a recovery share, and a .env file. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct generation_list lineage;
    struct share_text text;
    struct status why = { 0 };
    struct rc rc = share_text_read_lineage((struct span){ data, size }, &text, &lineage, &why);
    ASSERT((rc.err == E_OK) == (why.text[0] == '\0'));
    if (rc.err == E_OK) {
        struct share_proof proof;
        rc = share_text_prove((struct span){ data, size }, &text, SPAN_LIT("share"), &proof);
        ASSERT(rc.err == E_OK);
        travel(&text, &lineage);
    }
    read_env_file((struct span){ data, size });
    return 0;
}
