/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks locked memory against the process's limit (RLIMIT_MEMLOCK). Every secret occupies whole
 * pages. Any thread. */
#pragma once

#include <stddef.h>

#include "base/err.h"

/* Returns how much more can be locked, or SIZE_MAX if there is no limit. */
size_t lock_limit_left_bytes(void);
/* Returns a static message for a failure to allocate a secret: err_text, or an explanation and a
 * remedy if the limit is the likely cause of NOMEM. */
const char *lock_limit_explain(struct rc rc);

/* For secret.c. The first two record that len bytes were locked or unlocked. The third records
 * that no limit applies, and must be called before other threads start. */
void lock_limit_take(size_t len);
void lock_limit_give_back(size_t len);
void lock_limit_set_free(void);
