/* SPDX-License-Identifier: Apache-2.0 */
#include "fuzz.h"
#include "novakmsctl/commands/exit/kit.h"

/* Anybody can encrypt a kit to an owner, so the input is tried both as a file and as its plaintext. The parts of a file
 * cover it, and every record that was read can be found. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct span input = { data, size };
    struct kit_file file = { 0 };
    if (kit_file_read(input, &file).err == E_OK) {
        ASSERT(file.header.len + file.nonce.len + file.ciphertext.len == size);
        ASSERT(file.ciphertext.len >= XAES_TAG_BYTES);
    }
    AUTO(kit_close) struct kit kit = { 0 };
    kit_init(&kit);
    if (kit_parse(&kit, input).err != E_OK) {
        return 0;
    }
    for (size_t i = 0; i < kit.record_count; i++) {
        const struct kit_record *record = &kit.records[i];
        ASSERT(kit_find(&kit, (enum kit_kind)record->kind, record->name) == record);
    }
    for (size_t i = 0; i < KIT_GENERATION_COUNT; i++) {
        ASSERT((kit.roots[i] == NULL) == wallet_is_zero(&kit.signers[i]));
    }
    return 0;
}
