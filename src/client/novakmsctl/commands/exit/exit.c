/* SPDX-License-Identifier: Apache-2.0 */
/* What the two commands of the offline exit share (exit.h). */
#include "novakmsctl/commands/exit/exit.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/hex.h"

#define HASH_TEXT_BYTES (2 + HEX_TEXT_BYTES(BACKUP_HASH_BYTES))

enum ctl_exit exit_must(struct rc rc) {
    struct status why = { 0 };
    status_complete(&why, rc);
    return rc.err == E_OK ? CTL_DONE : EXIT_FAIL(OTHER, "%s.", why.text);
}

enum ctl_exit exit_read_app(const struct ctl_options *o, struct app_file *out) {
    struct status why = { 0 };
    char path[PATH_MAX];
    if (o->app.path == NULL) {
        return CTL_DONE;
    }
    if (app_file_read(ctl_path(o->app.path, path), out, &why).err != E_OK) {
        return EXIT_FAIL(USAGE, "%s", why.text);
    }
    if (!out->is_bound) {
        return EXIT_FAIL(USAGE, "%s names no cluster. Use the file that was deployed.",
                         o->app.path);
    }
    if (o->app_id != 0 && o->app_id != out->app_id) {
        return EXIT_FAIL(USAGE, "%s is of app %" PRIu64 ", but --app-id is %" PRIu64 ".",
                         o->app.path, out->app_id, o->app_id);
    }
    return CTL_DONE;
}

enum ctl_exit exit_check_out(const struct ctl_options *o) {
    char path[PATH_MAX];
    struct stat found;
    if (o->out != NULL && !ctl_is_standard_output(o->out) &&
        lstat(ctl_path(o->out, path), &found) == 0) {
        return EXIT_FAIL(OTHER, "%s exists, and is not replaced; choose another name.", o->out);
    }
    return CTL_DONE;
}

enum ctl_exit exit_write(const struct ctl_options *o, struct span content) {
    char path[PATH_MAX];
    if (ctl_is_standard_output(o->out)) {
        return ctl_write_bytes(STDOUT_FILENO, (struct novakms_span){ content.ptr, content.len },
                               CTL_FORMAT_RAW);
    }
    if (file_create(ctl_path(o->out, path), content).err != E_OK) {
        return EXIT_FAIL(OTHER, "%s could not be created: %s.", o->out, strerror(errno));
    }
    return CTL_DONE;
}

static const char *hash_text(const struct kit *kit, char text[static HASH_TEXT_BYTES]) {
    return ctl_hex_text((struct span){ kit->backup_hash.bytes, BACKUP_HASH_BYTES }, text);
}

void exit_print_summary(const struct kit *kit) {
    char text[HASH_TEXT_BYTES];
    char date[CLOCK_TEXT_BYTES];
    printf("app %" PRIu64 " of KMSRegistry %s on chain %" PRIu64 "\n", kit->app_id,
           wallet_format(&kit->kms_registry, text), kit->chain_id);
    for (uint32_t i = 0; i < KIT_GENERATION_COUNT; i++) {
        if (kit->roots[i] != NULL) {
            printf("generation %" PRIu32 ", signer %s\n", i, wallet_format(&kit->signers[i], text));
        }
    }
    if (kit->backup_unix_ms == 0) {
        printf("no backup, so no records of keys, secrets, values or app wallet\n");
        return;
    }
    printf("backup of %s, hash %s\nkeys: %zu, secrets: %zu, values: %zu\n",
           clock_text(kit->backup_unix_ms / 1000, date), hash_text(kit, text),
           kit_count(kit, KIT_KEY), kit_count(kit, KIT_SECRET), kit_count(kit, KIT_VALUE));
}

static json_t *backup_json(const struct kit *kit) {
    char text[HASH_TEXT_BYTES];
    if (kit->backup_unix_ms == 0) {
        return json_null();
    }
    return json_pack("{s:o,s:s,s:o,s:o,s:o}", "unix_ms", ctl_json_u64(kit->backup_unix_ms), "hash",
                     hash_text(kit, text), "key_count", ctl_json_u64(kit_count(kit, KIT_KEY)),
                     "secret_count", ctl_json_u64(kit_count(kit, KIT_SECRET)), "value_count",
                     ctl_json_u64(kit_count(kit, KIT_VALUE)));
}

json_t *exit_summary_json(const struct kit *kit) {
    json_t *generations = json_array();
    for (uint32_t i = 0; i < KIT_GENERATION_COUNT; i++) {
        if (kit->roots[i] != NULL &&
            json_array_append_new(generations,
                                  json_pack("{s:i,s:o}", "generation", (int)i, "signer",
                                            ctl_json_wallet(kit->signers[i].bytes))) != 0) {
            json_decref(generations);
            return NULL;
        }
    }
    return json_pack("{s:o,s:o,s:o,s:o,s:o}", "app_id", ctl_json_u64(kit->app_id), "chain_id",
                     ctl_json_u64(kit->chain_id), "kms_registry",
                     ctl_json_wallet(kit->kms_registry.bytes), "generations", generations, "backup",
                     backup_json(kit));
}
