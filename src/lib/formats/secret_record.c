/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the record of a secret (secret_record.h). */
#include "formats/secret_record.h"

RC secret_record_read(struct span plain, struct secret_record *out) {
    struct reader r = { plain.ptr, plain.len };
    uint8_t format = 0;
    uint8_t is_deleted = 0;
    TRY(read_u8(&r, &format));
    ENSURE(format == SECRET_RECORD_FORMAT, MALFORMED);
    TRY(read_u8(&r, &is_deleted));
    out->is_deleted = is_deleted != 0;
    TRY(read_u64(&r, &out->issued_unix_ms));
    TRY(read_u64(&r, &out->set_unix_ms));
    TRY(read_span(&r, WALLET_BYTES, &out->set_by));
    TRY(read_span(&r, WALLET_BYTES, &out->owner));
    return read_span(&r, r.len, &out->value);
}
