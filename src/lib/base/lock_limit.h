/* SPDX-License-Identifier: Apache-2.0 */
/* How much memory this process may lock (RLIMIT_MEMLOCK): every secret takes whole pages of it. Any
 * thread. */
#pragma once

#include <stddef.h>

#include "base/err.h"

/* What is left; SIZE_MAX: there is no limit. */
size_t lock_limit_left_bytes(void);
/* Why there is no secret: err_text, or in place of "out of memory" what the system does not allow, how much
 * is needed and what to do. */
const char *lock_limit_explain(struct rc rc);

/* For secret.c: the pages of len bytes were locked, or are not any more; and no limit binds, which is found
 * out before there are other threads. */
void lock_limit_take(size_t len);
void lock_limit_give_back(size_t len);
void lock_limit_set_free(void);
