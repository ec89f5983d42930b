/* SPDX-License-Identifier: Apache-2.0 */
/* Which responses of two chain sources count as the same vote, and which lists of sources are valid. */
#include <stdio.h>

#include "ethereum/ballot.h"
#include "ethereum/sources.h"
#include "test.h"

#define ZEROS "00000000000000000000000000000000000000000000000000000000000000"
#define BLOCK(hash, more) "'result':{'number':'0x5','hash':'0x" ZEROS hash "'," more "}"
#define FAILURE(text) "'error':{'code':-32000,'message':'" text "'}"
/* keccak256 of the byte 0, which every call here has as its parameter. */
#define SENT "'result':'0xbc36789e7a1e281436464229828f817d6612f7b477d66591ff96a9e064bcc98a'"

enum outcome { SAME, DIFFERENT, ABSTAINS };

static struct row {
    const char *name;
    const char *method;
    const char *first;
    const char *second;
    enum outcome want;
} rows[] = {
    { "hex_case", "eth_call", "'result':'0xAB'", "'result':'0xab'", SAME },
    { "other_data", "eth_call", "'result':'0xab'", "'result':'0xab00'", DIFFERENT },
    { "odd_digits", "eth_call", "'result':'0xab'", "'result':'0xa'", ABSTAINS },
    { "revert_texts", "eth_call", FAILURE("execution reverted"),
      "'error':{'code':3,'message':'no','data':'0x12345678'}", SAME },
    { "revert_in_data", "eth_call", FAILURE("execution reverted"),
      "'error':{'code':-32015,'message':'VM execution error.','data':'Reverted 0x'}", SAME },
    { "revert_or_empty", "eth_call", FAILURE("execution reverted"), "'result':'0x'", DIFFERENT },
    { "other_error", "eth_call", "'result':'0x'", FAILURE("header not found"), ABSTAINS },
    { "code_cannot_revert", "eth_getCode", "'result':'0x'", FAILURE("reverted"), ABSTAINS },
    { "extra_field", "eth_getBlockByNumber", BLOCK("aa", "'timestamp':'0x1'"),
      BLOCK("AA", "'timestamp':'0x1','size':'0x9'"), SAME },
    { "other_hash", "eth_getBlockByNumber", BLOCK("aa", "'timestamp':'0x1'"),
      BLOCK("ab", "'timestamp':'0x1'"), DIFFERENT },
    { "other_timestamp", "eth_getBlockByNumber", BLOCK("aa", "'timestamp':'0x1'"),
      BLOCK("aa", "'timestamp':'0x2'"), DIFFERENT },
    { "other_base_fee", "eth_getBlockByNumber", BLOCK("aa", "'timestamp':'0x1'"),
      BLOCK("aa", "'timestamp':'0x1','baseFeePerGas':'0x9'"), DIFFERENT },
    { "no_block", "eth_getBlockByNumber", BLOCK("aa", "'timestamp':'0x1'"), "'result':null",
      ABSTAINS },
    { "large_balance", "eth_getBalance", "'result':'0x10000000000000000'",
      "'result':'0x10000000000000000'", SAME },
    { "no_receipt", "eth_getTransactionReceipt", "'result':null", "'result':null", SAME },
    { "partial_receipt", "eth_getTransactionReceipt", "'result':null", "'result':{'status':'0x1'}",
      ABSTAINS },
    { "known_transaction", "eth_sendRawTransaction", SENT, FAILURE("already known"), SAME },
    { "refused_transaction", "eth_sendRawTransaction", SENT, FAILURE("nonce too low"), DIFFERENT },
    { "other_transaction", "eth_sendRawTransaction", SENT, "'result':'0x" ZEROS "00'", ABSTAINS },
};

static struct vote vote_of(const char *method, const char *response, json_t **item) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    char text[512];
    struct status why = { 0 };
    struct vote vote;
    (void)snprintf(text, sizeof(text), "{'jsonrpc':'2.0','id':0,%s}", response);
    for (char *at = strchr(text, '\''); at != NULL; at = strchr(at, '\'')) {
        *at = '"';
    }
    assert_ok(jsonrpc_batch_add(&batch, method, json_pack("[s]", "0x00")));
    assert_ok(jsonrpc_batch_answer(&batch, span_str(text), sizeof(text), &why));
    const struct rc rc = ballot_read(&batch, 0, &vote, item, &why);
    assert_int_equal(rc.err == E_OK, vote.is_cast);
    assert_true(vote.is_cast || why.text[0] != '\0');
    return vote;
}

static void test_two_responses(void **state) {
    const struct row *row = *state;
    AUTO(json_decrefp) json_t *first_item = NULL;
    AUTO(json_decrefp) json_t *second_item = NULL;
    const struct vote first = vote_of(row->method, row->first, &first_item);
    const struct vote second = vote_of(row->method, row->second, &second_item);
    assert_true(first.is_cast);
    assert_int_equal(second.is_cast, row->want != ABSTAINS);
    assert_int_equal(vote_equal(&first, &second), row->want == SAME);
    if (row->want == SAME && json_object_get(first_item, "result") != NULL) {
        assert_true(
            json_equal(first_item, second_item)); /* A reader sees only what was compared. */
    }
}

#define TWO "https://a.example/KEY,https://b.example:8443/?k=KEY"

static struct list_row {
    const char *name;
    const char *text;
    const char *want; /* In the message; NULL if the list is valid. */
} lists[] = {
    { "three", TWO ", https://c.example,", NULL },
    { "five", TWO ",https://c https://d\nhttps://e", NULL },
    { "two", TWO, "but has 2" },
    { "six", TWO ",https://c,https://d,https://e,https://f", "source 6 is one too many" },
    { "plain_http", TWO ",http://c/KEY", "source 3 must be one https://" },
    { "same_host", TWO ",https://A.example.:444/KEY", "same host as source 1" },
    { "user", TWO ",https://KEY@c", "may contain only" },
    { "joined", TWO ",https://c/https://d/KEY", "must be one https://" },
};

static void test_list(void **state) {
    const struct list_row *row = *state;
    struct sources_list list;
    struct status why = { 0 };
    assert_err_equal(sources_list_parse(row->text, &list, &why),
                     row->want == NULL ? E_OK : E_BAD_CONFIG);
    assert_string_equal(list.at[1].host, row->want == NULL ? "b.example" : "");
    assert_true(row->want == NULL || strstr(why.text, row->want) != NULL);
    assert_null(strstr(why.text, "KEY"));
}

static void test_no_certificate_hides_before_the_pem_text(void **state) {
    (void)state;
    const struct sources_list list = { .count = 3 };
    const struct sources_cfg cfg = { .list = &list,
                                     .ca_pem = SPAN_LIT("0\202\0\n-----BEGIN CERTIFICATE-----\n") };
    struct sources *sources = NULL;
    struct status why;
    assert_err(sources_init(&sources, &cfg, &why), BAD_CONFIG);
    assert_non_null(strstr(why.text, "without binary data"));
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + TEST_ROWS(lists) + 1] = { cmocka_unit_test(
        test_no_certificate_hides_before_the_pem_text) };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_two_responses, rows);
    TEST_ADD_ROWS(tests, count, test_list, lists);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
