/* SPDX-License-Identifier: Apache-2.0 */
/* Who may take backups, and who may bring one back: by what was signed, and until when. */
#include "crypto/eth.h"
#include "formats/backup_claim.h"
#include "formats/permission.h"
#include "test.h"

#define NOW UINT64_C(1760000000)
#define DAY UINT64_C(86400)

enum who { OWNER, TAKER, STRANGER, WHO_COUNT };

static struct secret keys[WHO_COUNT];
static struct wallet wallets[WHO_COUNT];
static unsigned check_count;
static bool is_owner_unknown;

static RC check_owner(void *ctx, struct span text, struct span signature, struct status *why) {
    struct eth_signature copy;
    struct wallet signer;
    check_count++;
    if (is_owner_unknown) {
        return FAIL(why, UNAVAILABLE, "not known yet");
    }
    ENSURE(signature.len == sizeof(copy.bytes), DENIED);
    memcpy(copy.bytes, signature.ptr, sizeof(copy.bytes));
    ENSURE(eth_recover_message(text, &copy, &signer).err == E_OK && wallet_equal(&signer, ctx),
           DENIED);
    return OK;
}

static struct pass_judge judge(void) {
    return (struct pass_judge){ .chain_id = 7,
                                .kms_registry = { { 8 } },
                                .now_unix_s = NOW,
                                .check_owner = check_owner,
                                .ctx = &wallets[OWNER] };
}

/* One row: who calls, with whose permission for whom, and how long. */
static struct row {
    const char *name;
    enum who caller;
    uint64_t until;
    enum who permits; /* STRANGER with permitted_until 0: there is none. */
    enum who permitted;
    uint64_t permitted_until;
    uint64_t chain_id;
    const char *why; /* NULL: he may. */
} rows[] = {
    { "the owner", OWNER, NOW + DAY, STRANGER, TAKER, 0, 7, NULL },
    { "the owner with a stale permission", OWNER, NOW + DAY, OWNER, TAKER, NOW - 1, 7, NULL },
    { "permitted", TAKER, NOW + DAY, OWNER, TAKER, NOW + 90 * DAY, 7, NULL },
    { "to the last second", TAKER, NOW, OWNER, TAKER, NOW, 7, NULL },
    { "without a permission", TAKER, NOW + DAY, STRANGER, TAKER, 0, 7, "has no permission" },
    { "another's permission", STRANGER, NOW + DAY, OWNER, TAKER, NOW + DAY, 7,
      "has not signed it" },
    { "a self-signed permission", TAKER, NOW + DAY, TAKER, TAKER, NOW + DAY, 7,
      "has not signed it" },
    { "a permission that has ended", TAKER, NOW + DAY, OWNER, TAKER, NOW - 1, 7,
      "permission: has expired" },
    { "a permission for too long", TAKER, NOW + DAY, OWNER, TAKER, NOW + 90 * DAY + 1, 7,
      "permission: must expire within 90 days" },
    { "a signature that has ended", OWNER, NOW - 1, STRANGER, TAKER, 0, 7,
      "signature: has expired" },
    { "a signature for too long", OWNER, NOW + 2 * DAY + 1, STRANGER, TAKER, 0, 7,
      "signature: must expire within 2 days" },
    { "of another chain", OWNER, NOW + DAY, STRANGER, TAKER, 0, 9, "is not KMSRegistry's owner" },
};

static struct eth_signature sign(enum who who, const struct backup_claim *claim) {
    char text[BACKUP_CLAIM_BYTES];
    struct eth_signature out;
    assert_ok(eth_sign_message(&keys[who], span_str(backup_claim_text(claim, text)), &out));
    return out;
}

static RC check_claim(struct backup_claim claim, const struct pass *pass,
                      const struct pass_judge *now, struct status *why) {
    char text[BACKUP_CLAIM_BYTES];
    struct wallet delegate;
    claim.chain_id = now->chain_id;
    claim.kms_registry = now->kms_registry;
    claim.until_unix_s = pass->own.until_unix_s;
    return pass_check(pass, span_str(backup_claim_text(&claim, text)), now, &delegate, why);
}

static const struct backup_claim taking = { .right = BACKUP_TAKE };

