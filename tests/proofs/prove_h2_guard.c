/* SPDX-License-Identifier: Apache-2.0 */
/* h2_guard_pass, for any input of up to 4 GiB. No stubs. The guard starts in any state within the limits,
 * so by induction they hold after any number of frames. */
#include "proof.h"
#include "wire/h2_guard.h"

static bool is_block_bounded(const struct h2_guard *guard) {
    return guard->block_len <= H2_FIELDS_BYTES_MAX && guard->block_count <= 8;
}

EXPORTED(void prove_h2_guard(void)) {
    const struct span in = proof_input(PROOF_INPUT_BYTES_MAX);
    const struct h2_guard before = {
        .is_trusted = nondet_bool(),
        .is_unmetered = nondet_bool(),
        .has_preface = nondet_bool(),
        .spent = nondet_u32(),
        .block_len = nondet_u32(),
        .block_count = nondet_u32(),
        .last_stream_id = nondet_u32(),
        .ignored_len = nondet_u32(),
    };
    ASSUME(is_block_bounded(&before));
    struct h2_guard guard = before;
    struct reader r = { in.ptr, in.len };
    const char *why = NULL;
    const enum err err = h2_guard_pass(&guard, &r, &why).err;
    if (err != E_OK && err != E_AGAIN) {
        CLAIM("an error has a message", why != NULL);
        return;
    }
    CLAIM("a header block is bounded", is_block_bounded(&guard));
    if (err == E_AGAIN) {
        CLAIM("a partial frame stays unread", proof_is_unread(r, in));
        return;
    }
    CLAIM("the reader advances", proof_has_advanced(r, in));
    CLAIM("a frame is bounded", in.len - r.len <= H2_HEAD_BYTES + H2_PAYLOAD_BYTES_MAX);
    CLAIM("only this frame is ignored", guard.ignored_len <= in.len - r.len);
    if (before.has_preface && !before.is_trusted && !before.is_unmetered) {
        CLAIM("an anonymous frame costs credit", guard.spent > before.spent && guard.spent <= 512);
        REACHABLE();
    }
}
