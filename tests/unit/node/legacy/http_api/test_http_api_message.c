/* SPDX-License-Identifier: Apache-2.0 */
/* Proofs, envelopes, fields and errors of the HTTP API, against vectors made with other libraries. */
#include "http_api/envelope.h"
#include "http_api/proof.h"
#include "http_api/result.h"
#include "vectors.h"

#define FILE_NAME "nova-http-api.json"
#define NODE "0xeeda17e8cdc0c9299f97f512074458bdab3ada37"
#define APP "0x7c40436665a633dd9f93bff2760b926097aa084f"

static json_t *vectors;

static const json_t *at(const char *first, const char *second) {
    const json_t *value = json_object_get(vectors, first);
    return second == NULL ? value : json_object_get(value, second);
}

static int load(void **state) {
    (void)state;
    vectors = vectors_load_file(FILE_NAME, JSON_DECODE_INT_AS_REAL); /* One is over 2^63. */
    return 0;
}

static int unload(void **state) {
    (void)state;
    vectors_close(vectors);
    return 0;
}

/* ---- Proofs ---- */

/* The vector's nonce is not ours, so its signature is checked without that; a whole proof is made
 * with the vector's key. */
static void test_vector_signatures(void **state) {
    (void)state;
    static const char *const names[] = { "app_pop", "response_signature" };
    static const char *const wallets[] = { APP, NODE };
    for (size_t i = 0; i < 2; i++) {
        static const char *const spellings[] = { "signature", "signature_v27" };
        for (size_t k = 0; k < 2; k++) {
            struct bytes bytes = vectors_hex(at(names[i], NULL), spellings[k]);
            struct eth_signature signature;
            struct wallet wallet = { 0 };
            char text[WALLET_TEXT_BYTES];
            assert_int_equal(bytes.len, ETH_SIGNATURE_BYTES);
            memcpy(signature.bytes, bytes.ptr, bytes.len);
            assert_ok(eth_recover_message(vectors_text(at(names[i], NULL), "message"), &signature,
                                          &wallet));
            assert_string_equal(wallet_format(&wallet, text), wallets[i]);
            char out[HTTP_API_PROOF_SIGNATURE_BYTES];
            assert_true(span_equal(span_str(http_api_proof_signature_text(&signature, out)),
                                   vectors_text(at(names[i], NULL), "signature")));
            free(bytes.ptr);
        }
    }
}

static void test_answer_text(void **state) {
    (void)state;
    struct wallet node = { 0 };
    char text[HTTP_API_PROOF_ANSWER_BYTES];
    assert_ok(wallet_parse(span_str(NODE), &node));
    struct span said =
        http_api_proof_answer_text(vectors_text(at("app_pop", NULL), "signature"), &node, text);
    assert_true(span_equal(said, vectors_text(at("response_signature", NULL), "message")));
}

/* A good proof, and what one change makes of it. */
struct world {
    struct secret nonce_key;
    struct secret app_key;
    struct wallet node;
    char nonce[HTTP_API_NONCE_TEXT_BYTES];
    char signature[HTTP_API_PROOF_SIGNATURE_BYTES];
    struct http_api_proof_cfg cfg;
    struct http_api_proof proof;
};

static void make_world(struct world *w) {
    static const uint8_t random[HTTP_API_NONCE_RANDOM_BYTES] = { 9 };
    char text[256];
    struct bytes key = vectors_hex(at("keys", "app"), "wallet_private_key");
    *w = (struct world){ 0 };
    assert_ok(secret_init(&w->nonce_key, HTTP_API_NONCE_KEY_BYTES));
    assert_ok(secret_init(&w->app_key, ETH_KEY_BYTES));
    memcpy(w->app_key.ptr, key.ptr, key.len);
    free(key.ptr);
    assert_ok(wallet_parse(span_str(NODE), &w->node));
    w->cfg = (struct http_api_proof_cfg){ { &w->nonce_key, 1000000 }, &w->node, 1773000000 };
    assert_ok(http_api_nonce_make(&w->cfg.nonce, random, w->nonce));
    (void)snprintf(text, sizeof(text), "NovaKMS:AppAuth:%s:" NODE ":1773000000", w->nonce);
    struct eth_signature signature = { 0 };
    assert_ok(eth_sign_message(&w->app_key, span_str(text), &signature));
    w->proof =
        (struct http_api_proof){ span_str(http_api_proof_signature_text(&signature, w->signature)),
                                 span_str(w->nonce), SPAN_LIT("1773000000"), SPAN_LIT(APP) };
}

