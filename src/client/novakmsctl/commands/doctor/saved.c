/* SPDX-License-Identifier: Apache-2.0 */
/* Watches the files of instances that are given up (saved.h). */
#include "novakmsctl/commands/doctor/saved.h"

#include <glob.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "formats/backup_file.h"
#include "novakmsctl/commands/doctor/report.h"

/* After a longer time between two surveys, this process was probably suspended. */
#define GAP_S_MAX 300u

static bool has_saved_files(void) {
    glob_t found = { 0 };
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): only the expansion of ~ is unsafe. */
    const bool has_any = glob("node-*.unproven", 0, NULL, &found) == 0;
    globfree(&found);
    return has_any;
}

static bool is_encrypted_with(const struct backup_header *header, ProtobufCBinaryData hash) {
    return span_equal((struct span){ header->secret_hash, BACKUP_HASH_BYTES },
                      (struct span){ hash.data, hash.len });
}

static bool has_secret_of(const struct ctl_node *node, const struct backup_header *header) {
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(node);
    const Novakms__V1__GetRotationResponse *view = ctl_node_rotation(node);
    for (size_t i = 0; view != NULL && i < view->n_held; i++) {
        if (is_encrypted_with(header, view->held[i]->entry->hash)) {
            return true;
        }
    }
    return status != NULL && is_encrypted_with(header, status->master_secret_hash);
}

/* Sets watch->id. Returns the modification time of a complete backup of the node's cluster, or 0. */
static uint64_t read_file(struct ctl_watch *watch, const struct ctl_node *node) {
    char path[48] = "";
    struct stat found;
    struct status why = { 0 };
    AUTO(backup_file_close) struct backup_file file = { 0 };
    ctl_append(path, sizeof(path), "node-%" PRIu64 ".unproven", watch->instance_id);
    memset(watch->id, 0, sizeof(watch->id));
    if (stat(path, &found) != 0 || !S_ISREG(found.st_mode) || found.st_mtime < 0 ||
        backup_file_open(&file, path, &why).err != E_OK) {
        return 0;
    }
    memcpy(watch->id, file.header.id, sizeof(watch->id));
    return file.is_whole && file.size == file.len && has_secret_of(node, &file.header)
               ? (uint64_t)found.st_mtime
               : 0;
}

/* Returns false if the file was there before, or is a copy of another instance's file. */
static bool is_new(const struct ctl_saved *saved, const struct ctl_watch *watch) {
    const struct span id = { watch->id, BACKUP_ID_BYTES };
    for (size_t i = 0; i < saved->count; i++) {
        const struct ctl_watch *other = &saved->at[i];
        if (span_equal(id, (struct span){ other->old_id, BACKUP_ID_BYTES }) ||
            (other != watch && span_equal(id, (struct span){ other->id, BACKUP_ID_BYTES }))) {
            return false;
        }
    }
    return true;
}

/* Returns the instance's watch, which is added if necessary, or NULL if there is no room. */
static struct ctl_watch *find_watch(struct ctl_saved *saved, uint64_t instance_id) {
    for (size_t i = 0; i < saved->count; i++) {
        if (saved->at[i].instance_id == instance_id) {
            return &saved->at[i];
        }
    }
    if (saved->count == CTL_INSTANCE_COUNT_MAX) {
        return NULL;
    }
    saved->at[saved->count] = (struct ctl_watch){ .instance_id = instance_id };
    return &saved->at[saved->count++];
}

void ctl_saved_note(struct ctl_saved *saved, const struct ctl_nodes *nodes, struct ctl_survey *s) {
    s->has_saved_files = has_saved_files();
    saved->count = s->now_unix_s > saved->seen_unix_s + GAP_S_MAX ? 0 : saved->count;
    saved->seen_unix_s = s->now_unix_s;
    for (size_t i = 0; i < s->count; i++) {
        struct ctl_instance *node = &s->at[i];
        struct ctl_watch *watch =
            ctl_instance_is(node, IS_GIVEN_UP, 0) ? find_watch(saved, node->id) : NULL;
        if (watch == NULL) {
            continue;
        }
        const uint64_t file_unix_s = read_file(watch, &nodes->at[i]);
        const bool is_working = ctl_instance_is(node, IS_WORKING, 0);
        if (!ctl_instance_is(node, HAS_SECRET, 0)) {
            watch->since_unix_s = 0; /* A silent node may be serving. */
        } else if (watch->since_unix_s == 0 || watch->is_working != is_working) {
            watch->since_unix_s = s->now_unix_s;
            watch->is_working = is_working;
            memcpy(watch->old_id, watch->id, sizeof(watch->old_id));
        } else if (is_new(saved, watch) &&
                   ctl_save_is_recent(s, node, file_unix_s, watch->since_unix_s)) {
            node->traits |= IS_SAVED;
        }
    }
}
