/* SPDX-License-Identifier: Apache-2.0 */
/* The files of a development node's generations (generations.h). A file has two lines in hex: the secret,
 * and the encrypted parent, which also shows whether the secret is intact. */
#include "dev/generations.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/secret.h"
#include "base/text.h"

#define NAME_HASH_BYTES 4
#define LINE_BYTES ((size_t)HEX_TEXT_BYTES(GENERATION_SECRET_BYTES))
#define FILE_BYTES_MAX 1024

static void path_of(const struct dev_generations *files, uint32_t number,
                    char path[static PATH_MAX]) {
    char root[HEX_TEXT_BYTES(NAME_HASH_BYTES)];
    hex_encode((struct span){ files->root, NAME_HASH_BYTES }, root);
    (void)snprintf(path, PATH_MAX, "%s/generation-%" PRIu32 "-%s.key", files->dir, number, root);
}

/* ---- Storing ---- */

/* Some file systems cannot sync a directory. */
static bool sync_dir(const char *dir) {
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool is_synced = fsync(fd) == 0 || errno == EINVAL;
    const int cause = errno;
    (void)close(fd);
    errno = cause;
    return is_synced;
}

RC dev_generations_store(const struct dev_generations *files, const struct generation_entry *entry,
                         const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why) {
    char path[PATH_MAX];
    char shown[FILE_SHOWN_BYTES];
    char text[2 * LINE_BYTES];
    path_of(files, entry->number, path);
    hex_encode((struct span){ secret, GENERATION_SECRET_BYTES }, text);
    hex_encode((struct span){ entry->encrypted_parent, GENERATION_SECRET_BYTES },
               text + LINE_BYTES);
    text[LINE_BYTES - 1] = '\n';
    text[sizeof(text) - 1] = '\n';
    const struct rc rc = file_create(path, (struct span){ (const uint8_t *)text, sizeof(text) });
    secret_wipe(text, sizeof(text));
    if (rc.err == E_EXISTS) {
        status_set(why, STATUS_FAILED_PRECONDITION, "%s exists already; restart the node to use it",
                   file_shown(path, shown));
        return rc;
    }
    if (rc.err != E_OK || !sync_dir(files->dir)) {
        status_set(why, STATUS_INTERNAL, "%s cannot be written: %s", file_shown(path, shown),
                   strerror(errno));
        return ERR(IO);
    }
    return OK;
}

/* ---- Loading ---- */

/* In locked memory. */
struct loading {
    uint8_t newest[GENERATION_SECRET_BYTES];
    uint8_t fields[2 * GENERATION_SECRET_BYTES];
    uint8_t file[FILE_BYTES_MAX];
};

/* Adds the file's generation to the list, as a child of l->newest. NOT_FOUND if there is no file. */
static RC read_next(const char *path, struct loading *l, struct generation_list *list,
                    struct status *why) {
    struct span text = SPAN_EMPTY;
    struct writer fields = { l->fields, 0, sizeof(l->fields) };
    struct generation_entry *entry = &list->at[list->count];
    const char *fault = NULL;
    TRY(file_read_text(path, &(struct writer){ l->file, 0, sizeof(l->file) }, &text, why));
    if (text_read_hex(text, &fields, &fault).err != E_OK || fields.len != sizeof(l->fields) ||
        generation_wrap((uint32_t)list->count + 1, l->fields, l->newest, entry).err != E_OK ||
        !secret_equal(entry->encrypted_parent, l->fields + GENERATION_SECRET_BYTES,
                      GENERATION_SECRET_BYTES)) {
        return FAIL(why, MALFORMED, "is damaged");
    }
    memcpy(l->newest, l->fields, sizeof(l->newest));
    list->count++;
    return OK;
}

static bool has_later(const struct dev_generations *files, uint32_t number) {
    char path[PATH_MAX];
    for (uint32_t later = number + 1; later <= GENERATION_MAX; later++) {
        path_of(files, later, path);
        if (access(path, F_OK) == 0) {
            return true;
        }
    }
    return false;
}

static RC read_all(const struct dev_generations *files, struct loading *l,
                   struct generation_list *list, struct status *why) {
    for (uint32_t number = 1; number <= GENERATION_MAX; number++) {
        char path[PATH_MAX];
        char shown[FILE_SHOWN_BYTES];
        path_of(files, number, path);
        const struct rc rc = read_next(path, l, list, why);
        if (rc.err == E_NOT_FOUND && !has_later(files, number)) {
            break;
        }
        if (rc.err != E_OK) {
            const struct status cause = *why;
            return FAIL(
                why, MALFORMED,
                "%s %s; restore it, or remove it and the later generations' files to give up "
                "their keys",
                file_shown(path, shown), cause.text);
        }
    }
    *why = (struct status){ 0 };
    return OK;
}

static RC load(const struct dev_generations *files, struct keys_ring *ring,
               struct generation_list *list, struct status *why) {
    AUTO(secret_close) struct secret memory = { 0 };
    TRY(secret_init(&memory, sizeof(struct loading)));
    struct loading *l = (struct loading *)memory.ptr;
    ENSURE(keys_ring_copy(ring, files->root, l->newest), NOT_FOUND);
    TRY(read_all(files, l, list, why));
    struct rotation *r = keys_rotation_lock(ring, files->root);
    ENSURE(r != NULL, NOMEM);
    const struct rc rc = rotation_recover(r, ADOPTION_FROM_SELF, list, l->newest);
    rotation_note_chain(r, list);
    keys_rotation_unlock(ring, r);
    if (rc.err == E_OK && list->count > 0) {
        /* Event rotation.loaded: With `--dev`: the node read its generations from its directory. */
        LOG(INFO, "rotation.loaded", "generation=%zu", list->count);
    }
    return rc;
}

RC dev_generations_load(const struct dev_generations *files, struct keys_ring *ring,
                        struct status *why) {
    struct generation_list *list = calloc(1, sizeof(*list));
    ENSURE(list != NULL, NOMEM);
    const struct rc rc = load(files, ring, list, why);
    free(list);
    return rc;
}
