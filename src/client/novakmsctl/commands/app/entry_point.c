/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and checks an enclave image's command (entry_point.h). A ramdisk is a cpio archive in the "newc" format. AWS's
 * init runs the words of its file cmd, with rootfs/ as the root and as the working directory. */
#include "novakmsctl/commands/app/entry_point.h"

#include <string.h>

#include "base/hex.h"
#include "base/text.h"

#define AGENT "novakms-agent"
#define ROOT "rootfs/"
#define CPIO_HEADER_BYTES 110u
#define CPIO_FILE_SIZE_AT 54u
#define CPIO_NAME_SIZE_AT 94u
#define SHOWN_BYTES 64

static struct span after(struct span text, size_t len) {
    return (struct span){ text.ptr + len, text.len - len };
}

static bool has_suffix(struct span text, const char *suffix) {
    return text.len >= strlen(suffix) &&
           span_equal(after(text, text.len - strlen(suffix)), span_str(suffix));
}

/* Returns the path without any leading / and ./ */
static struct span from_root(struct span path) {
    while (span_has_prefix(path, SPAN_LIT("/")) || span_has_prefix(path, SPAN_LIT("./"))) {
        path = after(path, 1);
    }
    return path;
}

/* Returns false if it had to cut the bytes off. */
static bool append(char text[static CTL_ENTRY_TEXT_BYTES], struct span bytes) {
    const size_t at = strlen(text);
    const size_t len =
        bytes.len < CTL_ENTRY_TEXT_BYTES - at ? bytes.len : CTL_ENTRY_TEXT_BYTES - at - 1;
    memcpy(text + at, bytes.ptr, len);
    text[at + len] = '\0';
    return len == bytes.len;
}

static bool append_line(char text[static CTL_ENTRY_TEXT_BYTES], struct span line) {
    return append(text, line) && append(text, SPAN_LIT("\n"));
}

/* ---- Ramdisks ---- */

static RC read_field(const uint8_t *digits, uint32_t *out) {
    uint8_t bytes[sizeof(*out)];
    TRY(hex_decode((struct span){ digits, 2 * sizeof(bytes) }, bytes, sizeof(bytes)));
    return read_u32(&(struct reader){ bytes, sizeof(bytes) }, out);
}

static uint64_t padded(uint64_t len) {
    return (len + 3) / 4 * 4;
}

/* Runs twice for a file: with the header's fixed part, and again with the name. */
static RC take_header(struct ctl_entry_point *e) {
    uint32_t name_bytes = 0;
    uint32_t file_bytes = 0;
    ENSURE(span_has_prefix((struct span){ e->header, e->header_len }, SPAN_LIT("07070")),
           MALFORMED);
    TRY(read_field(e->header + CPIO_NAME_SIZE_AT, &name_bytes));
    TRY(read_field(e->header + CPIO_FILE_SIZE_AT, &file_bytes));
    ENSURE(name_bytes > 0 && name_bytes <= sizeof(e->header) - CPIO_HEADER_BYTES, TOO_BIG);
    if (e->header_len == CPIO_HEADER_BYTES) {
        e->header_bytes = (size_t)padded(CPIO_HEADER_BYTES + (uint64_t)name_bytes);
        return OK;
    }
    const struct span name =
        from_root((struct span){ e->header + CPIO_HEADER_BYTES, name_bytes - 1 });
    e->header_len = 0;
    e->header_bytes = span_equal(name, SPAN_LIT("TRAILER!!!")) ? 0 : CPIO_HEADER_BYTES;
    e->content_bytes = padded(file_bytes);
    e->is_in_command = span_equal(name, SPAN_LIT("cmd"));
    if (e->is_in_command) {
        e->is_from_ramdisk = true;
        e->command[0] = '\0';
    } else if (span_has_prefix(name, SPAN_LIT(ROOT)) &&
               (has_suffix(name, "/" AGENT) || has_suffix(name, ".app"))) {
        e->lacks_paths = !append_line(e->paths, after(name, strlen(ROOT))) || e->lacks_paths;
    }
    return OK;
}

void ctl_entry_point_begin_ramdisk(struct ctl_entry_point *e) {
    e->header_len = 0;
    e->header_bytes = CPIO_HEADER_BYTES;
    e->content_bytes = 0;
}

void ctl_entry_point_read_ramdisk(struct ctl_entry_point *e, struct span bytes) {
    while (bytes.len > 0 && e->header_bytes > 0) {
        const uint64_t wanted =
            e->content_bytes > 0 ? e->content_bytes : e->header_bytes - e->header_len;
        const struct span part = { bytes.ptr, wanted < bytes.len ? (size_t)wanted : bytes.len };
        bytes = after(bytes, part.len);
        if (e->content_bytes > 0 && e->is_in_command) {
            (void)append(e->command, part);
        }
        if (e->content_bytes > 0) {
            e->content_bytes -= part.len;
            continue;
        }
        memcpy(e->header + e->header_len, part.ptr, part.len);
        e->header_len += part.len;
        if (e->header_len == e->header_bytes && take_header(e).err != E_OK) {
            e->header_bytes = 0;
            e->lacks_paths = true;
        }
    }
}

