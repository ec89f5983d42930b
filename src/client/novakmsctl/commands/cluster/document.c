/* SPDX-License-Identifier: Apache-2.0 */
/* Loads, edits and stores a small text file (document.h). */
#include "novakmsctl/commands/cluster/document.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/text.h"
#include "novakmsctl/common/output.h"

bool ctl_document_load(const char *path, struct ctl_document *out) {
    struct writer buffer = { out->bytes, 0, sizeof(out->bytes) };
    struct status why = { 0 };
    struct stat info;
    const bool is_read = stat(path, &info) == 0 && S_ISREG(info.st_mode) &&
                         file_read_text(path, &buffer, &out->text, &why).err == E_OK;
    out->len = buffer.len;
    out->is_changed = false;
    return is_read;
}

bool ctl_document_store(const char *path, const struct ctl_document *d, const char *what) {
    if (d->is_changed && file_replace(path, (struct span){ d->bytes, d->len }).err != E_OK) {
        ctl_complain("%s could not be written: %s. Correct that, and repeat this command.", path,
                     strerror(errno));
        return false;
    }
    if (d->is_changed) {
        ctl_warn("wrote %s to %s.", what, path);
    }
    return true;
}

RC ctl_document_splice(struct ctl_document *d, struct span old, struct span with) {
    const size_t at = (size_t)(old.ptr - d->bytes);
    ENSURE(with.len <= sizeof(d->bytes) - d->len, TOO_BIG);
    memmove(d->bytes + at + with.len, d->bytes + at + old.len, d->len - at - old.len);
    memcpy(d->bytes + at, with.ptr, with.len);
    d->len = d->len - old.len + with.len;
    d->text.len = d->text.len - old.len + with.len;
    d->is_changed = true;
    return OK;
}

RC ctl_document_insert(struct ctl_document *d, const uint8_t *at, struct span line) {
    const struct span here = { at, 0 };
    TRY(ctl_document_splice(d, here, span_str(text_find(d->text, "\r\n").len > 0 ? "\r\n" : "\n")));
    return ctl_document_splice(d, here, line);
}

/* ---- Named lines ---- */

/* Removes the first name from a line, with the separator after it. A comment has an empty name. */
static struct span take_name(struct span *line) {
    struct span name = { line->ptr, 0 };
    while (name.len < line->len && (isalnum(name.ptr[name.len]) || name.ptr[name.len] == '_')) {
        name.len++;
    }
    *line = text_trim((struct span){ line->ptr + name.len, line->len - name.len });
    if (span_has_prefix(*line, SPAN_LIT("="))) {
        *line = (struct span){ line->ptr + 1, line->len - 1 };
    }
    return name;
}

struct entry {
    struct span line;  /* Trimmed. */
    struct span value; /* The rest of it. */
    struct span whole; /* With the line's ending. */
};

static bool find(const struct ctl_document *d, const char *name, struct entry *out) {
    struct span rest = d->text;
    for (struct span start = rest; text_next_line(&rest, &out->line); start = rest) {
        out->whole = (struct span){ start.ptr, start.len - rest.len };
        out->value = out->line;
        const struct span first = take_name(&out->value);
        if (text_is(text_is(first, "export") ? take_name(&out->value) : first, name)) {
            return true;
        }
    }
    return false;
}

struct span ctl_document_value(const struct ctl_document *d, const char *name) {
    struct entry entry = { 0 };
    if (!find(d, name, &entry)) {
        return SPAN_EMPTY;
    }
    entry.value.len -= text_find(entry.value, "#").len;
    const struct span value = text_trim(entry.value);
    const bool is_quoted = value.len >= 2 && (value.ptr[0] == '"' || value.ptr[0] == '\'');
    return is_quoted ? text_trim((struct span){ value.ptr + 1, value.len - 2 }) : value;
}

void ctl_document_remove(struct ctl_document *d, const char *name) {
    for (struct entry entry = { 0 }; find(d, name, &entry);) {
        const struct rc rc = ctl_document_splice(d, entry.whole, SPAN_LIT(""));
        ASSERT(rc.err == E_OK);
    }
}

RC ctl_document_append(struct ctl_document *d, struct span line) {
    if (d->text.len > 0 && d->bytes[d->len - 1] != '\n') {
        TRY(ctl_document_insert(d, d->bytes + d->len, SPAN_LIT("")));
    }
    return ctl_document_insert(d, d->bytes + d->len, line);
}

RC ctl_document_set(struct ctl_document *d, const char *name, const char *value) {
    struct entry entry = { 0 };
    uint8_t bytes[2048];
    struct writer line = { bytes, 0, sizeof(bytes) };
    TRY(write_span(&line, span_str(name)));
    TRY(write_u8(&line, '='));
    TRY(write_span(&line, span_str(value)));
    return find(d, name, &entry) ? ctl_document_splice(d, entry.line, writer_span(&line))
                                 : ctl_document_append(d, writer_span(&line));
}
