/* SPDX-License-Identifier: Apache-2.0 */
/* TLS in memory: two engines and the bytes between them. */
#include <mbedtls/version.h>

#include "test_peers.h"

#define PIPE_BYTES 65536

/* Bytes on their way to one side. */
struct pipe {
    uint8_t bytes[PIPE_BYTES];
    size_t len;
    size_t total; /* Ever sent. */
};

struct side {
    struct tls *tls;
    struct pipe in;
    struct rc rc;
};

struct pair {
    struct side client;
    struct side server;
};

static struct pair the_pair; /* 128 KiB. */

static void move_out(const struct tls_io *io, struct pipe *to) {
    assert_true(io->out.len <= PIPE_BYTES - to->len);
    memcpy(to->bytes + to->len, io->out.ptr, io->out.len);
    to->len += io->out.len;
    to->total += io->out.len;
}

static void consume(struct pipe *pipe, const struct tls_io *io) {
    memmove(pipe->bytes, io->in.ptr, io->in.len);
    pipe->len = io->in.len;
}

/* One step of a side's handshake, with at most `chunk` bytes of input. */
static void step(struct side *side, struct pipe *to, size_t chunk) {
    uint8_t *out = malloc(PIPE_BYTES);
    assert_non_null(out);
    size_t len = side->in.len < chunk ? side->in.len : chunk;
    uint8_t *in = test_dup(side->in.bytes, len);
    struct tls_io io = { .in = { in, len }, .out = { out, 0, PIPE_BYTES } };
    side->rc = tls_handshake(side->tls, &io);
    move_out(&io, to);
    size_t taken = len - io.in.len;
    memmove(side->in.bytes, side->in.bytes + taken, side->in.len - taken);
    side->in.len -= taken;
    free(in);
    free(out);
}

static bool is_done(const struct side *side) {
    return side->rc.err != E_AGAIN;
}

static void shake(struct pair *p, size_t chunk) {
    p->client.rc = ERR(AGAIN);
    p->server.rc = ERR(AGAIN);
    for (size_t i = 0; i < 20000; i++) {
        if (!is_done(&p->client)) {
            step(&p->client, &p->server.in, chunk);
        }
        if (!is_done(&p->server)) {
            step(&p->server, &p->client.in, chunk);
        }
        bool is_stuck = p->client.in.len == 0 && p->server.in.len == 0;
        if ((is_done(&p->client) && is_done(&p->server)) ||
            (is_stuck && (is_done(&p->client) || is_done(&p->server)))) {
            return;
        }
    }
    fail_msg("the handshake does not end");
}

struct how {
    struct identity_credential *client; /* Taken; NULL: anonymous. */
    struct identity_credential *server; /* Taken. */
    const char *alpn;
    tls_check_cb check;
    void *ctx;
};

static void open_pair(struct pair *p, struct how how) {
    memset(p, 0, sizeof(*p));
    struct tls_config *server = test_server_config(how.server);
    struct tls_config *client = test_client_config(how.client, how.alpn);
    assert_ok(tls_server_init(&p->server.tls, server));
    assert_ok(tls_client_init(&p->client.tls, client, "localhost",
                              how.check != NULL ? how.check : test_accept_any, how.ctx));
    identity_credential_close(&how.server);
    identity_credential_close(&how.client);
    tls_config_close(&server); /* The sessions hold it. */
    tls_config_close(&client);
}

static void close_pair(struct pair *p) {
    tls_close(&p->client.tls);
    tls_close(&p->server.tls);
    tls_close(&p->server.tls); /* Twice is allowed. */
}

static struct identity_credential *good(uint8_t seed) {
    return test_credential(seed, TEST_CHAIN_ID, -1);
}

static struct wallet wallet_of(uint8_t seed) {
    struct identity_credential *credential = good(seed);
    struct wallet wallet = *identity_credential_wallet(credential);
    identity_credential_close(&credential);
    return wallet;
}

