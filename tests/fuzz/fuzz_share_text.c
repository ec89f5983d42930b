/* SPDX-License-Identifier: Apache-2.0 */
#include "formats/share_text.h"
#include "fuzz.h"

/* What is read can be written, and reads the same then. */
static void travel(const struct share_text *text) {
    uint8_t bytes[SHARE_TEXT_BYTES_MAX];
    struct writer w = { bytes, 0, sizeof(bytes) };
    struct share_text again;
    struct status why = { 0 };
    struct rc rc = share_text_write(text, "", &w);
    ASSERT(rc.err == E_OK);
    rc = share_text_read(writer_span(&w), &again, &why);
    ASSERT(rc.err == E_OK);
    ASSERT(span_equal((struct span){ (const uint8_t *)text, sizeof(*text) },
                      (struct span){ (const uint8_t *)&again, sizeof(again) }));
}

/* The text beside a recovery share, as a custodian gives it to a node. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct share_text text;
    struct status why = { 0 };
    struct rc rc = share_text_read((struct span){ data, size }, &text, &why);
    ASSERT((rc.err == E_OK) == (why.text[0] == '\0'));
    if (rc.err == E_OK) {
        travel(&text);
    }
    return 0;
}
