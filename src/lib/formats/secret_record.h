/* SPDX-License-Identifier: Apache-2.0 */
/* The stored record of an application's secret, which backups contain. Pure, any thread.
 *
 *   u8(1) || u8(is deleted) || u64(issued_unix_ms) || u64(set_unix_ms) || set_by || owner || value */
#pragma once

#include "base/wallet.h"

#define SECRET_RECORD_FORMAT 1u
#define SECRET_RECORD_HEADER_BYTES (2 + 2 * 8 + 2 * WALLET_BYTES)

/* The spans borrow from the record. */
struct secret_record {
    bool is_deleted;
    uint64_t issued_unix_ms;
    uint64_t set_unix_ms;
    struct span set_by;
    struct span owner;
    struct span value;
};

/* Parses a decrypted record. TRUNCATED; MALFORMED for another format. */
RC secret_record_read(struct span plain, struct secret_record *out);