static void close_world(struct world *w) {
    secret_close(&w->nonce_key);
    secret_close(&w->app_key);
}

static enum platform_fault check(const struct world *w) {
    struct wallet wallet = { 0 };
    uint64_t id = 0;
    char text[WALLET_TEXT_BYTES];
    enum platform_fault fault = http_api_proof_check(&w->cfg, &w->proof, &wallet, &id);
    if (fault == PLATFORM_FINE) {
        assert_string_equal(wallet_format(&wallet, text), APP);
        assert_int_equal(id & 0xff, 9);
    }
    return fault;
}

static void test_proof(void **state) {
    (void)state;
    struct world w;
    make_world(&w);
    assert_int_equal(check(&w), PLATFORM_FINE);
    w.cfg.now_unix_s += HTTP_API_PROOF_SKEW_S;
    assert_int_equal(check(&w), PLATFORM_FINE);
    w.cfg.now_unix_s += 1;
    assert_int_equal(check(&w), PLATFORM_FAULT_STALE);
    w.cfg.now_unix_s -= 2 * HTTP_API_PROOF_SKEW_S + 1;
    assert_int_equal(check(&w), PLATFORM_FINE);
    w.cfg.now_unix_s -= 1;
    assert_int_equal(check(&w), PLATFORM_FAULT_STALE);
    close_world(&w);
}

#define FIELD(name) offsetof(struct http_api_proof, name)

struct proof_row {
    const char *name;
    size_t field;
    const char *value; /* NULL: missing. */
    enum platform_fault want;
};

static struct proof_row proof_rows[] = {
    { "no_signature", FIELD(signature), NULL, PLATFORM_FAULT_NO_PROOF },
    { "no_nonce", FIELD(nonce), NULL, PLATFORM_FAULT_NO_PROOF },
    { "no_timestamp", FIELD(timestamp), NULL, PLATFORM_FAULT_NO_PROOF },
    { "no_wallet", FIELD(wallet), NULL, PLATFORM_FINE },
    { "timestamp_of_words", FIELD(timestamp), "now", PLATFORM_FAULT_TIMESTAMP },
    { "timestamp_empty", FIELD(timestamp), "", PLATFORM_FAULT_TIMESTAMP },
    { "timestamp_in_ms", FIELD(timestamp), "1773000000000", PLATFORM_FAULT_STALE },
    { "timestamp_of_another_signature", FIELD(timestamp), "1773000001", PLATFORM_FAULT_WALLET },
    { "nonce_not_base64", FIELD(nonce), "?", PLATFORM_FAULT_NONCE_ENCODING },
    { "nonce_of_another_node", FIELD(nonce), "ctR2u58fxp39cU52vCOHTw==", PLATFORM_FAULT_BAD_NONCE },
    { "signature_not_hex", FIELD(signature), "0xzz", PLATFORM_FAULT_SIGNATURE_FORMAT },
    { "signature_short", FIELD(signature), "0x00", PLATFORM_FAULT_SIGNATURE_FORMAT },
    { "wallet_not_hex", FIELD(wallet), "me", PLATFORM_FAULT_WALLET_FORMAT },
    { "wallet_of_another", FIELD(wallet), NODE, PLATFORM_FAULT_WALLET },
    { "wallet_in_capitals", FIELD(wallet), "0x7C40436665A633DD9F93BFF2760B926097AA084F",
      PLATFORM_FINE },
};

static void test_proof_row(void **state) {
    const struct proof_row *row = *state;
    struct world w;
    make_world(&w);
    struct span *field = (struct span *)(void *)((uint8_t *)&w.proof + row->field);
    *field = row->value == NULL ? SPAN_EMPTY : span_str(row->value);
    assert_int_equal(check(&w), row->want);
    close_world(&w);
}

