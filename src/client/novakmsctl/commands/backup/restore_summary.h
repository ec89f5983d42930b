/* SPDX-License-Identifier: Apache-2.0 */
/* Formats the counts of a restored file. is_truncated: the end of the file is lost. */
#pragma once

#include <novakms/v1/backup.pb-c.h>

#include "novakmsctl/common/output.h"

/* The caller owns the result; NULL if memory is out. */
json_t *ctl_restore_summary_json(const struct ctl_options *o,
                                 const Novakms__V1__RestoreBackupResponse *done, bool is_truncated);
/* Prints to standard output. */
void ctl_restore_summary_print(const Novakms__V1__RestoreBackupResponse *done, bool is_truncated);