static void send_text(struct side *from, struct pipe *to, struct span text) {
    uint8_t *out = malloc(PIPE_BYTES);
    assert_non_null(out);
    struct tls_io io = { .out = { out, 0, PIPE_BYTES } };
    size_t len = 0;
    assert_ok(tls_write(from->tls, &io, text, &len));
    assert_int_equal(len, text.len);
    move_out(&io, to);
    free(out);
}

/* Decrypts all that is there. */
static size_t take_text(struct side *side, uint8_t *text, size_t bytes, struct rc *rc) {
    uint8_t out[1024];
    struct tls_io io = { .in = { side->in.bytes, side->in.len }, .out = { out, 0, sizeof(out) } };
    size_t len = 0;
    *rc = OK;
    while (rc->err == E_OK && len < bytes) {
        size_t n = 0;
        *rc = tls_read(side->tls, &io, text + len, bytes - len, &n);
        len += n;
    }
    consume(&side->in, &io);
    return len;
}

static void test_mutual(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
    assert_null(tls_peer(p->server.tls));
    assert_false(tls_is_up(p->server.tls));
    shake(p, SIZE_MAX);
    assert_ok(p->client.rc);
    assert_ok(p->server.rc);
    struct wallet client = wallet_of(1);
    struct wallet server = wallet_of(2);
    assert_true(wallet_equal(&tls_peer(p->server.tls)->wallet, &client));
    assert_true(wallet_equal(&tls_peer(p->client.tls)->wallet, &server));
    assert_string_equal(tls_alpn(p->server.tls), TLS_ALPN_NOVAKMS);
    assert_string_equal(tls_alpn(p->client.tls), TLS_ALPN_NOVAKMS);
#if MBEDTLS_VERSION_MAJOR >= 3
    assert_int_equal(tls_version(p->server.tls), 13);
#else
    assert_int_equal(tls_version(p->server.tls), 12);
#endif
    send_text(&p->client, &p->server.in, SPAN_LIT("question"));
    send_text(&p->client, &p->server.in, SPAN_LIT("s"));
    uint8_t text[64];
    struct rc rc = OK;
    size_t len = take_text(&p->server, text, sizeof(text), &rc);
    assert_err_equal(rc, E_AGAIN);
    assert_true(span_equal((struct span){ text, len }, SPAN_LIT("questions")));
    send_text(&p->server, &p->client.in, SPAN_LIT("answer"));
    len = take_text(&p->client, text, sizeof(text), &rc);
    assert_true(span_equal((struct span){ text, len }, SPAN_LIT("answer")));
    close_pair(p);
}

static void test_byte_by_byte(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
    shake(p, 1);
    assert_ok(p->client.rc);
    assert_ok(p->server.rc);
    close_pair(p);
}

static void test_anonymous(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ NULL, good(2), TLS_ALPN_HTTP, NULL, NULL });
    shake(p, SIZE_MAX);
    assert_ok(p->client.rc);
    assert_ok(p->server.rc);
    assert_null(tls_peer(p->server.tls));
    assert_false(tls_peer_has_certificate(p->server.tls));
    assert_int_equal(tls_peer_why(p->server.tls)->code, STATUS_OK);
    assert_string_equal(tls_alpn(p->server.tls), TLS_ALPN_HTTP);
    close_pair(p);
}

static void test_wrong_alpn(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), "h3", NULL, NULL });
    shake(p, SIZE_MAX);
    assert_int_not_equal(p->server.rc.err, E_OK);
    assert_int_not_equal(p->client.rc.err, E_OK);
    assert_true(strlen(tls_why(p->server.tls)) > 0);
    close_pair(p);
}