/* The spellings of v; and the other s that the curve allows, which is refused. */
static void test_proof_spellings(void **state) {
    (void)state;
    struct world w;
    make_world(&w);
    unsigned parity = (unsigned)w.signature[HTTP_API_PROOF_SIGNATURE_BYTES - 2] - '0';
    static const unsigned bases[] = { 0, 27, 35, 37, 253 };
    for (size_t i = 0; i < sizeof(bases) / sizeof(bases[0]); i++) {
        uint8_t byte = (uint8_t)(bases[i] + parity);
        char v[HEX_TEXT_BYTES(1)];
        hex_encode((struct span){ &byte, 1 }, v);
        memcpy(w.signature + HTTP_API_PROOF_SIGNATURE_BYTES - 3, v, 2);
        assert_int_equal(check(&w), PLATFORM_FINE);
    }
    struct span with_prefix = w.proof.signature;
    w.proof.signature = (struct span){ with_prefix.ptr + 2, with_prefix.len - 2 };
    assert_int_equal(check(&w), PLATFORM_FINE);
    w.proof.signature = with_prefix;
    memcpy(w.signature + HTTP_API_PROOF_SIGNATURE_BYTES - 3, "02", 2);
    assert_int_equal(check(&w), PLATFORM_FAULT_SIGNATURE);
    memcpy(w.signature + HTTP_API_PROOF_SIGNATURE_BYTES - 3, "01", 2);
    memset(w.signature + 2 + 64, 'f', 4); /* A high s. */
    assert_int_equal(check(&w), PLATFORM_FAULT_SIGNATURE);
    close_world(&w);
}

/* ---- Envelopes ---- */

/* Opens the vectors' envelope with the node's key. */
static void test_envelope_vectors(void **state) {
    (void)state;
    static const char *const names[] = { "derive_request", "derive_answer" };
    static const char *const openers[] = { "node", "app" };
    static const char *const senders[] = { "app", "node" };
    for (size_t i = 0; i < 2; i++) {
        char *text = json_dumps(at(names[i], "envelope"), JSON_COMPACT);
        const json_t *sender_keys = json_object_get(at("keys", senders[i]), "tee");
        struct bytes der = vectors_hex(sender_keys, "public_der");
        struct bytes scalar =
            vectors_hex(json_object_get(at("keys", openers[i]), "tee"), "private_scalar");
        struct http_api_body body = { 0 };
        struct odyn_ciphertext sealed = { 0 };
        size_t stopped = 0;
        assert_ok(http_api_body_read(span_str(text), &body, &stopped));
        assert_int_equal(http_api_envelope_open(&body, (struct span){ der.ptr, der.len }, &sealed),
                         PLATFORM_FINE);
        struct envelope_key key = { 0 };
        struct envelope_public sender = { 0 };
        assert_ok(envelope_key_from_scalar(&key, scalar.ptr));
        assert_ok(envelope_public_parse((struct span){ der.ptr, der.len }, &sender));
        uint8_t in[256];
        uint8_t out[256];
        const struct envelope envelope = { &key, &sender, sealed.nonce };
        assert_ok(hex_decode(sealed.hex, in, sealed.hex.len / 2));
        assert_ok(envelope_open(&envelope, (struct span){ in, sealed.hex.len / 2 }, out));
        struct span want = vectors_text(at(names[i], NULL), "plaintext");
        assert_true(span_equal((struct span){ out, want.len }, want));
        struct arena arena;
        struct span again = SPAN_EMPTY;
        arena_init(&arena, 4096);
        assert_ok(http_api_envelope_write(&sealed, &sender, &arena, &again));
        assert_true(span_equal(again, span_str(text)));
        arena_close(&arena);
        envelope_key_close(&key);
        free(scalar.ptr);
        free(der.ptr);
        free(text);
    }
}

struct body_row {
    const char *name;
    const char *text;
    enum platform_fault want;
};

#define KEY_HEX "\"sender_tee_pubkey\":\"ABcd\""
#define NONCE_HEX "\"nonce\":\"c8f7bedf71ad683d44a9a74d\""

