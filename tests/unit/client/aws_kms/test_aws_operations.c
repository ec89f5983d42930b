/* SPDX-License-Identifier: Apache-2.0 */
/* The AWS port's response to a request, given the node's result. In the rows, ' stands for ". */
#include <stdio.h>

#include "aws_kms/response.h"
#include "test.h"

#define ARN "arn:aws:kms:us-east-1:000000001001:"
#define TAG "BQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4fICEiIyQ="
#define MAC_OF "'KeyId':'a','Message':'eA==','MacAlgorithm':"
#define BLOB "'CiphertextBlob':'TgFhAQAA'"           /* Of the key a. */
#define USERS_BLOB "'CiphertextBlob':'TgNhI2IBAAA='" /* Of the key a#b. */
#define CIPHER NAMED_KEY_XAES_256_GCM
#define HMAC NAMED_KEY_HMAC_SHA256

static struct row {
    const char *name;
    const char *operation;
    enum named_key_type type;
    const char *fields;
    const char *want; /* A part of the response. */
} rows[] = {
    { "a_mac_is_bare", "GenerateMac", HMAC, MAC_OF "'HMAC_SHA_256'", "'Mac':'" TAG "'" },
    { "a_longer_hash", "GenerateMac", HMAC, MAC_OF "'HMAC_SHA_512'", "InvalidKeyUsage" },
    { "an_unknown_hash", "GenerateMac", HMAC, MAC_OF "'INVALID'", "Validation" },
    { "a_mac_of_a_cipher", "GenerateMac", CIPHER, MAC_OF "'HMAC_SHA_256'", "InvalidKeyUsage" },
    { "a_valid_mac", "VerifyMac", HMAC, MAC_OF "'HMAC_SHA_256','Mac':'" TAG "'",
      "'MacValid':true" },
    { "a_verdict_of_another_version", "VerifyMac", HMAC,
      "'KeyId':'a:2','Message':'eA==','MacAlgorithm':'HMAC_SHA_256','Mac':'" TAG "'",
      "KMSInternal" },
    { "a_short_mac", "VerifyMac", HMAC, MAC_OF "'HMAC_SHA_256','Mac':'eA=='", "KMSInvalidMac" },
    { "no_public_key", "GetPublicKey", HMAC, "'KeyId':'a'", "InvalidKeyUsage" },
    { "a_mac_key", "DescribeKey", HMAC, "'KeyId':'a:1'",
      "'KeyUsage':'GENERATE_VERIFY_MAC','MacAlgorithms':['HMAC_SHA_256']" },
    { "a_later_version", "DescribeKey", HMAC, "'KeyId':'a:2'", "NotFound" },
    { "re_encrypt", "ReEncrypt", CIPHER, BLOB ",'DestinationKeyId':'b~c'",
      "{'KeyId':'" ARN "key/b~c','SourceKeyId':'" ARN "key/a'" },
    { "another_source", "ReEncrypt", CIPHER, BLOB ",'DestinationKeyId':'a','SourceKeyId':'b'",
      "IncorrectKey" },
    { "to_another_user", "ReEncrypt", CIPHER, USERS_BLOB ",'DestinationKeyId':'a~c'",
      "SourceKeyId is required" },
    { "to_the_same_user", "ReEncrypt", CIPHER, USERS_BLOB ",'DestinationKeyId':'a~b'",
      "'CiphertextBlob'" },
    { "from_a_named_user", "ReEncrypt", CIPHER,
      USERS_BLOB ",'DestinationKeyId':'a~c','SourceKeyId':'a~b'", "'CiphertextBlob'" },
    { "no_destination", "ReEncrypt", CIPHER, BLOB, "DestinationKeyId must be" },
    { "a_wrong_context", "ReEncrypt", CIPHER,
      BLOB ",'DestinationKeyId':'a','SourceEncryptionContext':1", "SourceEncryptionContext must" },
    { "a_wrong_cipher", "ReEncrypt", CIPHER,
      BLOB ",'DestinationKeyId':'a','DestinationEncryptionAlgorithm':'SM2PKE'", "InvalidKeyUsage" },
    { "a_dry_run", "ReEncrypt", CIPHER, BLOB ",'DestinationKeyId':'a','DryRun':true",
      "Unsupported" },
    { "random", "GenerateRandom", CIPHER, "'NumberOfBytes':3", "{'Plaintext':'AAEC'}" },
    { "no_length", "GenerateRandom", CIPHER, "", "Validation" },
    { "too_long", "GenerateRandom", CIPHER, "'NumberOfBytes':1025", "Validation" },
    { "a_recipient", "GenerateRandom", CIPHER, "'NumberOfBytes':1,'Recipient':{}", "Unsupported" },
    { "aliases", "ListAliases", CIPHER, "'Limit':1,'KeyId':'a'",
      "{'Aliases':[{'AliasName':'alias/a','AliasArn':'" ARN
      "alias/a','TargetKeyId':'a'}],'Truncated':true,'NextMarker':'1'}" },
    { "the_last_alias", "ListAliases", CIPHER, "'Marker':'1'", "'b'}],'Truncated':false}" },
    { "a_wrong_marker", "ListAliases", CIPHER, "'Marker':'x'", "InvalidMarker" },
    { "defaults", "CreateKey", CIPHER,
      "'Description':'','Tags':[],'Origin':'AWS_KMS','MultiRegion':false,'"
      "BypassPolicyLockoutSafetyCheck':false",
      "{'KeyMetadata':{" },
    { "the_old_field", "CreateKey", HMAC,
      "'CustomerMasterKeySpec':'HMAC_256','KeyUsage':'GENERATE_VERIFY_MAC'", "{'KeyMetadata':{" },
    { "both_fields", "CreateKey", HMAC, "'CustomerMasterKeySpec':'HMAC_256','KeySpec':'HMAC_256'",
      "either" },
    { "no_usage", "CreateKey", HMAC, "'KeySpec':'HMAC_256'", "must be GENERATE_VERIFY_MAC" },
    { "key_agreement", "CreateKey", CIPHER, "'KeySpec':'ECC_NIST_P256','KeyUsage':'KEY_AGREEMENT'",
      "Validation" },
    { "rsa", "CreateKey", CIPHER, "'KeySpec':'RSA_2048'", "only the key specs" },
    { "a_description", "CreateKey", CIPHER, "'Description':'alice'", "{'KeyMetadata':{" },
    { "a_description_is_text", "CreateKey", CIPHER, "'Description':7", "must be a string" },
    { "a_tag", "CreateKey", CIPHER, "'Tags':[{}]", "Unsupported" },
    { "a_policy", "CreateKey", CIPHER, "'Policy':'{}'", "Unsupported" },
    { "an_import", "CreateKey", CIPHER, "'Origin':'EXTERNAL'", "Unsupported" },
    { "many_regions", "CreateKey", CIPHER, "'MultiRegion':true", "Unsupported" },
    { "a_key_store", "CreateKey", CIPHER, "'CustomKeyStoreId':'a'", "Unsupported" },
};