/* A client whose binding is bad still completes: the server says why at the frame layer. */
static void test_bad_client(void **state) {
    (void)state;
    const struct {
        uint64_t chain_id;
        int64_t begins_in_s;
    } rows[] = { { 1, -1 },
                 { TEST_CHAIN_ID, -(int64_t)TEST_LIFETIME_S - 60 },
                 { TEST_CHAIN_ID, 60 } };
    for (size_t i = 0; i < TEST_ROWS(rows); i++) {
        struct pair *p = &the_pair;
        struct identity_credential *bad = test_credential(1, rows[i].chain_id, rows[i].begins_in_s);
        open_pair(p, (struct how){ bad, good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
        shake(p, SIZE_MAX);
        assert_ok(p->client.rc);
        assert_ok(p->server.rc);
        assert_null(tls_peer(p->server.tls));
        assert_true(tls_peer_has_certificate(p->server.tls));
        assert_int_equal(tls_peer_why(p->server.tls)->code, STATUS_UNAUTHENTICATED);
        assert_true(strlen(tls_peer_why(p->server.tls)->text) > 0);
        close_pair(p);
    }
}

/* A server whose clock has stepped, and the date that it has then; 0: it believes none. */
static uint64_t other_unix_s(void *ctx, struct status *why) {
    status_set(why, STATUS_UNAVAILABLE, "the clock stepped");
    return *(const uint64_t *)ctx;
}

static void test_a_binding_of_the_date_after_a_step(void **state) {
    (void)state;
    const int64_t step_s = 8 * 3600;
    uint64_t now_s = clock_unix_ms() / 1000;
    uint64_t dates_s[] = { 0, now_s - (uint64_t)step_s, now_s + (uint64_t)step_s };
    for (size_t i = 0; i < TEST_ROWS(dates_s); i++) {
        struct pair *p = &the_pair;
        struct identity_credential *later = test_credential(1, TEST_CHAIN_ID, step_s - 60);
        struct identity_credential *own = good(2);
        const struct tls_server_cfg cfg = {
            .credential = own,
            .verify = { .chain_id = TEST_CHAIN_ID,
                        .other_unix_s = other_unix_s,
                        .ctx = &dates_s[i] },
            .alpn = test_alpn,
        };
        struct tls_config *config = NULL;
        open_pair(p, (struct how){ later, good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
        tls_close(&p->server.tls);
        assert_ok(tls_config_server(&config, &cfg));
        assert_ok(tls_server_init(&p->server.tls, config));
        shake(p, SIZE_MAX);
        bool is_held = dates_s[i] > now_s;
        assert_true((tls_peer(p->server.tls) != NULL) == is_held);
        assert_int_equal(tls_peer_why(p->server.tls)->code,
                         is_held ? STATUS_OK : STATUS_UNAVAILABLE);
        if (is_held) { /* It ends when it should by that date. */
            assert_in_range(tls_peer_left_ms(p->server.tls), 1, (uint64_t)TEST_LIFETIME_S * 1000);
        }
        tls_config_close(&config);
        identity_credential_close(&own);
        close_pair(p);
    }
}

static struct rc refuse(void *ctx, const struct identity_peer *peer, struct status *why) {
    struct pair *p = ctx;
    (void)peer;
    p->client.in.total = p->server.in.total; /* What the client has sent so far. */
    status_set(why, STATUS_PERMISSION_DENIED, "%s", "the server is not a member");
    return ERR(DENIED);
}

/* The client has sent only its hello when it refuses: neither its certificate nor its proof. */
static void test_client_refuses(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), TLS_ALPN_NOVAKMS, refuse, p });
    p->client.rc = ERR(AGAIN);
    step(&p->client, &p->server.in, SIZE_MAX);
    size_t hello = p->server.in.total;
    for (int i = 0; i < 10 && p->client.rc.err == E_AGAIN; i++) {
        step(&p->server, &p->client.in, SIZE_MAX);
        step(&p->client, &p->server.in, SIZE_MAX);
    }
    assert_err_equal(p->client.rc, E_BAD_AUTH);
    assert_string_equal(tls_why(p->client.tls), "the server is not a member");
    assert_int_equal(tls_peer_why(p->client.tls)->code, STATUS_PERMISSION_DENIED);
    assert_null(tls_peer(p->client.tls));
    assert_true(p->client.in.total == hello);
    assert_true(p->server.in.total - hello < 64); /* An alert, and perhaps a change-cipher-spec. */
    assert_null(tls_peer(p->server.tls));
    assert_false(tls_peer_has_certificate(p->server.tls));
    close_pair(p);
}

static void test_bad_server(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), test_credential(2, 1, -1), TLS_ALPN_NOVAKMS, NULL, NULL });
    shake(p, SIZE_MAX);
    assert_err_equal(p->client.rc, E_BAD_AUTH);
    assert_int_equal(tls_peer_why(p->client.tls)->code, STATUS_UNAUTHENTICATED);
    assert_true(strlen(tls_why(p->client.tls)) > 0);
    assert_int_not_equal(p->server.rc.err, E_OK);
    close_pair(p);
}