static struct body_row body_rows[] = {
    { "body_good", "{" KEY_HEX "," NONCE_HEX ",\"encrypted_data\":\"00\"}", PLATFORM_FINE },
    { "body_other_members", "{" KEY_HEX "," NONCE_HEX ",\"encrypted_data\":\"00\",\"x\":[{}]} x",
      PLATFORM_FINE },
    { "body_prefixed", "{\"sender_tee_pubkey\":\"0xabCD\"," NONCE_HEX ",\"encrypted_data\":\"\"}",
      PLATFORM_FINE },
    { "body_plaintext", "{\"path\":\"a\"}", PLATFORM_FAULT_PLAINTEXT },
    { "body_array", "[]", PLATFORM_FAULT_PLAINTEXT },
    { "body_without_data", "{" KEY_HEX "," NONCE_HEX "}", PLATFORM_FAULT_PLAINTEXT },
    { "body_sender_number", "{\"sender_tee_pubkey\":1," NONCE_HEX ",\"encrypted_data\":\"00\"}",
      PLATFORM_FAULT_NO_SENDER },
    { "body_nonce_null", "{" KEY_HEX ",\"nonce\":null,\"encrypted_data\":\"00\"}",
      PLATFORM_FAULT_NO_NONCE },
    { "body_data_object", "{" KEY_HEX "," NONCE_HEX ",\"encrypted_data\":{}}",
      PLATFORM_FAULT_NO_DATA },
    { "body_other_sender",
      "{\"sender_tee_pubkey\":\"abce\"," NONCE_HEX ",\"encrypted_data\":\"00\"}",
      PLATFORM_FAULT_SENDER },
    { "body_longer_sender",
      "{\"sender_tee_pubkey\":\"abcd00\"," NONCE_HEX ",\"encrypted_data\":\"00\"}",
      PLATFORM_FAULT_SENDER },
    { "body_short_nonce", "{" KEY_HEX ",\"nonce\":\"c8\",\"encrypted_data\":\"00\"}",
      PLATFORM_FAULT_DECRYPT },
};

static void test_body(void **state) {
    const struct body_row *row = *state;
    static const uint8_t der[] = { 0xab, 0xcd };
    struct http_api_body body = { 0 };
    struct odyn_ciphertext sealed = { 0 };
    size_t stopped = 0;
    assert_ok(http_api_body_read(span_str(row->text), &body, &stopped));
    assert_int_equal(http_api_envelope_open(&body, (struct span){ der, sizeof(der) }, &sealed),
                     row->want);
    /* An instance without a key in the registry has no envelope that fits. */
    if (row->want == PLATFORM_FINE) {
        assert_int_equal(http_api_envelope_open(&body, SPAN_EMPTY, &sealed), PLATFORM_FAULT_SENDER);
    }
}

/* ---- Fields ---- */

struct fields_row {
    const char *name;
    enum platform_call_kind kind;
    const char *text;
    enum platform_fault want;
    const char *first;  /* path or key */
    const char *second; /* context or value */
    uint64_t number;    /* length or ttl_ms */
};

#define MAX64 "18446744073709551615"

#define REFUSED(name, kind, text, want) \
    { name, kind, text, want, NULL, NULL, 0 }

