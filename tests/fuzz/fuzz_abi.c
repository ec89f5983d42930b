/* SPDX-License-Identifier: Apache-2.0 */
#include "ethereum/abi_many.h"
#include "fuzz.h"
#include "registry/contracts.h"

static void check_why(struct rc rc, const struct status *why) {
    ASSERT((rc.err == E_OK) == (why->text[0] == '\0'));
    ASSERT(why->code != STATUS_OUT_OF_RANGE || rc.err != E_OK);
}

static void check_instance(struct span data) {
    struct auth_instance instance;
    struct status why;
    struct rc rc = abi_decode_instance(data, &instance, &why);
    check_why(rc, &why);
    ASSERT(instance.tee_pubkey_len <= AUTH_TEE_PUBKEY_BYTES_MAX);
    ASSERT(memchr(instance.url, '\0', sizeof(instance.url)) != NULL);
    ASSERT(instance.status <= AUTH_INSTANCE_STATUS_COUNT);
    ASSERT(rc.err != E_OK || instance.status < AUTH_INSTANCE_STATUS_COUNT);
}

static void check_structs(struct span data) {
    struct abi_app app;
    struct abi_version version;
    struct status why;
    check_why(abi_decode_app(data, &app, &why), &why);
    ASSERT(app.status <= AUTH_APP_STATUS_COUNT);
    check_why(abi_decode_version(data, &version, &why), &why);
    ASSERT(version.status <= AUTH_VERSION_STATUS_COUNT);
}

static void check_single(struct span data) {
    struct wallet wallets[4];
    struct abi_word word;
    struct status why;
    size_t count = 0;
    uint64_t number = 0;
    check_why(abi_decode_wallets(data, wallets, 4, &count, &why), &why);
    ASSERT(count <= 4);
    struct span items = SPAN_EMPTY;
    check_why(abi_decode_list(data, 96, 4, &items, &why), &why);
    ASSERT(items.len % 96 == 0 && items.len / 96 <= 4);
    check_why(abi_decode_word(data, &word, &why), &why);
    check_why(abi_decode_number(data, &number, &why), &why);
}

static void check_many(struct span data) {
    struct abi_inner_answer answers[8];
    struct status why;
    size_t count = data.len / 100 < 8 ? data.len / 100 + 1 : 8;
    struct rc rc = abi_decode_many(data, answers, count, &why);
    check_why(rc, &why);
    for (size_t i = 0; i < count && rc.err == E_OK; i++) {
        ASSERT(answers[i].data.len == 0 ||
               (answers[i].data.ptr >= data.ptr &&
                answers[i].data.ptr + answers[i].data.len <= data.ptr + data.len));
    }
}

/* Nothing is read outside the data, what is refused has a reason, and what is accepted is within
 * its bounds. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct span in = { data, size };
    char text[ABI_REVERT_TEXT_BYTES];
    check_instance(in);
    check_structs(in);
    check_single(in);
    check_many(in);
    ASSERT(abi_revert_text(in, abi_contract_errors, text)[0] != '\0');
    return 0;
}