/* ---- Metadata ---- */

static void join(const json_t *words, char out[static CTL_ENTRY_TEXT_BYTES]) {
    bool fits = true;
    out[0] = '\0';
    for (size_t i = 0; i < json_array_size(words) && fits; i++) {
        const char *word = json_string_value(json_array_get(words, i));
        fits = word != NULL && append_line(out, span_str(word));
    }
}

void ctl_entry_point_read_metadata(struct ctl_entry_point *e, const json_t *metadata) {
    const json_t *config = json_object_get(json_object_get(metadata, "DockerInfo"), "Config");
    const json_t *cmd = json_object_get(config, "Cmd");
    const json_t *entrypoint = json_object_get(config, "Entrypoint");
    char words[CTL_ENTRY_TEXT_BYTES];
    join(entrypoint, words);
    e->drops_agent = json_array_size(cmd) > 0 && strstr(words, AGENT) != NULL;
    e->has_workdir = json_string_length(json_object_get(config, "WorkingDir")) > 1;
    if (!e->is_from_ramdisk) {
        join(json_array_size(cmd) > 0 ? cmd : entrypoint, e->command);
    }
}

/* ---- Mistakes ---- */

static bool has_file(const struct ctl_entry_point *e, const char *folder, struct span name) {
    struct span rest = span_str(e->paths);
    for (struct span path = SPAN_EMPTY; text_next_line(&rest, &path);) {
        if (span_has_prefix(path, span_str(folder)) &&
            span_equal(after(path, strlen(folder)), name)) {
            return true;
        }
    }
    return false;
}

/* Of the links to directories, it knows only those of a merged /usr. */
static bool is_missing(const struct ctl_entry_point *e, struct span path) {
    if (!e->is_from_ramdisk || e->lacks_paths) {
        return e->has_workdir && !span_has_prefix(path, SPAN_LIT("/"));
    }
    return !has_file(e, "", from_root(path)) && !has_file(e, "usr/", from_root(path));
}

static bool is_on_path(const struct ctl_entry_point *e, struct span name) {
    return has_file(e, "sbin/", name) || has_file(e, "usr/sbin/", name) ||
           has_file(e, "bin/", name) || has_file(e, "usr/bin/", name);
}

/* Returns the value of --app among the agent's options, or an empty span. */
static struct span find_app(struct span options) {
    struct span word = SPAN_EMPTY;
    while (text_next_line(&options, &word) && !span_equal(word, SPAN_LIT("--"))) {
        if (span_has_prefix(word, SPAN_LIT("--app="))) {
            return after(word, strlen("--app="));
        }
        if (span_equal(word, SPAN_LIT("--app")) && text_next_line(&options, &word)) {
            return word;
        }
    }
    return SPAN_EMPTY;
}

static void warn_missing(struct span path, struct status *warning) {
    char shown[SHOWN_BYTES];
    status_set(warning, STATUS_INVALID_ARGUMENT,
               "the image's command will probably not find %s. An enclave starts in /, and ignores "
               "WORKDIR. Write the file's absolute path in ENTRYPOINT.",
               text_escape(path, shown, sizeof(shown)));
}

void ctl_entry_point_check(const struct ctl_entry_point *e, struct status *warning) {
    struct span rest = span_str(e->command);
    struct span program = SPAN_EMPTY;
    char shown[SHOWN_BYTES];
    if (!text_next_line(&rest, &program)) {
        return;
    }
    const bool is_bare = span_equal(program, SPAN_LIT(AGENT));
    const bool is_path = has_suffix(program, "/" AGENT);
    const struct span app = find_app(rest);
    if (strstr(e->command, AGENT) == NULL) {
        status_set(warning, STATUS_INVALID_ARGUMENT, "the image's command is %s, not " AGENT ". %s",
                   text_escape(program, shown, sizeof(shown)),
                   e->drops_agent ? "nitro-cli uses CMD instead of ENTRYPOINT. Move the words of "
                                    "CMD to the end of ENTRYPOINT."
                                  : "Unless it starts the agent or uses libnovakms, make the agent "
                                    "the ENTRYPOINT, and remove any CMD.");
    } else if (is_bare && !is_on_path(e, program)) {
        status_set(
            warning, STATUS_INVALID_ARGUMENT,
            "AWS's init ignores the image's PATH, and looks for " AGENT
            " only in /sbin, /usr/sbin, /bin and /usr/bin. Write its absolute path in ENTRYPOINT.");
    } else if (is_path && is_missing(e, program)) {
        warn_missing(program, warning);
    } else if (has_suffix(app, ".app") && is_missing(e, app)) {
        warn_missing(app, warning);
    }
}