static void test_garbage(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
    memcpy(p->server.in.bytes, "GET / HTTP/1.1\r\n\r\n", 18);
    p->server.in.len = 18;
    step(&p->server, &p->client.in, SIZE_MAX);
    assert_err_equal(p->server.rc, E_MALFORMED);
    assert_true(strlen(tls_why(p->server.tls)) > 0);
    close_pair(p);
}

/* One changed bit anywhere in a record is found. */
static void test_tampering(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
    shake(p, SIZE_MAX);
    uint8_t text[64];
    struct rc rc = OK;
    take_text(&p->client, text, sizeof(text), &rc);
    send_text(&p->client, &p->server.in, SPAN_LIT("question"));
    p->server.in.bytes[p->server.in.len - 1] ^= 1;
    assert_int_equal(take_text(&p->server, text, sizeof(text), &rc), 0);
    assert_err_equal(rc, E_MALFORMED);
    close_pair(p);
}

static void test_close_notify(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
    shake(p, SIZE_MAX);
    uint8_t out[1024];
    struct tls_io io = { .out = { out, 0, sizeof(out) } };
    send_text(&p->client, &p->server.in, SPAN_LIT("bye"));
    tls_finish(p->client.tls, &io);
    move_out(&io, &p->server.in);
    uint8_t text[64];
    struct rc rc = OK;
    assert_int_equal(take_text(&p->server, text, sizeof(text), &rc), 3);
    assert_err_equal(rc, E_CLOSED);
    close_pair(p);
}

/* Three records' worth, through an output that holds a bit more than one. */
static void test_long_write(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
    shake(p, SIZE_MAX);
    size_t want = 3 * TLS_PLAIN_BYTES_MAX - 5;
    uint8_t *plain = malloc(want);
    uint8_t *got = malloc(want + 1);
    uint8_t *out = malloc(TLS_RECORD_BYTES_MAX);
    assert_non_null(plain);
    assert_non_null(got);
    assert_non_null(out);
    for (size_t i = 0; i < want; i++) {
        plain[i] = (uint8_t)(i * 7);
    }
    size_t done = 0;
    int rounds = 0;
    while (done < want) {
        struct tls_io io = { .out = { out, 0, TLS_RECORD_BYTES_MAX } };
        size_t n = 0;
        assert_ok(tls_write(p->server.tls, &io, (struct span){ plain + done, want - done }, &n));
        assert_true(n > 0);
        move_out(&io, &p->client.in);
        done += n;
        rounds++;
    }
    assert_int_equal(rounds, 3);
    struct rc rc = OK;
    assert_int_equal(take_text(&p->client, got, want + 1, &rc), want);
    assert_memory_equal(got, plain, want);
    struct tls_io none = { .out = { out, 0, 10 } };
    size_t n = 1;
    assert_ok(tls_write(p->server.tls, &none, (struct span){ plain, 1 }, &n));
    assert_int_equal(n, 0);
    free(plain);
    free(got);
    free(out);
    close_pair(p);
}

/* ---- Proof of the enclave key ---- */

struct enclave {
    struct envelope_key key;
    bool is_down;
    unsigned call_count;
};

