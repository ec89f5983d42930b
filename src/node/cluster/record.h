/* SPDX-License-Identifier: Apache-2.0 */
/* The encoding of a record in PullResponse.records (proto/novakms/v1/peer.proto). It is
 * not a protobuf message, because a snapshot has hundreds of thousands of records and each would
 * need seven allocations. Any thread. */
#pragma once

#include "base/bytes.h"
#include "store/store.h"

/* The largest size of a record without its key and ciphertext. */
#define PEER_RECORD_BYTES_MAX 71u

/* Appends a record. TOO_BIG if it does not fit; then nothing is written. */
RC peer_record_write(struct writer *w, const struct store_record *record);
/* Reads the next record, which borrows from the reader. TRUNCATED if it is incomplete, MALFORMED
 * for unknown flags. The store validates its fields. */
RC peer_record_read(struct reader *r, struct store_remote *out);
