/* SPDX-License-Identifier: Apache-2.0 */
#include "fuzz.h"
#include "novakmsctl/commands/app/key_file.h"

/* Every key of the corpus has these 32 bytes. */
#define KEY SPAN_LIT("a private key only for the tests")
#define COST_MAX 64u

static unsigned found_types;
static bool has_unlocked;

static RC unlock_cb(const void *ctx, const struct ctl_keystore *store, uint8_t *key,
                    struct status *why) {
    (void)ctx;
    if ((uint64_t)store->n * store->r * store->p > COST_MAX) {
        return FAIL(why, TOO_BIG, "is too slow to fuzz");
    }
    TRY(ctl_keystore_open(store, SPAN_LIT("password"), key, why));
    has_unlocked = true;
    return OK;
}

/* No file yields another key than the expected one, and every refusal has a message. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct named_key keys[NAMED_KEY_P256 + 1];
    const struct span input = { data, size };
    struct ctl_key_search search = { .unlock_cb = unlock_cb };
    AUTO(ctl_private_key_close) struct ctl_private_key key = { 0 };
    struct status why = { 0 };
    for (enum named_key_type type = NAMED_KEY_SECP256K1; type <= NAMED_KEY_P256; type++) {
        if (keys[type].type != type) {
            ASSERT(named_key_from_bytes(type, KEY.ptr, &keys[type]).err == E_OK);
        }
        search.expected =
            (struct ctl_expected_key){ .type = type, .len = named_key_public_len(type) };
        memcpy(search.expected.bytes, keys[type].public_key, search.expected.len);
        why.text[0] = '\0';
        if (ctl_key_file_read(input, &search, &key, &why).err == E_OK) {
            ASSERT(key.named.type == type);
            ASSERT(secret_equal(key.bytes, KEY.ptr, KEY.len));
            found_types |= 1U << type;
        } else {
            ASSERT(why.text[0] != '\0');
        }
    }
    (void)ctl_is_private_key(input);
    if (ctl_expect_address(input, &search.expected, &why).err == E_OK ||
        ctl_expect_public_key(input, &search.expected, &why).err == E_OK) {
        const struct span hex =
            SPAN_LIT("612070726976617465206b6579206f6e6c7920666f7220746865207465737473");
        ASSERT(ctl_key_file_read(hex, &search, &key, &why).err != E_MALFORMED);
    }
    return 0;
}

bool fuzz_corpus_is_complete(void) {
    const bool is_complete = has_unlocked && __builtin_popcount(found_types) == 3;
    if (!is_complete) {
        (void)fputs("the corpus lacks a keystore, or a key of each type\n", stderr);
    }
    return is_complete;
}
