/* SPDX-License-Identifier: Apache-2.0 */
/* The namespace of the audit log. Its records replicate like any others, but they are not the users' data:
 * store_stats leaves them out, and they count against no limit of the store. The nodes that write the log keep
 * it within its own budget. store_app_stats reports its size. */
#pragma once

#include "base/record.h"

/* The internal namespace of app 0, which does not exist. */
#define STORE_AUDIT_ID RECORD_INTERNAL_BITS
