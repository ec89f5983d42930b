/* SPDX-License-Identifier: Apache-2.0 */
#include "share_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static RC read_file(const char *path, struct ctl_share_file *out, struct status *why) {
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return FAIL(why, IO, "%s", strerror(errno));
    }
    size_t len = fread(out->text, 1, sizeof(out->text), file);
    int cause = ferror(file) != 0 ? errno : 0;
    (void)fclose(file);
    if (cause != 0) {
        return FAIL(why, IO, "%s", strerror(cause));
    }
    /* This refuses a text that leaves no room for the NUL. */
    return share_text_read((struct span){ (const uint8_t *)out->text, len }, &out->fields, why);
}

bool ctl_share_file_read(const char *path, struct ctl_share_file *out, struct status *why) {
    memset(out, 0, sizeof(*out));
    bool ok = read_file(path, out, why).err == E_OK;
    if (!ok) {
        memset(out, 0, sizeof(*out));
    }
    return ok;
}