static struct fields_row fields_rows[] = {
    { "derive", PLATFORM_DERIVE, "{\"context\":\"c\",\"length\":16,\"path\":\"p\"}", PLATFORM_FINE,
      "p", "c", 16 },
    { "derive_defaults", PLATFORM_DERIVE, "{\"path\":\"p\"}", PLATFORM_FINE, "p", "", 32 },
    { "derive_length_text", PLATFORM_DERIVE, "{\"path\":\"p\",\"length\":\"1024\"}", PLATFORM_FINE,
      "p", "", 1024 },
    REFUSED("derive_length_0", PLATFORM_DERIVE, "{\"path\":\"p\",\"length\":0}",
            PLATFORM_FAULT_LENGTH_RANGE),
    REFUSED("derive_length_1025", PLATFORM_DERIVE, "{\"path\":\"p\",\"length\":1025}",
            PLATFORM_FAULT_LENGTH_RANGE),
    REFUSED("derive_length_negative", PLATFORM_DERIVE, "{\"path\":\"p\",\"length\":-1}",
            PLATFORM_FAULT_LENGTH_RANGE),
    REFUSED("derive_length_real", PLATFORM_DERIVE, "{\"path\":\"p\",\"length\":32.0}",
            PLATFORM_FAULT_LENGTH),
    REFUSED("derive_length_words", PLATFORM_DERIVE, "{\"path\":\"p\",\"length\":\"x\"}",
            PLATFORM_FAULT_LENGTH),
    REFUSED("derive_length_empty", PLATFORM_DERIVE, "{\"path\":\"p\",\"length\":\"\"}",
            PLATFORM_FAULT_LENGTH),
    REFUSED("derive_length_null", PLATFORM_DERIVE, "{\"path\":\"p\",\"length\":null}",
            PLATFORM_FAULT_LENGTH),
    REFUSED("derive_no_path", PLATFORM_DERIVE, "{\"context\":\"\"}", PLATFORM_FAULT_NO_PATH),
    REFUSED("derive_path_number", PLATFORM_DERIVE, "{\"path\":1}", PLATFORM_FAULT_NO_PATH),
    REFUSED("derive_path_blank", PLATFORM_DERIVE, "{\"path\":\" \\u2003\\n\"}",
            PLATFORM_FAULT_PATH_EMPTY),
    REFUSED("derive_context_null", PLATFORM_DERIVE, "{\"path\":\"p\",\"context\":null}",
            PLATFORM_FAULT_CONTEXT),
    REFUSED("derive_of_a_put", PLATFORM_DERIVE, "{\"key\":\"k\",\"value\":\"\",\"path\":\"p\"}",
            PLATFORM_FAULT_FIELDS),
    REFUSED("derive_twice", PLATFORM_DERIVE, "{\"path\":\"p\",\"path\":\"p\"}",
            PLATFORM_FAULT_CONTENT),
    REFUSED("derive_more_behind", PLATFORM_DERIVE, "{\"path\":\"p\"}x", PLATFORM_FAULT_CONTENT),
    REFUSED("derive_not_utf8", PLATFORM_DERIVE, "{\"path\":\"\xff\"}", PLATFORM_FAULT_CONTENT),
    REFUSED("derive_array", PLATFORM_DERIVE, "[]", PLATFORM_FAULT_CONTENT),
    REFUSED("derive_nothing", PLATFORM_DERIVE, "", PLATFORM_FAULT_CONTENT),
    { "put", PLATFORM_PUT, "{\"key\":\"k\",\"value\":\"aGk=\",\"ttl_ms\":5}", PLATFORM_FINE, "k",
      "hi", 5 },
    { "put_escaped", PLATFORM_PUT, "{\"key\":\"\\u006b\",\"value\":\"09+\\/\"}", PLATFORM_FINE, "k",
      "\xd3\xdf\xbf", 0 },
    { "put_empty_value", PLATFORM_PUT, "{\"key\":\"k\",\"value\":\"\"}", PLATFORM_FINE, "k", "",
      0 },
    { "put_ttl_for_ever", PLATFORM_PUT, "{\"key\":\"k\",\"value\":\"\",\"ttl_ms\":" MAX64 "}",
      PLATFORM_FINE, "k", "", 0 },
    REFUSED("put_ttl_too_long", PLATFORM_PUT,
            "{\"key\":\"k\",\"value\":\"\",\"ttl_ms\":" MAX64 "0}", PLATFORM_FAULT_TTL),
    REFUSED("put_ttl_negative", PLATFORM_PUT, "{\"key\":\"k\",\"value\":\"\",\"ttl_ms\":-1}",
            PLATFORM_FAULT_TTL),
    REFUSED("put_ttl_text", PLATFORM_PUT, "{\"key\":\"k\",\"value\":\"\",\"ttl_ms\":\"1\"}",
            PLATFORM_FAULT_TTL),
    REFUSED("put_ttl_null", PLATFORM_PUT, "{\"key\":\"k\",\"value\":\"\",\"ttl_ms\":null}",
            PLATFORM_FAULT_TTL),
    REFUSED("put_no_key", PLATFORM_PUT, "{\"value\":\"\"}", PLATFORM_FAULT_NO_KEY),
    REFUSED("put_no_value", PLATFORM_PUT, "{\"key\":\"k\"}", PLATFORM_FAULT_NO_VALUE),
    REFUSED("put_value_number", PLATFORM_PUT, "{\"key\":\"k\",\"value\":1}",
            PLATFORM_FAULT_NO_VALUE),
    REFUSED("put_not_base64", PLATFORM_PUT, "{\"key\":\"k\",\"value\":\"aGk\"}",
            PLATFORM_FAULT_BASE64),
    { "delete", PLATFORM_DELETE, "{\"key\":\"k\"}", PLATFORM_FINE, "k", "", 0 },
    REFUSED("delete_of_a_put", PLATFORM_DELETE, "{\"key\":\"k\",\"value\":\"\"}",
            PLATFORM_FAULT_FIELDS),
    REFUSED("delete_no_key", PLATFORM_DELETE, "{}", PLATFORM_FAULT_NO_KEY),
};