static RC enclave_encrypt(void *ctx, struct span text, const struct envelope_public *receiver,
                          struct identity_tee_proof *out, struct status *why) {
    struct enclave *enclave = ctx;
    enclave->call_count++;
    if (enclave->is_down) {
        return FAIL(why, UNAVAILABLE, "Odyn is down");
    }
    *out = (struct identity_tee_proof){ .key = enclave->key.public_key, .nonce = { 7 } };
    return envelope_seal(&(struct envelope){ &enclave->key, receiver, out->nonce }, text,
                         out->ciphertext);
}

static struct identity_credential *offering(enum identity_offer offer, size_t host_len) {
    const uint8_t key[ETH_KEY_BYTES] = { 2 };
    char host[IDENTITY_HOST_BYTES_MAX + 1] = "";
    memset(host, 'h', host_len);
    AUTO(identity_keyfile_close) struct identity_keyfile keyfile = { 0 };
    assert_ok(identity_keyfile_from_key(&keyfile, key));
    const struct identity_signer signer = identity_keyfile_signer(&keyfile);
    const struct identity_credential_cfg cfg = { .signer = &signer,
                                                 .chain_id = TEST_CHAIN_ID,
                                                 .host = host,
                                                 .not_before_unix_s = clock_unix_ms() / 1000,
                                                 .lifetime_s = TEST_LIFETIME_S,
                                                 .offer = offer,
                                                 .offer_key_init = envelope_key_init };
    struct identity_credential *credential = NULL;
    struct status why;
    assert_ok(identity_credential_make(&credential, &cfg, &why));
    return credential;
}

static struct tls_config *proving_config(struct enclave *enclave) {
    AUTO(identity_credential_close) struct identity_credential *credential = good(1);
    const struct tls_client_cfg cfg = { .credential = credential,
                                        .verify = { .chain_id = TEST_CHAIN_ID, .skew_s = 5 },
                                        .alpn = TLS_ALPN_NOVAKMS,
                                        .prover = { enclave_encrypt, enclave } };
    struct tls_config *config = NULL;
    assert_ok(tls_config_client(&config, &cfg));
    return config;
}

static void shake_with(struct pair *p, struct tls_config *client, enum identity_offer offer,
                       tls_check_cb check) {
    AUTO(identity_credential_close) struct identity_credential *credential = offering(offer, 9);
    AUTO(tls_config_close) struct tls_config *server = test_server_config(credential);
    memset(p, 0, sizeof(*p));
    assert_ok(tls_server_init(&p->server.tls, server));
    assert_ok(tls_client_init(&p->client.tls, client, "localhost", check, NULL));
    shake(p, SIZE_MAX);
}

/* One configuration serves all servers; one without an offer, as released nodes are, gets no proof. */
static void test_each_server_gets_its_own_proof(void **state) {
    (void)state;
    static const enum identity_offer offers[] = { IDENTITY_OFFER_OPTIONAL, IDENTITY_OFFER_NONE,
                                                  IDENTITY_OFFER_REQUIRED };
    struct pair *p = &the_pair;
    struct enclave enclave = { 0 };
    uint8_t der[ENVELOPE_DER_BYTES];
    assert_ok(envelope_key_init(&enclave.key));
    envelope_public_write(&enclave.key.public_key, der);
    AUTO(tls_config_close) struct tls_config *client = proving_config(&enclave);
    for (size_t i = 0; i < sizeof(offers) / sizeof(offers[0]); i++) {
        shake_with(p, client, offers[i], test_accept_any);
        assert_ok(p->client.rc);
        assert_ok(p->server.rc);
        assert_non_null(tls_peer(p->server.tls));
        const struct identity_tee_peer *tee = tls_peer_tee(p->server.tls);
        if (offers[i] == IDENTITY_OFFER_NONE) {
            assert_int_equal(tee->state, IDENTITY_TEE_ABSENT);
        } else {
            assert_int_equal(tee->state, IDENTITY_TEE_PROVEN);
            assert_memory_equal(tee->key_der, der, sizeof(der));
        }
        close_pair(p);
    }
    assert_int_equal(enclave.call_count, 2);
    envelope_key_close(&enclave.key);
}

