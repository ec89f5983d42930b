/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the pages that secrets have locked. */
#include "base/lock_limit.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/resource.h>
#include <unistd.h>

/* The largest single secret, apart from requests with large values. */
#define SECRET_BYTES_MAX ((size_t)128 * 1024)

static atomic_size_t locked_bytes;
static bool is_free;

static size_t page_bytes(void) {
    return (size_t)sysconf(_SC_PAGESIZE);
}

static size_t whole_pages(size_t len) {
    return (len + page_bytes() - 1) / page_bytes() * page_bytes();
}

void lock_limit_take(size_t len) {
    atomic_fetch_add(&locked_bytes, whole_pages(len));
}

void lock_limit_give_back(size_t len) {
    atomic_fetch_sub(&locked_bytes, whole_pages(len));
}

void lock_limit_set_free(void) {
    is_free = true;
}

size_t lock_limit_left_bytes(void) {
    struct rlimit limit = { 0 };
    bool is_known = getrlimit(RLIMIT_MEMLOCK, &limit) == 0;
    if (is_free || !is_known || limit.rlim_cur == RLIM_INFINITY) {
        return SIZE_MAX;
    }
    size_t used_bytes = atomic_load(&locked_bytes);
    return limit.rlim_cur > used_bytes ? (size_t)limit.rlim_cur - used_bytes : 0;
}

const char *lock_limit_explain(struct rc rc) {
    return rc.err == E_NOMEM && lock_limit_left_bytes() < SECRET_BYTES_MAX
               ? "this process may lock no more memory, and each key takes 4 KiB of it; raise the "
                 "limit "
                 "(ulimit -l)"
               : err_text(rc.err);
}
