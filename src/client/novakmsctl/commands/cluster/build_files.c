/* SPDX-License-Identifier: Apache-2.0 */
/* Edits the Dockerfile and the list of custodians line by line, and keeps all other bytes (build_files.h). */
#include "novakmsctl/commands/cluster/build_files.h"

#include <errno.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/text.h"
#include "novakmsctl/common/output.h"

#define DOCKERFILE "Dockerfile"
#define CUSTODIANS "src/node/keys/custodians.txt"
#define REGISTRY_START "ARG NOVA_KMS_REGISTRY="
#define SOURCES_START "ARG NOVA_KMS_CHAIN_SOURCES="
#define FILE_BYTES_MAX ((size_t)64 * 1024)
/* The Dockerfile's lines as released, which nobody has chosen. */
#define RELEASED_ARGUMENTS                                                                  \
    "ARG NOVA_KMS_CHAIN_ID=84532\nARG NOVA_KMS_APP_ID=49\n"                                 \
    "ARG NOVA_KMS_APP_REGISTRY=0x0f68E6e699f2E972998a1EcC000c7ce103E64cc8\n" REGISTRY_START \
    "0x6a28D24c9AEcdceC9B021ee6960FdDE592796af7\n"

struct document {
    uint8_t bytes[FILE_BYTES_MAX];
    struct span text; /* Within bytes, without a byte-order mark. */
    size_t len;
    bool is_changed;
};

static bool load(const char *path, struct document *out) {
    struct writer buffer = { out->bytes, 0, sizeof(out->bytes) };
    struct status why = { 0 };
    struct stat info;
    const bool is_read = stat(path, &info) == 0 && S_ISREG(info.st_mode) &&
                         file_read_text(path, &buffer, &out->text, &why).err == E_OK;
    out->len = buffer.len;
    out->is_changed = false;
    return is_read;
}

