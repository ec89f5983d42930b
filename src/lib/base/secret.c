/* SPDX-License-Identifier: Apache-2.0 */
/* Allocates locked pages for secrets, and hardens the process against leaking them. */
#include "base/secret.h"

#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <mbedtls/constant_time.h>

#include "base/lock_limit.h"
#include "base/poison.h"

void secret_wipe(void *ptr, size_t len) {
    explicit_bzero(ptr, len);
}

static size_t guard_bytes(void) {
    return (size_t)sysconf(_SC_PAGESIZE);
}

/* The system calls round each length up to whole pages. The guard pages take no memory. A secret
 * costs at most three of the process's mappings (vm.max_map_count). */
RC secret_init(struct secret *s, size_t len) {
    *s = (struct secret){ 0 };
    ENSURE(len > 0 && len <= SIZE_MAX / 2, NOMEM);
    const size_t mapped_bytes = len + 2 * guard_bytes();
    uint8_t *mapped = mmap(NULL, mapped_bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    ENSURE(mapped != MAP_FAILED, NOMEM);
    uint8_t *p = mapped + guard_bytes();
    if (mprotect(p, len, PROT_READ | PROT_WRITE) != 0 || mlock(p, len) != 0 ||
        madvise(p, len, MADV_DONTDUMP) != 0) {
        (void)munmap(mapped, mapped_bytes);
        return ERR(NOMEM);
    }
    POISON(p + len, -len % guard_bytes()); /* The rest of the last page. */
    lock_limit_take(len);
    *s = (struct secret){ p, len };
    return OK;
}

void secret_close(struct secret *s) {
    if (s->ptr == NULL) {
        return;
    }
    secret_wipe(s->ptr, s->len);
    UNPOISON(s->ptr, s->len + -s->len % guard_bytes());
    (void)munmap(s->ptr - guard_bytes(), s->len + 2 * guard_bytes());
    lock_limit_give_back(s->len);
    *s = (struct secret){ 0 };
}

bool secret_equal(const uint8_t *a, const uint8_t *b, size_t len) {
    return mbedtls_ct_memcmp(a, b, len) == 0;
}

/* Returns true if the process may exceed its lock limit: with a limit of 0, only CAP_IPC_LOCK
 * can lock a page. This tries the lock instead of reading the capability, which has no effect
 * inside a user namespace. Leaves the soft limit at 0. */
static bool limit_does_not_bind(rlim_t hard) {
    const struct rlimit nothing = { 0, hard };
    if (setrlimit(RLIMIT_MEMLOCK, &nothing) != 0) {
        return false;
    }
    struct secret page;
    bool is_locked = secret_init(&page, 1).err == E_OK;
    secret_close(&page);
    return is_locked;
}

/* Under an effective limit, mlockall would succeed and a later malloc would fail. */
static RC raise_limit(void) {
    const struct rlimit unlimited = { RLIM_INFINITY, RLIM_INFINITY };
    if (setrlimit(RLIMIT_MEMLOCK, &unlimited) == 0) {
        return OK;
    }
    struct rlimit limit = { 0 };
    ENSURE(getrlimit(RLIMIT_MEMLOCK, &limit) == 0, IO);
    bool is_free = limit.rlim_max == RLIM_INFINITY || limit_does_not_bind(limit.rlim_max);
    /* Single secrets need it if the caller continues unhardened. */
    limit.rlim_cur = limit.rlim_max;
    ENSURE(setrlimit(RLIMIT_MEMLOCK, &limit) == 0, IO);
    ENSURE(is_free, NOMEM);
    lock_limit_set_free();
    return OK;
}

RC secret_harden_process(void) {
    const struct rlimit no_core = { 0, 0 };
    ENSURE(setrlimit(RLIMIT_CORE, &no_core) == 0, IO);
    ENSURE(prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == 0, IO);
    TRY(raise_limit());
    ENSURE(mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) == 0, NOMEM);
    return OK;
}
