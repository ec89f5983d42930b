/* SPDX-License-Identifier: Apache-2.0 */
/* What the preparation and the sending of a restore share (restoring.h). */
#include "novakmsctl/commands/backup/restoring.h"

#include <time.h>

#include "crypto/random.h"
#include "novakmsctl/commands/backup/restore_signer.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"

void restoring_close(struct restoring *r) {
    for (size_t i = 0; i < r->wanted.key_count; i++) {
        ctl_free((void *)(uintptr_t)r->keys[i].ptr);
    }
    ctl_free((void *)(uintptr_t)r->wanted.prefix.ptr);
    ctl_salvage_close(&r->salvage);
    backup_file_close(&r->file);
}

void restoring_pause_ms(long ms) {
    const struct timespec span = { .tv_nsec = ms * 1000000L };
    (void)nanosleep(&span, NULL);
}

bool restoring_has_several(const struct ctl_options *o) {
    return o->app_id == 0 && o->operand_count > 1;
}

void restoring_print_name(const struct restoring *r, FILE *out) {
    if (restoring_has_several(r->o)) {
        (void)fprintf(out, "%s: ", r->path);
    }
}

RC restoring_read_part(const struct restoring *r, size_t idx, struct arena *arena,
                       struct backup_chunk *out, struct status *why) {
    if (r->o->backup.salvage) {
        *out = r->salvage.parts[idx];
        return OK;
    }
    return backup_file_read(&r->file, idx, arena, out, why);
}

enum ctl_exit restoring_report(const struct restoring *r, const struct novakms_result *result) {
    enum ctl_exit code = ctl_report(result);
    if (result->reason == REASON_BACKUP_DAMAGED && !r->o->backup.salvage && !r->is_old_node) {
        ctl_warn("nothing was restored%s. Use another backup, or --salvage to restore the intact "
                 "chunks of this one.",
                 restoring_has_several(r->o) ? " from this file" : "");
    }
    ctl_restore_advise(result);
    return code;
}

bool restoring_is_text_unknown(const struct ctl_options *o) {
    return o->signature != NULL && o->until_unix_s == 0;
}

bool restoring_fill_random(uint8_t *bytes, size_t len) {
    bool ok = random_bytes(bytes, len).err == E_OK;
    if (!ok) {
        ctl_complain("the system returned no random bytes.");
    }
    return ok;
}