static bool store(const char *path, const struct document *d, const char *what) {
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

/* Replaces `old`, which lies within the document. TOO_BIG. */
static RC splice(struct document *d, struct span old, struct span with) {
    const size_t at = (size_t)(old.ptr - d->bytes);
    ENSURE(with.len <= sizeof(d->bytes) - d->len, TOO_BIG);
    memmove(d->bytes + at + with.len, d->bytes + at + old.len, d->len - at - old.len);
    memcpy(d->bytes + at, with.ptr, with.len);
    d->len = d->len - old.len + with.len;
    d->text.len = d->text.len - old.len + with.len;
    d->is_changed = true;
    return OK;
}

/* Inserts a line at `at`, with the document's line ending. */
static RC insert_line(struct document *d, const uint8_t *at, struct span line) {
    const struct span here = { at, 0 };
    TRY(splice(d, here, span_str(text_find(d->text, "\r\n").len > 0 ? "\r\n" : "\n")));
    return splice(d, here, line);
}

static bool is_same(struct span a, struct span b) {
    return a.len == b.len &&
           (b.len == 0 || strncasecmp((const char *)a.ptr, (const char *)b.ptr, a.len) == 0);
}

/* Returns how many lines begin with `start`, in any letter case. *out is the last of them. */
static size_t find_lines(struct span text, struct span start, struct span *out) {
    size_t count = 0;
    for (struct span line = SPAN_EMPTY; text_next_line(&text, &line);) {
        if (line.len >= start.len && is_same((struct span){ line.ptr, start.len }, start)) {
            *out = line;
            count++;
        }
    }
    return count;
}

/* Returns a line up to and including its "=". */
static struct span start_of(struct span line) {
    return (struct span){ line.ptr, line.len - text_find(line, "=").len + 1 };
}

/* EXISTS if the user has chosen another value, or has removed or repeated the line. */
static RC set_argument(struct document *d, struct span wanted) {
    const struct span start = start_of(wanted);
    struct span line = SPAN_EMPTY;
    struct span released = start;
    ENSURE(find_lines(d->text, start, &line) == 1, EXISTS);
    if (is_same(line, wanted)) {
        return OK;
    }
    (void)find_lines(SPAN_LIT(RELEASED_ARGUMENTS), start, &released);
    ENSURE(line.len == start.len || is_same(line, released), EXISTS);
    return splice(d, line, wanted);
}

static RC add_new_settings(struct document *d) {
    const struct rc rc = set_argument(d, text_trim(SPAN_LIT(CTL_NEW_ARGUMENTS)));
    TRY(rc.err == E_EXISTS ? OK : rc);
    struct span settings = SPAN_LIT(CTL_NEW_SETTINGS);
    for (struct span wanted = SPAN_EMPTY; text_next_line(&settings, &wanted);) {
        const size_t len = start_of(wanted).len - strlen("ENV =");
        char name[64] = "";
        struct span line = SPAN_EMPTY;
        ASSERT(len < sizeof(name));
        memcpy(name, wanted.ptr + strlen("ENV "), len);
        if (text_find(d->text, name).len == 0) {
            ENSURE(find_lines(d->text, SPAN_LIT("ENTRYPOINT"), &line) > 0, MALFORMED);
            TRY(insert_line(d, line.ptr, wanted));
        }
    }
    return OK;
}

static bool require_approval(void) {
    static struct document list;
    struct span line = SPAN_EMPTY;
    if (!load(CUSTODIANS, &list) ||
        (find_lines(list.text, SPAN_LIT("approval"), &line) == 0 &&
         insert_line(&list, list.text.ptr, SPAN_LIT("approval on")).err != E_OK)) {
        ctl_complain(CUSTODIANS " is missing, or is not a small UTF-8 file. Restore it, and repeat "
                                "this command.");
        return false;
    }
    return store(CUSTODIANS, &list, "\"approval on\"");
}

enum ctl_build ctl_build_configure(const char *arguments, bool is_new) {
    static struct document d;
    struct span registry = SPAN_EMPTY;
    struct span line = SPAN_EMPTY;
    struct span rest = span_str(arguments);
    if (!load(DOCKERFILE, &d) || find_lines(d.text, SPAN_LIT(REGISTRY_START), &registry) == 0) {
        return CTL_BUILD_UNTOUCHED;
    }
    (void)find_lines(rest, SPAN_LIT(REGISTRY_START), &line);
    /* A repeated command must not bring back a setting that the user has removed. */
    const bool is_first = is_new && !is_same(registry, line);
    while (text_next_line(&rest, &line)) {
        if (set_argument(&d, line).err != E_OK) {
            ctl_warn("warning: the Dockerfile was not changed, because its line %.*s has another "
                     "value, or does not occur exactly once. If it is not for a cluster that you "
                     "still need, empty its value and repeat this command.",
                     (int)start_of(line).len - 1, (const char *)line.ptr);
            return CTL_BUILD_UNTOUCHED;
        }
    }
    if (is_first && add_new_settings(&d).err != E_OK) {
        ctl_warn("warning: the Dockerfile was not changed, because it has no ENTRYPOINT or is too "
                 "large.");
        return CTL_BUILD_UNTOUCHED;
    }
    /* The Dockerfile comes last, so that a repeated command completes a failed one. */
    const char *what =
        is_first ? "the trust roots and a new cluster's settings" : "the trust roots";
    return (!is_first || require_approval()) && store(DOCKERFILE, &d, what) ? CTL_BUILD_CONFIGURED
                                                                            : CTL_BUILD_FAILED;
}

/* ---- Chain sources ---- */

static struct span value_of(struct span line) {
    const size_t len = start_of(line).len;
    return (struct span){ line.ptr + len, line.len - len };
}

static RC replace_sources(struct document *d, const struct sources_list *list) {
    uint8_t bytes[SOURCES_COUNT_MAX * sizeof(list->at[0].url)];
    struct writer urls = { bytes, 0, sizeof(bytes) };
    struct span line = SPAN_EMPTY;
    ENSURE(find_lines(d->text, SPAN_LIT(SOURCES_START), &line) == 1, NOT_FOUND);
    ENSURE(line.ptr[line.len - 1] != '\\', MALFORMED); /* The value continues on the next line. */
    for (size_t i = 0; i < list->count; i++) {
        TRY(write_span(&urls, span_str(i == 0 ? "" : ",")));
        TRY(write_span(&urls, span_str(list->at[i].url)));
    }
    return splice(d, value_of(line), writer_span(&urls));
}

bool ctl_build_set_sources(const struct wallet *kms_registry, const struct ctl_sources *sources) {
    static struct document d;
    struct span line = SPAN_EMPTY;
    char address[WALLET_TEXT_BYTES];
    (void)wallet_format(kms_registry, address);
    if (!load(DOCKERFILE, &d) || find_lines(d.text, SPAN_LIT(REGISTRY_START), &line) != 1 ||
        text_find(line, address).len == 0) {
        ctl_complain("the chain sources were not written: repeat this command at the top of the "
                     "clone whose Dockerfile has " REGISTRY_START "%s.",
                     address);
        return false;
    }
    if (replace_sources(&d, &sources->list).err != E_OK) {
        ctl_complain("the chain sources were not written: the Dockerfile must have " SOURCES_START
                     " once, on one line. Merge this release into your clone first.");
        return false;
    }
    if (file_replace(CTL_SOURCES_CA_PATH, sources->ca_pem).err != E_OK) {
        ctl_complain(CTL_SOURCES_CA_PATH
                     " could not be written: %s. Correct that, and repeat this command.",
                     strerror(errno));
        return false;
    }
    ctl_warn("wrote the %zu CA certificate%s %s to " CTL_SOURCES_CA_PATH ".", sources->ca_count,
             sources->ca_count == 1 ? "" : "s", sources->ca_origin);
    return store(DOCKERFILE, &d, "the chain sources");
}

bool ctl_build_has_sources(void) {
    static struct document d;
    struct span line = SPAN_EMPTY;
    return load(DOCKERFILE, &d) && find_lines(d.text, SPAN_LIT(SOURCES_START), &line) > 0 &&
           text_find(line, "https://").len > 0;
}
