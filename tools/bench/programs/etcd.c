/* SPDX-License-Identifier: Apache-2.0 */
/* The messages are small enough to encode by hand, so the build needs nothing of etcd. */
#include "etcd.h"

/* Field numbers of the package etcdserverpb. */
#define PUT_KEY 1
#define PUT_VALUE 2
#define COMPARE_TARGET 2
#define COMPARE_KEY 3
#define COMPARE_CREATE_REVISION 5
#define OP_PUT 2
#define TXN_COMPARE 1
#define TXN_SUCCESS 2

#define TARGET_CREATE 1
#define WIRE_LENGTH 2
#define MESSAGE_BYTES_MAX (WORKLOAD_VALUE_BYTES_MAX + 256)

static RC write_varint(struct writer *out, size_t value) {
    for (; value >= 0x80; value >>= 7) {
        TRY(write_u8(out, (uint8_t)(value | 0x80)));
    }
    return write_u8(out, (uint8_t)value);
}

static RC write_number(struct writer *out, size_t field, size_t value) {
    TRY(write_varint(out, field << 3));
    return write_varint(out, value);
}

static RC write_bytes(struct writer *out, size_t field, struct span value) {
    TRY(write_varint(out, field << 3 | WIRE_LENGTH));
    TRY(write_varint(out, value.len));
    return write_span(out, value);
}

/* A key that does not exist has the creation revision 0. The comparison defaults to "equal". */
static RC write_txn(struct writer *out, struct span key, struct span put) {
    uint8_t bytes[MESSAGE_BYTES_MAX];
    struct writer part = { bytes, 0, sizeof(bytes) };
    TRY(write_number(&part, COMPARE_TARGET, TARGET_CREATE));
    TRY(write_bytes(&part, COMPARE_KEY, key));
    TRY(write_number(&part, COMPARE_CREATE_REVISION, 0));
    TRY(write_bytes(out, TXN_COMPARE, writer_span(&part)));
    part.len = 0;
    TRY(write_bytes(&part, OP_PUT, put));
    return write_bytes(out, TXN_SUCCESS, writer_span(&part));
}

RC etcd_request(bool if_absent, struct span key, struct span value, struct workload_call *out) {
    static uint8_t put_bytes[MESSAGE_BYTES_MAX];
    static uint8_t txn_bytes[MESSAGE_BYTES_MAX];
    struct writer put = { put_bytes, 0, sizeof(put_bytes) };
    struct writer txn = { txn_bytes, 0, sizeof(txn_bytes) };
    TRY(write_bytes(&put, PUT_KEY, key));
    TRY(write_bytes(&put, PUT_VALUE, value));
    if (!if_absent) {
        *out = (struct workload_call){ "/etcdserverpb.KV/Put", writer_span(&put) };
        return OK;
    }
    TRY(write_txn(&txn, key, writer_span(&put)));
    *out = (struct workload_call){ "/etcdserverpb.KV/Txn", writer_span(&txn) };
    return OK;
}