static void replace(char *text, char from, char to) {
    for (char *at = strchr(text, from); at != NULL; at = strchr(at, from)) {
        *at = to;
    }
}

static RC serve(const struct row *row, struct arena *arena, struct span *out,
                struct aws_error *error) {
    char target[64];
    char body[256];
    uint8_t bytes[NAMED_KEY_MAC_BYTES];
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)i;
    }
    (void)snprintf(target, sizeof(target), "TrentService.%s", row->operation);
    (void)snprintf(body, sizeof(body), "{%s}", row->fields);
    replace(body, '\'', '"');
    struct aws_request request = { .arena = arena,
                                   .id = { .account = 1001, .region = SPAN_LIT("us-east-1") } };
    TRY(aws_request_read(&request, span_str(target), span_str(body), error));
    if (request.operation == AWS_LIST_ALIASES) {
        return aws_response_list(&request, (struct span[]){ SPAN_LIT("a"), SPAN_LIT("b") }, 2, out);
    }
    TRY(aws_request_fit(&request, row->type, error));
    const struct aws_result result = { .type = row->type,
                                       .plaintext = { bytes, request.random_len },
                                       .signature = { bytes, sizeof(bytes) },
                                       .mac_version = 1,
                                       .newest_version = 1 };
    return aws_response_write(&request, &result, out, error);
}

static void test_row(void **state) {
    const struct row *row = *state;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, (size_t)1 << 20);
    uint8_t buffer[AWS_ERROR_BYTES];
    char text[AWS_ERROR_BYTES] = "";
    struct aws_error error = { 0 };
    struct span response = SPAN_EMPTY;
    if (serve(row, &arena, &response, &error).err != E_OK) {
        response = aws_response_error(&error, buffer);
    }
    assert_in_range(response.len, 1, sizeof(text) - 1);
    memcpy(text, response.ptr, response.len);
    replace(text, '"', '\'');
    if (strstr(text, row->want) == NULL) {
        fail_msg("%s", text);
    }
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows)];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_row, rows);
    return cmocka_run_group_tests_name("aws_operations", tests, NULL, NULL);
}