static void test_fields(void **state) {
    const struct fields_row *row = *state;
    struct arena arena;
    struct platform_fields fields = { 0 };
    size_t len = strlen(row->text);
    uint8_t *text = test_dup(row->text, len);
    arena_init(&arena, 4096);
    assert_int_equal(platform_fields_read(row->kind, (struct span){ text, len }, &arena, &fields),
                     row->want);
    free(text); /* Nothing is lent from it. */
    if (row->want == PLATFORM_FINE) {
        bool is_derive = row->kind == PLATFORM_DERIVE;
        assert_true(span_equal(is_derive ? fields.path : fields.key, span_str(row->first)));
        assert_true(span_equal(is_derive ? fields.context : fields.value, span_str(row->second)));
        assert_int_equal(is_derive ? fields.length : fields.ttl_ms, row->number);
    }
    arena_close(&arena);
}

static void test_result(void **state) {
    (void)state;
    const struct span keys[] = { SPAN_LIT("a\"\n"), SPAN_LIT("\xff"), SPAN_LIT("b") };
    const struct http_api_result result = {
        .app_id = UINT64_MAX,
        .name = SPAN_LIT("k/\\"),
        .bytes = SPAN_LIT("hi"),
        .updated_unix_ms = 1773000000123,
        .keys = keys,
        .key_count = 3,
    };
    static const char *const want[] = {
        [PLATFORM_DERIVE] =
            "{\"app_id\":" MAX64 ",\"key\":\"aGk=\",\"length\":2,\"path\":\"k/\\\\\"}",
        [PLATFORM_PUT] =
            "{\"app_id\":" MAX64 ",\"key\":\"k/\\\\\",\"updated_at_ms\":1773000000123}",
        [PLATFORM_GET] = "{\"app_id\":" MAX64
                         ",\"key\":\"k/\\\\\",\"updated_at_ms\":1773000000123,\"value\":\"aGk=\"}",
        [PLATFORM_DELETE] = "{\"app_id\":" MAX64 ",\"deleted\":true,\"key\":\"k/\\\\\"}",
        [PLATFORM_LIST] = "{\"app_id\":" MAX64 ",\"count\":2,\"keys\":[\"a\\\"\\u000a\",\"b\"]}",
    };
    for (enum platform_call_kind kind = PLATFORM_DERIVE; kind <= PLATFORM_LIST; kind++) {
        struct arena arena;
        struct span text = SPAN_EMPTY;
        arena_init(&arena, 4096);
        assert_ok(http_api_result_write(kind, &result, &arena, &text));
        assert_true(span_equal(text, span_str(want[kind])));
        arena_close(&arena);
    }
}

/* Byte for byte what the vectors' node answers. */
static void test_result_vector(void **state) {
    (void)state;
    const json_t *row = json_array_get(at("derive", NULL), 0);
    struct bytes key = vectors_hex(row, "key_hex");
    const struct http_api_result result = { .app_id = 4242,
                                            .name = vectors_text(row, "path"),
                                            .bytes = { key.ptr, key.len } };
    struct arena arena;
    struct span text = SPAN_EMPTY;
    arena_init(&arena, 4096);
    assert_ok(http_api_result_write(PLATFORM_DERIVE, &result, &arena, &text));
    assert_true(span_equal(text, vectors_text(at("derive_answer", NULL), "plaintext")));
    arena_close(&arena);
    free(key.ptr);
}

/* ---- Errors ---- */

/* What each error makes the runtime do. Only one may say that there is no such key. */
static void test_readings(void **state) {
    (void)state;
    for (enum platform_fault fault = PLATFORM_FINE + 1; fault < PLATFORM_FAULT_COUNT; fault++) {
        const struct platform_fault_text *text = platform_fault_text(fault);
        char body[PLATFORM_FAULT_BODY_BYTES];
        enum platform_reading reading =
            platform_fault_reading(text->status, platform_fault_body(fault, NULL, body));
        bool is_passing = strstr(text->text, PLATFORM_TRANSIENT) != NULL;
        assert_int_equal(reading, fault == PLATFORM_FAULT_NOT_FOUND ? PLATFORM_READS_NOT_FOUND
                                  : is_passing                      ? PLATFORM_READS_TRANSIENT
                                                                    : PLATFORM_READS_FAILED);
        assert_true(text->status != 401);
    }
}