static void test_taking(void **state) {
    const struct row *row = *state;
    const struct backup_claim claim = { .right = BACKUP_TAKE,
                                        .chain_id = row->chain_id,
                                        .kms_registry = { { 8 } },
                                        .until_unix_s = row->until };
    const struct eth_signature own = sign(row->caller, &claim);
    const struct permission permitted = { .chain_id = row->chain_id,
                                          .kms_registry = { { 8 } },
                                          .delegate = wallets[row->permitted],
                                          .until_unix_s = row->permitted_until };
    char text[PERMISSION_TEXT_BYTES];
    struct eth_signature permission;
    assert_ok(eth_sign_message(&keys[row->permits], span_str(permission_text(&permitted, text)),
                               &permission));
    struct pass pass = { .own = { row->until, { own.bytes, sizeof(own.bytes) } } };
    if (row->permitted_until != 0) {
        pass.permission = (struct pass_signed){ row->permitted_until,
                                                { permission.bytes, sizeof(permission.bytes) } };
    }
    const struct pass_judge now = judge();
    struct status why = { 0 };
    check_count = 0;
    struct rc rc = check_claim(taking, &pass, &now, &why);
    assert_true(row->why != NULL || check_count == 1);
    assert_int_equal(rc.err, row->why == NULL ? E_OK : E_DENIED);
    assert_true(row->why == NULL || strstr(why.text, row->why) != NULL);
}

static struct backup_claim restore_claim(const struct backup_wanted *wanted) {
    struct backup_claim claim = { .right = BACKUP_RESTORE,
                                  .chain_id = 7,
                                  .kms_registry = { { 8 } },
                                  .terms = { .taken_unix_s = NOW, .record_count = 5 },
                                  .until_unix_s = NOW + DAY };
    assert_ok(backup_terms_select(&claim.terms, wanted));
    return claim;
}

static enum err check_restore(const struct eth_signature *signature, struct backup_claim claim) {
    const struct pass_signed given = { NOW + DAY, { signature->bytes, ETH_SIGNATURE_BYTES } };
    const struct pass_judge now = judge();
    struct status why;
    return check_claim(claim, &(struct pass){ .own = given }, &now, &why).err;
}

static void test_restoring(void **state) {
    (void)state;
    const struct span names[] = { SPAN_LIT("a"), SPAN_LIT("b"), SPAN_LIT("ab") };
    const struct backup_wanted others[] = {
        { .app_id = 9, .keys = names, .key_count = 1 },
        { .app_id = 9, .keys = names + 1, .key_count = 2 },
        { .app_id = 9, .keys = names, .key_count = 2, .prefix = names[0] },
        { .app_id = 9 },
        { .app_id = 10, .keys = names, .key_count = 2 },
        { .is_all = true },
    };
    const struct backup_claim claim =
        restore_claim(&(struct backup_wanted){ .app_id = 9, .keys = names, .key_count = 2 });
    const struct eth_signature by_owner = sign(OWNER, &claim);
    const struct eth_signature by_taker = sign(TAKER, &claim);
    assert_int_equal(check_restore(&by_owner, claim), E_OK);
    assert_int_equal(check_restore(&by_taker, claim), E_DENIED);
    for (size_t i = 0; i < TEST_ROWS(others); i++) {
        assert_int_equal(check_restore(&by_owner, restore_claim(&others[i])), E_DENIED);
    }
    struct backup_claim changed[] = { claim, claim, claim, claim, claim, claim };
    changed[0].terms.file[31] = 1;
    changed[1].terms.taken_unix_s++;
    changed[2].terms.record_count++;
    changed[3].terms.is_salvage = true;
    changed[4].terms.nonce = 1;
    changed[5].right = BACKUP_RESTORE_1;
    for (size_t i = 0; i < TEST_ROWS(changed); i++) {
        assert_int_equal(check_restore(&by_owner, changed[i]), E_DENIED);
    }
    struct backup_claim full = restore_claim(&(struct backup_wanted){ .is_all = true });
    const struct eth_signature for_hold = sign(OWNER, &full);
    assert_int_equal(check_restore(&for_hold, full), E_OK);
    is_owner_unknown = true; /* That is no refusal. */
    assert_int_equal(check_restore(&for_hold, full), E_UNAVAILABLE);
    is_owner_unknown = false;
    full.terms.hold[15] = 1;
    assert_int_equal(check_restore(&for_hold, full), E_DENIED);
    const struct pass pass = { .own = { NOW + DAY, { by_owner.bytes, ETH_SIGNATURE_BYTES } } };
    const struct pass_judge now = judge();
    struct status why;
    assert_err(check_claim(taking, &pass, &now, &why), DENIED); /* Each text has one purpose. */
    assert_err(check_claim(taking, &(struct pass){ .own.until_unix_s = NOW }, &now, &why), DENIED);
}