static RC refuse_any(void *ctx, const struct identity_peer *peer, struct status *why) {
    (void)ctx;
    (void)peer;
    return FAIL(why, DENIED, "no member");
}

static void test_when_no_proof_is_made(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    struct enclave enclave = { .is_down = true };
    AUTO(tls_config_close) struct tls_config *client = proving_config(&enclave);
    shake_with(p, client, IDENTITY_OFFER_REQUIRED, refuse_any);
    assert_err_equal(p->client.rc, E_BAD_AUTH);
    assert_int_equal(enclave.call_count, 0);
    close_pair(p);

    shake_with(p, client, IDENTITY_OFFER_OPTIONAL, test_accept_any);
    assert_ok(p->client.rc);
    assert_non_null(tls_peer(p->server.tls));
    assert_int_equal(tls_peer_tee(p->server.tls)->state, IDENTITY_TEE_ABSENT);
    close_pair(p);

    shake_with(p, client, IDENTITY_OFFER_REQUIRED, test_accept_any);
    assert_false(tls_is_up(p->client.tls));
    assert_string_equal(tls_why(p->client.tls), "cannot prove the enclave key: Odyn is down");
    assert_int_equal(tls_peer_why(p->client.tls)->code, STATUS_OK); /* So the caller retries. */
    close_pair(p);
}

/* Released clients enforce TLS_PROOF_BYTES_MAX too. Under TLS 1.3, with padding and the longest signature,
 * it leaves this much for a certificate. */
#define CERTIFICATE_BYTES_MAX 882

/* In both directions, because a member shows its certificate as a client too. */
static void test_a_certificate_with_an_offer_fits(void **state) {
    (void)state;
    static const size_t host_lens[] = { IDENTITY_OFFER_HOST_BYTES_MAX, IDENTITY_HOST_BYTES_MAX };
    struct pair *p = &the_pair;
    for (size_t i = 0; i < sizeof(host_lens) / sizeof(host_lens[0]); i++) {
        struct identity_credential *server = offering(IDENTITY_OFFER_REQUIRED, host_lens[i]);
        const mbedtls_x509_crt *crt = identity_credential_crt(server);
        assert_in_range(crt->raw.len, 1, CERTIFICATE_BYTES_MAX);
        assert_int_equal(crt->subject_alt_names.buf.len, i == 0 ? host_lens[0] : 0);
        open_pair(p, (struct how){ identity_credential_ref(server), server, TLS_ALPN_NOVAKMS, NULL,
                                   NULL });
        shake(p, SIZE_MAX);
        assert_ok(p->client.rc);
        assert_non_null(tls_peer(p->server.tls));
        close_pair(p);
    }
}

static void test_config(void **state) {
    (void)state;
    struct tls_config *config = NULL;
    struct tls_server_cfg none = { .alpn = test_alpn };
    assert_err(tls_config_server(&config, &none), BAD_CONFIG);
    assert_null(config);
    struct tls_client_cfg no_alpn = { 0 };
    assert_err(tls_config_client(&config, &no_alpn), BAD_CONFIG);
    tls_config_close(&config);
    struct identity_credential *credential = good(1);
    config = test_server_config(credential);
    assert_ptr_equal(tls_config_credential(config), credential);
    struct tls_config *second = tls_config_ref(config);
    tls_config_close(&config);
    assert_ptr_equal(tls_config_credential(second), credential);
    tls_config_close(&second);
    identity_credential_close(&credential);
}

static void test_only_one_fallback_and_none_if_tls13_is_needed(void **state) {
    (void)state;
    struct tls_client_cfg cfg = { .alpn = TLS_ALPN_NOVAKMS, .needs_tls13 = true };
    AUTO(tls_config_close) struct tls_config *strict = NULL;
    AUTO(tls_config_close) struct tls_config *usual = NULL;
    assert_ok(tls_config_client(&strict, &cfg));
    assert_null(tls_config_fallback(strict));
    cfg.needs_tls13 = false;
    assert_ok(tls_config_client(&usual, &cfg));
    const struct tls_config *fallback = tls_config_fallback(usual);
    assert_int_equal(fallback != NULL, MBEDTLS_VERSION_MAJOR >= 3);
    assert_true(fallback == NULL || tls_config_fallback(fallback) == NULL);
}

