/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the file that permit writes: the expiry in Unix seconds, except for backups the scope, and the
 * signature in hex, separated by spaces. */
#include <stdlib.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/text.h"
#include "formats/permission.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/signing.h"

/* Leaves room for wrapped lines. */
#define FILE_BYTES_MAX (CTL_PERMISSION_LINE_BYTES + 2048)

/* People type this file after signing elsewhere, so it may have quotes around the whole or either part. */
static RC parse_permission(struct writer *buffer, struct span text, struct ctl_signed *out) {
    struct span number = SPAN_EMPTY;
    uint64_t until_unix_s = 0;
    for (size_t i = 0; i < buffer->len; i++) { /* text borrows from it. */
        buffer->ptr[i] = buffer->ptr[i] == '"' || buffer->ptr[i] == '\'' ? ' ' : buffer->ptr[i];
    }
    ENSURE(text_next(&text, &number), MALFORMED);
    TRY(bytes_parse_decimal(number, UINT64_MAX, &until_unix_s));
    struct span after_scope = text;
    struct span scope = SPAN_EMPTY;
    if (text_next(&after_scope, &scope) && permission_scope_read(scope, &out->scope).err == E_OK) {
        text = after_scope;
    } else {
        out->scope = 0;
    }
    ENSURE(ctl_signed_parse(text_trim(text), out), MALFORMED);
    out->message.until = until_unix_s;
    return OK;
}

static RC load(const char *path, struct ctl_signed *out, struct status *why) {
    uint8_t bytes[FILE_BYTES_MAX];
    struct writer buffer = { bytes, 0, sizeof(bytes) };
    struct span text = SPAN_EMPTY;
    TRY(file_read_text(path, &buffer, &text, why));
    if (parse_permission(&buffer, text, out).err != E_OK) {
        return FAIL(why, MALFORMED,
                    "is not what `novakmsctl permit` writes: an expiry in Unix seconds, and a "
                    "signature in hex");
    }
    return OK;
}

bool ctl_peek_permission(const char *option, struct ctl_signed *out) {
    char *path = strndup(option, text_path(option).len);
    struct status why;
    struct stat file;
    const bool is_read = path != NULL && stat(path, &file) == 0 && S_ISREG(file.st_mode) &&
                         load(path, out, &why).err == E_OK;
    free(path);
    return is_read;
}

bool ctl_read_permission(const char *path, bool has_scope, struct ctl_signed *out) {
    struct status why = { 0 };
    if (load(path, out, &why).err != E_OK) {
        ctl_complain("%s %s.", path, why.text);
        return false;
    }
    if ((out->scope != 0) != has_scope) {
        ctl_complain("%s is a permission for %s; this command needs one that `novakmsctl permit` "
                     "wrote %s --scope.",
                     path, has_scope ? "backups" : permission_scope_name(out->scope),
                     has_scope ? "with" : "without");
        return false;
    }
    return true;
}
