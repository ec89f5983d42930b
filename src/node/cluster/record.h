/* SPDX-License-Identifier: Apache-2.0 */
/* A record as members send it, in PullResponse.records (docs/reference/protocol.md, section 16). Not a message
 * of protobuf's: a snapshot has hundreds of thousands, and each would take seven pieces of memory.
 * Any thread. */
#pragma once

#include "base/bytes.h"
#include "store/store.h"

/* What one takes beside its key and its sealed bytes, at most. */
#define PEER_RECORD_BYTES_MAX 71u

/* Appends a record. TOO_BIG when there is no room for it: nothing is written. */
RC peer_record_write(struct writer *w, const struct store_record *record);
/* Reads the next record, which lends from the reader. TRUNCATED when it does not end there,
 * MALFORMED for flags that mean nothing. Its fields are for the store to judge. */
RC peer_record_read(struct reader *r, struct store_remote *out);