static void test_fault_detail(void **state) {
    (void)state;
    char body[PLATFORM_FAULT_BODY_BYTES];
    struct span good = platform_fault_body(PLATFORM_FAULT_REFUSED, "key: has \"2\" bytes", body);
    assert_true(span_equal(
        good, SPAN_LIT("{\"code\":\"bad_request\",\"message\":\"key: has \\\"2\\\" bytes\"}")));
    /* After a recovery the application must try again, whatever the service says about data. */
    struct span held = platform_fault_body(
        PLATFORM_FAULT_NOT_READY,
        "the cluster's data was lost: restore a backup, or resume without one", body);
    assert_int_equal(platform_fault_reading(503, held), PLATFORM_READS_TRANSIENT);
    static const char *const steering[] = { "a session_Timeout", "Key not found: x",
                                            "out of sync again", "connection refused" };
    for (size_t i = 0; i < 4; i++) {
        struct span own = platform_fault_body(PLATFORM_FAULT_REFUSED, steering[i], body);
        assert_true(span_equal(
            own,
            SPAN_LIT("{\"code\":\"bad_request\",\"message\":\"The request is not allowed\"}")));
    }
}

struct code_row {
    const char *name;
    enum status_code code;
    const char *text;
    enum platform_fault want;
};

static struct code_row code_rows[] = {
    { "not_found", STATUS_NOT_FOUND, "", PLATFORM_FAULT_NOT_FOUND },
    { "exists", STATUS_ALREADY_EXISTS, "", PLATFORM_FAULT_WALLET_EXISTS },
    { "quota", STATUS_RESOURCE_EXHAUSTED, "", PLATFORM_FAULT_REFUSED },
    { "invalid", STATUS_INVALID_ARGUMENT, "", PLATFORM_FAULT_REFUSED },
    { "unavailable", STATUS_UNAVAILABLE, "", PLATFORM_FAULT_NOT_READY },
    { "deadline", STATUS_DEADLINE_EXCEEDED, "", PLATFORM_FAULT_NOT_READY },
    { "aborted", STATUS_ABORTED, "", PLATFORM_FAULT_NOT_READY },
    { "cancelled", STATUS_CANCELLED, "", PLATFORM_FAULT_NOT_READY },
    { "unknown", STATUS_UNKNOWN, "", PLATFORM_FAULT_NOT_READY },
    { "internal", STATUS_INTERNAL, "", PLATFORM_FAULT_FAILED },
    { "data_loss", STATUS_DATA_LOSS, "", PLATFORM_FAULT_FAILED },
    { "unimplemented", STATUS_UNIMPLEMENTED, "", PLATFORM_FAULT_FAILED },
    { "unregistered", STATUS_PERMISSION_DENIED, "wallet " APP ": wallet is not registered",
      PLATFORM_FAULT_INSTANCE_UNKNOWN },
    { "stopped", STATUS_PERMISSION_DENIED, "instance is STOPPED", PLATFORM_FAULT_INSTANCE },
    { "not_verified", STATUS_PERMISSION_DENIED, "instance is not zk-verified", PLATFORM_FAULT_ZK },
    { "inactive_app", STATUS_PERMISSION_DENIED, "app is INACTIVE", PLATFORM_FAULT_APP },
    { "revoked", STATUS_PERMISSION_DENIED, "version is REVOKED", PLATFORM_FAULT_VERSION },
    { "denied", STATUS_PERMISSION_DENIED, "the app's id is reserved", PLATFORM_FAULT_DENIED },
};

static void test_code(void **state) {
    const struct code_row *row = *state;
    struct status why = { 0 };
    status_set(&why, row->code, "%s", row->text);
    assert_int_equal(platform_fault_of(&why, false), row->want);
    if (row->code == STATUS_RESOURCE_EXHAUSTED) {
        assert_int_equal(platform_fault_of(&why, true), PLATFORM_FAULT_RATE);
    }
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(proof_rows) + TEST_ROWS(body_rows) + TEST_ROWS(fields_rows) +
                            TEST_ROWS(code_rows) + 9];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_proof_row, proof_rows);
    TEST_ADD_ROWS(tests, count, test_body, body_rows);
    TEST_ADD_ROWS(tests, count, test_fields, fields_rows);
    TEST_ADD_ROWS(tests, count, test_code, code_rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_vector_signatures);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_answer_text);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_proof);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_proof_spellings);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_envelope_vectors);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_result);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_result_vector);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_readings);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_fault_detail);
    return cmocka_run_group_tests_name("http_api_message", tests, load, unload);
}