/* docs/reference/permissions.md has them, for other programs. */
static void test_texts(void **state) {
    (void)state;
    char text[BACKUP_CLAIM_BYTES];
    struct backup_claim claim = { .right = BACKUP_TAKE,
                                  .chain_id = UINT64_MAX,
                                  .kms_registry = { { 0xab } },
                                  .terms = { .id = { 0xef },
                                             .file = { 0x12 },
                                             .taken_unix_s = NOW,
                                             .app_count = UINT64_MAX,
                                             .record_count = UINT64_MAX,
                                             .app_id = UINT64_MAX,
                                             .hold = { 0x34 },
                                             .nonce = UINT64_MAX },
                                  .until_unix_s = UINT64_MAX };
#define REGISTRY "18446744073709551615:0xab00000000000000000000000000000000000000:"
    assert_string_equal(backup_claim_text(&claim, text),
                        "NovaKMS:Backup:v1:" REGISTRY "18446744073709551615");
    const struct permission permission = { .chain_id = UINT64_MAX,
                                           .kms_registry = { { 0xab } },
                                           .delegate = { { 0xcd } },
                                           .until_unix_s = UINT64_MAX };
    assert_string_equal(permission_text(&permission, text),
                        "NovaKMS:BackupPermission:v1:" REGISTRY
                        "0xcd00000000000000000000000000000000000000:18446744073709551615");
    claim.right = BACKUP_RESTORE_1;
    assert_string_equal(
        backup_claim_text(&claim, text),
        "NovaKMS:Restore:v1:" REGISTRY
        "ef00000000000000000000000000000000000000000000000000000000000000:18446744073709551615:"
        "18446744073709551615");
#define MAX "18446744073709551615"
#define BEFORE "NovaKMS:Restore:v2:" REGISTRY "taken=2025-10-09T08:53:20Z:apps=" MAX ":records=" MAX
#define AFTER                                                                                      \
    ":salvage=no:file=1200000000000000000000000000000000000000000000000000000000000000:nonce=" MAX \
    ":" MAX
    claim.right = BACKUP_RESTORE;
    assert_string_equal(backup_claim_text(&claim, text), BEFORE ":app=" MAX ":keys=all" AFTER);
    const struct backup_wanted wanted = {
        .app_id = UINT64_MAX, .keys = &SPAN_LIT("k"), .key_count = 1, .prefix = SPAN_LIT("p")
    };
    assert_ok(backup_terms_select(&claim.terms, &wanted));
    assert_string_equal(backup_claim_text(&claim, text), BEFORE
                        ":app=" MAX ":keys=1:prefixes=1:selection="
                        "5637a0d59a0190680db055f8bf56a8967dbe9a1e88903c5c82ae5d5439033600" AFTER);
    claim.terms.app_id = 0;
    assert_string_equal(backup_claim_text(&claim, text),
                        BEFORE ":app=all:hold=34000000000000000000000000000000" AFTER);
    claim.terms.has_more = true;
    assert_string_equal(backup_claim_text(&claim, text),
                        BEFORE ":app=all:hold=34000000000000000000000000000000:more=yes" AFTER);
}

static void test_series(void **state) {
    (void)state;
    struct backup_series series = { 0 };
    struct backup_header header = { .version = BACKUP_VERSION_1, .history = { 1 } };
    struct status why = { 0 };
    assert_err(backup_series_add(&series, &header, 1000, 100, &why), DENIED);
    header.version = BACKUP_VERSION_2;
    assert_ok(backup_series_add(&series, &header, 1000, 100, &why));
    assert_ok(backup_series_add(&series, &header, 940, 100, &why));
    assert_err(backup_series_add(&series, &header, 899, 100, &why), DENIED);
    assert_err(backup_series_add(&series, &header, 1041, 100, &why), DENIED);
    assert_non_null(strstr(why.text, "TOMBSTONE_RETENTION_MS"));
    assert_ok(backup_series_add(&series, &header, 1040, 100, &why));
    header.history[0] = 0;
    assert_err(backup_series_add(&series, &header, 1000, 100, &why), DENIED);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + 3];
    size_t count = 0;
    for (enum who who = OWNER; who < WHO_COUNT; who++) {
        assert_ok(secret_init(&keys[who], ETH_KEY_BYTES));
        keys[who].ptr[0] = (uint8_t)(who + 1);
        assert_ok(eth_wallet_of_key(&keys[who], &wallets[who]));
    }
    TEST_ADD_ROWS(tests, count, test_taking, rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_restoring);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_texts);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_series);
    return cmocka_run_group_tests_name("backup_pass", tests, NULL, NULL);
}
