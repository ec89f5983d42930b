/* SPDX-License-Identifier: Apache-2.0 */
/* The registry source for a JSON file: detects changes with stat, and reloads the file. */
#define _GNU_SOURCE
#include "registry/file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/fds.h"
#include "base/file.h"
#include "registry/file_parse.h"

/* A file that changed this recently can change again without a new ctime, because the kernel's
 * clock for file times ticks only every 4 to 10 ms. */
#define UNSETTLED_MS 100

/* Identifies one version of the file. */
struct stamp {
    uint64_t device;
    uint64_t inode;
    int64_t size_bytes;
    int64_t modified_ns;
    int64_t changed_ns; /* A writer cannot set this time back. */
};

struct file_registry {
    struct registry base;
    char *path;
    uint32_t recheck_ms;
    bool was_checked;
    uint64_t checked_ms; /* Monotonic. The data matched the file at this time. */
    bool is_settled;     /* The stamp can be trusted to change when the file does. */
    struct stamp stamp;
    struct rc rc; /* Of the last load. After an error there is no data. */
    struct status why;
    struct registry_file_data data;
    const struct auth_instance **listed; /* The last listing borrows this array. */
};

static struct file_registry *self_of(struct registry *registry) {
    return (struct file_registry *)(void *)registry;
}

static int64_t time_ns(struct timespec at) {
    return (int64_t)at.tv_sec * 1000000000 + at.tv_nsec;
}

static struct stamp stamp_of(const struct stat *st) {
    return (struct stamp){ .device = (uint64_t)st->st_dev,
                           .inode = (uint64_t)st->st_ino,
                           .size_bytes = (int64_t)st->st_size,
                           .modified_ns = time_ns(st->st_mtim),
                           .changed_ns = time_ns(st->st_ctim) };
}

static bool stamp_equal(const struct stamp *a, const struct stamp *b) {
    return a->device == b->device && a->inode == b->inode && a->size_bytes == b->size_bytes &&
           a->modified_ns == b->modified_ns && a->changed_ns == b->changed_ns;
}

static bool stamp_is_settled(const struct stamp *stamp) {
    return stamp->changed_ns / 1000000 + UNSETTLED_MS < (int64_t)clock_unix_ms();
}

static RC fail_errno(const char *what, struct status *why) {
    char buf[96];
    return FAIL(why, IO, "%s: %s", what, strerror_r(errno, buf, sizeof(buf)));
}

static void free_bytes(uint8_t **ptr) {
    free(*ptr);
}

/* Opens the file and takes its stamp. */
static RC open_file(const char *path, int *fd, struct stamp *stamp, struct status *why) {
    /* O_NONBLOCK: a named pipe at this path must not hang the thread. */
    *fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat st;
    if (*fd < 0 || fstat(*fd, &st) != 0) {
        return fail_errno("cannot be opened", why);
    }
    *stamp = stamp_of(&st);
    if (!S_ISREG(st.st_mode)) {
        return FAIL(why, MALFORMED, "is not a regular file");
    }
    if (st.st_size > (off_t)REGISTRY_FILE_BYTES_MAX) {
        return FAIL(why, TOO_BIG, "must have at most %u bytes", REGISTRY_FILE_BYTES_MAX);
    }
    return OK;
}

/* Reads one consistent version of the whole file. The caller frees *text. */
static RC read_file(const char *path, struct stamp *stamp, uint8_t **text, size_t *len,
                    struct status *why) {
    AUTO(fds_close) int fd = -1;
    TRY(open_file(path, &fd, stamp, why));
    size_t size = (size_t)stamp->size_bytes;
    *text = malloc(size + 1); /* The extra byte detects a file that has grown. */
    ENSURE(*text != NULL, NOMEM);
    if (fds_read_all(fd, *text, size + 1, len).err != E_OK) {
        return fail_errno("cannot be read", why);
    }
    struct stat st;
    struct stamp after = { 0 };
    if (fstat(fd, &st) == 0) {
        after = stamp_of(&st);
    }
    if (*len != size || !stamp_equal(stamp, &after)) {
        *stamp = (struct stamp){ 0 }; /* Forces the next check to reload. */
        return FAIL(why, AGAIN, "changed while it was read");
    }
    return OK;
}

