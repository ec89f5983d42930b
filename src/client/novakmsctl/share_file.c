/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the text file of a custodian's share. */
#include "novakmsctl/share_file.h"

#include <string.h>

#include "base/file.h"

#define ABRIDGED_COUNT 32u

static RC read_file(const char *path, struct ctl_share_file *out, struct status *why) {
    struct writer buffer = { (uint8_t *)out->text, 0, SHARE_TEXT_BYTES_MAX };
    struct span text = SPAN_EMPTY;
    TRY(file_read_text(path, &buffer, &text, why));
    struct rc rc = share_text_read_lineage(text, &out->fields, &out->lineage, why);
    if (rc.err != E_OK) {
        status_lead(why, "cannot be read: ");
    }
    return rc;
}

bool ctl_share_file_read(const char *path, struct ctl_share_file *out, struct status *why) {
    memset(out, 0, sizeof(*out));
    bool ok = read_file(path, out, why).err == E_OK;
    if (!ok) {
        memset(out, 0, sizeof(*out));
    }
    return ok;
}

void ctl_share_file_abridge(struct ctl_share_file *file) {
    struct generation_list *lineage = &file->lineage;
    if (lineage->count <= ABRIDGED_COUNT) {
        return;
    }
    memmove(lineage->at, &lineage->at[lineage->count - ABRIDGED_COUNT],
            ABRIDGED_COUNT * sizeof(lineage->at[0]));
    lineage->count = ABRIDGED_COUNT;
    struct writer w = { (uint8_t *)file->text, 0, SHARE_TEXT_BYTES_MAX };
    struct rc rc = share_text_write(&file->fields, "", lineage, &w);
    ASSERT(rc.err == E_OK);
    file->text[w.len] = '\0';
}