#ifdef TEST_ACCELERATED
#include "crypto/aes_gcm.h"
#include "crypto/curves.h"
#include "crypto/x25519.h"

#define COUNTED(name)                                         \
    static unsigned name##_count;                             \
    __typeof__(name) counted_##name __asm__("__wrap_" #name); \
    __typeof__(name) real_##name __asm__("__real_" #name)
COUNTED(x25519_public);
COUNTED(x25519_shared);
COUNTED(curves_p256_sign);
COUNTED(curves_p256_verify);
COUNTED(aes_gcm_key_init);

RC counted_x25519_public(const uint8_t *key, uint8_t *out) {
    x25519_public_count++;
    return real_x25519_public(key, out);
}

RC counted_x25519_shared(const uint8_t *key, const uint8_t *peer, uint8_t *out) {
    x25519_shared_count++;
    return real_x25519_shared(key, peer, out);
}

RC counted_curves_p256_sign(const uint8_t *key, struct span hash, uint8_t *out, size_t *len) {
    curves_p256_sign_count++;
    return real_curves_p256_sign(key, hash, out, len);
}

RC counted_curves_p256_verify(struct span point, struct span hash, struct span signature) {
    curves_p256_verify_count++;
    return real_curves_p256_verify(point, hash, signature);
}

RC counted_aes_gcm_key_init(struct aes_gcm_key *key, struct span bytes) {
    aes_gcm_key_init_count++;
    return real_aes_gcm_key_init(key, bytes);
}

/* An mbedTLS that goes another way inside would still be right, and ten times as slow. */
static void test_all_arithmetic_is_accelerated(void **state) {
    (void)state;
    struct pair *p = &the_pair;
    open_pair(p, (struct how){ good(1), good(2), TLS_ALPN_NOVAKMS, NULL, NULL });
    x25519_public_count = 0;
    x25519_shared_count = 0;
    curves_p256_sign_count = 0;
    curves_p256_verify_count = 0;
    aes_gcm_key_init_count = 0;
    shake(p, SIZE_MAX);
    assert_ok(p->server.rc);
    assert_int_equal(x25519_public_count, 2);
    assert_int_equal(x25519_shared_count, 2);
    assert_int_equal(curves_p256_sign_count, 2);
    assert_int_equal(curves_p256_verify_count, 2);
    /* mbedTLS 4 expands the key for each of the eight records, on both sides. */
    const unsigned tls13_count = MBEDTLS_VERSION_MAJOR >= 4 ? 16 : 8;
    assert_int_equal(aes_gcm_key_init_count, tls_version(p->server.tls) == 13 ? tls13_count : 4);
    close_pair(p);
}
#endif

int main(void) {
    const struct CMUnitTest tests[] = {
#ifdef TEST_ACCELERATED
        cmocka_unit_test(test_all_arithmetic_is_accelerated),
#endif
        cmocka_unit_test(test_mutual),
        cmocka_unit_test(test_byte_by_byte),
        cmocka_unit_test(test_anonymous),
        cmocka_unit_test(test_wrong_alpn),
        cmocka_unit_test(test_bad_client),
        cmocka_unit_test(test_a_binding_of_the_date_after_a_step),
        cmocka_unit_test(test_client_refuses),
        cmocka_unit_test(test_bad_server),
        cmocka_unit_test(test_garbage),
        cmocka_unit_test(test_tampering),
        cmocka_unit_test(test_close_notify),
        cmocka_unit_test(test_long_write),
        cmocka_unit_test(test_each_server_gets_its_own_proof),
        cmocka_unit_test(test_when_no_proof_is_made),
        cmocka_unit_test(test_a_certificate_with_an_offer_fits),
        cmocka_unit_test(test_config),
        cmocka_unit_test(test_only_one_fallback_and_none_if_tls13_is_needed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