static RC load(struct file_registry *self, struct status *why) {
    AUTO(free_bytes) uint8_t *text = NULL;
    size_t len = 0;
    TRY(read_file(self->path, &self->stamp, &text, &len, why));
    TRY(registry_file_parse((struct span){ text, len }, &self->data, why));
    if (self->base.kms_app_id != 0 && self->data.kms_app_id != self->base.kms_app_id) {
        registry_file_data_close(&self->data);
        return FAIL(why, MALFORMED, "kms_app_id: must not change while the node runs");
    }
    return OK;
}

static bool is_current(const struct file_registry *self) {
    struct stat st;
    if (!self->was_checked || !self->is_settled || stat(self->path, &st) != 0) {
        return false;
    }
    struct stamp now = stamp_of(&st);
    return stamp_equal(&self->stamp, &now);
}

/* Reloads the file if it has changed. After an error there is no data. */
static RC refresh(struct file_registry *self, struct status *why) {
    uint64_t now_ms = clock_mono_ms(); /* Before the check, so the data is at least this new. */
    bool is_recent = self->was_checked && now_ms - self->checked_ms < self->recheck_ms;
    if (!is_recent && !is_current(self)) {
        registry_file_data_close(&self->data);
        self->stamp = (struct stamp){ 0 };
        self->why = (struct status){ 0 };
        self->rc = load(self, &self->why);
        self->is_settled = stamp_is_settled(&self->stamp);
    }
    if (!is_recent) {
        self->checked_ms = now_ms;
        self->was_checked = true;
    }
    if (self->rc.err != E_OK) {
        char path[FILE_SHOWN_BYTES];
        *why = self->why;
        status_complete(why, self->rc);
        status_lead(why, "registry file %s: ", file_shown(self->path, path));
    }
    return self->rc;
}

/* Lists the instances that satisfy the peer rule. URLs are not checked: a development node is
 * reached at the address in its directory. */
static RC list_members(struct file_registry *self, struct registry_listing *out) {
    size_t count = self->data.instance_by_id.count;
    free(self->listed);
    self->listed = calloc(count + 1, sizeof(const struct auth_instance *));
    ENSURE(self->listed != NULL, NOMEM);
    *out = (struct registry_listing){ .as_of_mono_ms = self->checked_ms, .at = self->listed };
    for (size_t i = 0; i < count; i++) {
        struct auth_facts facts = { 0 };
        const struct auth_instance *instance = registry_file_instance_at(&self->data, i, &facts);
        if (auth_judge(&facts, AUTH_PEER, self->base.kms_app_id) == AUTH_VERDICT_PERMITTED) {
            self->listed[out->count] = instance;
            out->count++;
        }
    }
    return OK;
}

static RC file_read(struct registry *registry, const struct registry_reading *reading,
                    struct status *why) {
    struct file_registry *self = self_of(registry);
    TRY(refresh(self, why));
    for (size_t i = 0; i < reading->question_count; i++) {
        struct registry_question *question = reading->questions[i];
        question->facts = (struct auth_facts){ 0 };
        registry_file_find(&self->data, &question->wallet, &question->facts);
        question->facts.as_of_mono_ms = self->checked_ms;
        question->rc = OK;
    }
    return reading->listing == NULL ? OK : list_members(self, reading->listing);
}

static RC file_read_app(struct registry *registry, uint64_t app_id, struct registry_app *out,
                        struct status *why) {
    struct file_registry *self = self_of(registry);
    TRY(refresh(self, why));
    registry_file_find_app(&self->data, app_id, out);
    return OK;
}

static void file_close(struct registry *registry) {
    struct file_registry *self = self_of(registry);
    registry_file_data_close(&self->data);
    free(self->listed);
    free(self->path);
    free(self);
}

RC registry_file_init(struct registry **out, const struct registry_file_cfg *cfg,
                      struct status *why) {
    static const struct registry_ops ops = { .read = file_read,
                                             .close = file_close,
                                             .read_app = file_read_app };
    *out = NULL;
    *why = (struct status){ 0 };
    struct file_registry *self = calloc(1, sizeof(*self));
    ENSURE(self != NULL, NOMEM);
    AUTO(registry_close) struct registry *owner = &self->base;
    owner->ops = &ops;
    owner->refresh_ms = REGISTRY_FILE_REFRESH_MS;
    self->recheck_ms = cfg->recheck_ms;
    self->path = strdup(cfg->path);
    ENSURE(self->path != NULL, NOMEM);
    TRY(refresh(self, why));
    owner->kms_app_id = self->data.kms_app_id;
    *out = owner;
    owner = NULL;
    return OK;
}
