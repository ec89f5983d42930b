/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and checks the marks around a restored file (whole.h). */
#include "features/backup/whole.h"

#include "auth_base/rules.h"

#define BEGUN BACKUP_WHOLE_PREFIX "begun/"
#define ENDED BACKUP_WHOLE_PREFIX "ended/"
#define HASH_AT (sizeof(BEGUN) - 1)
#define KEY_BYTES (HASH_AT + BACKUP_HASH_BYTES)
#define FILE_COUNT_MAX 256u
#define ARENA_BYTES ((size_t)256 * 1024)

_Static_assert(sizeof(BEGUN) == sizeof(ENDED), "the hash has one place");

/* Writes a mark's key, and returns true if the store has it. */
static bool find_mark(const struct state_own *own, const char *kind, const uint8_t *hash,
                      uint8_t key[static KEY_BYTES]) {
    memcpy(key, kind, HASH_AT);
    memcpy(key + HASH_AT, hash, BACKUP_HASH_BYTES);
    return state_store_holds(own->shared->kv, AUTH_APP_ID_CLUSTER, (struct span){ key, KEY_BYTES },
                             own->now_unix_ms);
}

RC backup_whole_mark(const struct state_own *own, const struct backup_hash *file, bool is_applied) {
    uint8_t key[KEY_BYTES];
    if (!own->shared->is_on_app_registry ||
        find_mark(own, is_applied ? ENDED : BEGUN, file->bytes, key)) {
        return OK;
    }
    return state_own_put(own, (struct span){ key, sizeof(key) }, SPAN_LIT("1"));
}

RC backup_restore_check_whole(const struct state_own *own, struct status *why) {
    const struct state_store_range range = { .app_id = AUTH_APP_ID_CLUSTER,
                                             .prefix = SPAN_LIT(BEGUN),
                                             .now_unix_ms = own->now_unix_ms,
                                             .limit = FILE_COUNT_MAX };
    struct state_store_page page = { 0 };
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, ARENA_BYTES);
    TRY(own->shared->is_on_app_registry ? state_store_list(own->shared->kv, &range, &arena, &page)
                                        : OK);
    bool is_whole = !page.more;
    for (size_t i = 0; i < page.count && is_whole; i++) {
        const struct span hash = { page.entries[i].key + HASH_AT,
                                   page.entries[i].key_len - HASH_AT };
        uint8_t key[KEY_BYTES];
        is_whole = hash.len == BACKUP_HASH_BYTES && find_mark(own, ENDED, hash.ptr, key);
    }
    if (!is_whole) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "a backup is only partly restored, and on AppRegistry the cluster serves no "
                   "such data: repeat the "
                   "restore of that file; see docs/operators/backup.md");
    }
    return is_whole ? OK : ERR(DENIED);
}
