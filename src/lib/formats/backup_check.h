/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies a backup from its first chunk to its last, without storing anything. Pure; one owner. */
#pragma once

#include "formats/backup.h"

/* Verifies the chunk that follows *position, and advances *position. It authenticates the head and the
 * body, parses the records, and checks that the head names its predecessor. scratch is as large as the body,
 * and receives keys and encrypted values. BAD_AUTH, TRUNCATED, MALFORMED: the file is damaged there, and
 * *position is unchanged. */
RC backup_check_chunk(const struct xaes_key *key, const struct backup_header *header,
                      const struct backup_chunk *chunk, uint8_t *scratch,
                      struct backup_position *position);
