/* SPDX-License-Identifier: Apache-2.0 */
/* The readers of one CBOR number, string or list head, for any input of up to 4 GiB. No stubs. */
#include "attestation/cbor.h"
#include "proof.h"

EXPORTED(void prove_cbor(void)) {
    const struct span in = proof_input(PROOF_INPUT_BYTES_MAX);
    const uint8_t type = nondet_u8();
    struct reader r = { in.ptr, in.len };
    if (type == CBOR_UINT) {
        uint64_t number = 0;
        ASSUME(cbor_read_uint(&r, &number).err == E_OK);
        REACHABLE();
    } else if (type == CBOR_TEXT || type == CBOR_BYTES) {
        struct span string = SPAN_EMPTY;
        ASSUME(cbor_read_string(&r, (enum cbor_type)type, &string).err == E_OK);
        CLAIM("the string is in the input", proof_is_within(string, in));
        REACHABLE();
    } else {
        struct cbor_list list = { 0 };
        ASSUME(type == CBOR_MAP || type == CBOR_ARRAY);
        ASSUME(cbor_read_list(&r, (enum cbor_type)type, &list).err == E_OK);
        CLAIM("a list has no more items than bytes", list.left_count <= r.len);
        REACHABLE();
    }
    CLAIM("the type matches", in.ptr[0] >> 5 == type);
    CLAIM("the reader advances", proof_has_advanced(r, in));
}
