/* SPDX-License-Identifier: Apache-2.0 */
/* The summary of a restore, as text and as JSON (restore_summary.h). */
#include "novakmsctl/commands/backup/restore_summary.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "formats/backup.h"

static const char *plural(uint64_t count) {
    return count == 1 ? "" : "s";
}

static json_t *renamed_json(const struct ctl_options *o,
                            const Novakms__V1__RestoreBackupResponse *done) {
    json_t *list = json_array();
    for (size_t i = 0; i < done->n_renamed_records; i++) {
        const Novakms__V1__RenamedRecord *record = done->renamed_records[i];
        const struct novakms_span key = { record->key.data, record->key.len };
        if (json_array_append_new(list,
                                  json_pack("{s:o,s:o}", "app_id", ctl_json_u64(record->app_id),
                                            "key", ctl_json_bytes(key, o->key_format))) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

static void print_renamed(const Novakms__V1__RestoreBackupResponse *done) {
    printf("%" PRIu64 " kept under another name, because another wallet is live:\n", done->renamed);
    for (size_t i = 0; i < done->n_renamed_records; i++) {
        const Novakms__V1__RenamedRecord *record = done->renamed_records[i];
        char key[STORE_KEY_BYTES_MAX + 1] = "";
        if (record->key.len > 0 && record->key.len < sizeof(key)) {
            memcpy(key, record->key.data, record->key.len);
        }
        printf("  app %" PRIu64 ": ", record->app_id);
        ctl_print_text(stdout, key);
        printf("\n");
    }
    if (done->renamed > done->n_renamed_records) {
        printf("  and others under wallet/eth/conflict/\n");
    }
}

json_t *ctl_restore_summary_json(const struct ctl_options *o,
                                 const Novakms__V1__RestoreBackupResponse *done,
                                 bool is_truncated) {
    return json_pack("{s:o,s:o,s:o,s:o,s:o,s:o,s:b,s:o}", "records", ctl_json_u64(done->records),
                     "expired", ctl_json_u64(done->expired), "newer", ctl_json_u64(done->newer),
                     "renamed", ctl_json_u64(done->renamed), "missing", ctl_json_u64(done->missing),
                     "missing_chunks", ctl_json_u64(done->missing_chunks), "truncated",
                     is_truncated ? 1 : 0, "renamed_records", renamed_json(o, done));
}

void ctl_restore_summary_print(const Novakms__V1__RestoreBackupResponse *done, bool is_truncated) {
    printf("%" PRIu64 " record%s restored\n", done->records, plural(done->records));
    if (done->expired > 0) {
        printf("%" PRIu64 " expired\n", done->expired);
    }
    if (done->newer > 0) {
        printf("%" PRIu64 " skipped, because the cluster has a later write or delete\n",
               done->newer);
    }
    if (done->renamed > 0) {
        print_renamed(done);
    }
    if (done->missing > 0) {
        printf("%" PRIu64 " missing\n", done->missing);
    }
    if (done->missing_chunks > 0 || is_truncated) {
        printf("%" PRIu64 " chunk%s damaged or missing%s; restored values may be outdated\n",
               done->missing_chunks, plural(done->missing_chunks),
               is_truncated ? ", and the end of the file is lost" : "");
    }
}
