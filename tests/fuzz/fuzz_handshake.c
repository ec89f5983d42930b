/* SPDX-License-Identifier: Apache-2.0 */
/* The server's side of the TLS handshake, configured as in a node: the guard, mbedTLS with the accelerated primitives,
 * and the checks of the wallet binding, the ticket and the enclave key.
 *
 * An input starts with three bytes: the kind of client, the flags, and how many bytes arrive at a time (0: all).
 * A raw client sends the rest of the input. Every other client is real, and the rest is a list of edits:
 *
 *   target (1 byte), offset (2), bytes to remove (2), length (2), bytes to insert
 *
 * Target 0 is the client's certificate. It is edited before the client signs, so the handshake can complete. Target N is
 * the body of the client's Nth record, including those after the handshake. With FLAG_NO_CIPHER, both sides skip
 * AES-GCM, so that raw bytes and edits reach the parsers of encrypted messages. Any client can encrypt such bytes. */
#include <stdio.h>
#include <time.h>

#include <mbedtls/version.h>

#include "base/secret.h"
#include "crypto/aes_gcm.h"
#include "crypto/random.h"
#include "crypto/sha256.h"
#include "fuzz.h"
#include "identity/keyfile.h"
#include "net/tls_internal.h"
#include "rpc/server.h"

#define CHAIN_ID 84532
#define NOW_UNIX_S 1800000000u
#define BUFFER_BYTES 40000
#define FLIGHT_COUNT_MAX 6
#define TARGET_COUNT 10
#define MESSAGE_HEADER_BYTES 4

enum kind { KIND_RAW, KIND_ANONYMOUS, KIND_WALLET, KIND_ENCLAVE, KIND_TICKET, KIND_COUNT };
enum flag {
    FLAG_TLS12 = 1,
    FLAG_NO_CIPHER = 2,
    FLAG_FIX_LENGTH =
        4,           /* An edit of a record also corrects the length of its handshake message. */
    FLAG_CHAIN = 8,  /* A second certificate follows the client's. */
    FLAG_RETRY = 16, /* The client's first key share is for a group that the server refuses. */
};

struct run {
    uint8_t kind;
    uint8_t flags;
    uint8_t piece_len;
    struct reader rest;
    struct tls *server;
    struct writer reply; /* What the server has sent. */
    unsigned record_count;
    bool has_data; /* The server has read application data. */
    bool is_closed;
};

static struct tls_config *server_config;
static struct identity_credential *client_credential;
static mbedtls_x509_crt certificates[KIND_COUNT];
static struct secret ticket_key;
static bool skips_cipher;
static bool has_served[KIND_COUNT][2]; /* Over all inputs, with TLS 1.2 and 1.3. */

/* ---- The cipher. The accelerated GCM works in place. ---- */

FUZZ_WRAP(aes_gcm_key_seal);
void wrap_aes_gcm_key_seal(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                           uint8_t tag[static AES_GCM_TAG_BYTES]) {
    if (skips_cipher && m->in.ptr == m->out) {
        memset(tag, 0, AES_GCM_TAG_BYTES);
    } else {
        real_aes_gcm_key_seal(key, m, tag);
    }
}

FUZZ_WRAP(aes_gcm_key_open);
RC wrap_aes_gcm_key_open(const struct aes_gcm_key *key, const struct aes_gcm_message *m,
                         const uint8_t tag[static AES_GCM_TAG_BYTES]) {
    return skips_cipher && (m->in.ptr == m->out || m->in.len == 0)
               ? OK
               : real_aes_gcm_key_open(key, m, tag);
}

/* ---- mbedTLS ---- */

/* A TLS 1.2 hello contains the time. */
FUZZ_WRAP(time);
time_t wrap_time(time_t *out) {
    if (out != NULL) {
        *out = NOW_UNIX_S;
    }
    return NOW_UNIX_S;
}

/* mbedTLS skips a certificate with an unknown signature algorithm, and then verifies a zeroed one. It compares the
 * empty names with memcmp(NULL, NULL, 0), which reads nothing, but which UBSan reports. This gives them an address. */
FUZZ_WRAP(mbedtls_x509_crt_verify_restartable);
/* NOLINTNEXTLINE(readability-function-size): mbedTLS fixes the parameters. */
int wrap_mbedtls_x509_crt_verify_restartable(
    mbedtls_x509_crt *crt, mbedtls_x509_crt *ca, mbedtls_x509_crl *crl,
    const mbedtls_x509_crt_profile *profile, const char *name, uint32_t *flags,
    int (*verify_cb)(void *, mbedtls_x509_crt *, int, uint32_t *), void *ctx,
    mbedtls_x509_crt_restart_ctx *restart) {
    static uint8_t empty[1];
    if (crt != NULL && crt->raw.p == NULL) {
        crt->issuer.oid.p = crt->issuer.val.p = crt->subject.oid.p = crt->subject.val.p = empty;
    }
    return real_mbedtls_x509_crt_verify_restartable(crt, ca, crl, profile, name, flags, verify_cb,
                                                    ctx, restart);
}

/* ---- Identities ---- */

static uint64_t now_cb(void *ctx) {
    (void)ctx;
    return NOW_UNIX_S;
}

static const struct tls_verify_cfg verify = { .chain_id = CHAIN_ID, .now_unix_s = now_cb };

static RC make_credential(enum identity_offer offer, struct identity_credential **out) {
    const uint8_t key[ETH_KEY_BYTES] = { 1, (uint8_t)offer };
    AUTO(identity_keyfile_close) struct identity_keyfile keyfile = { 0 };
    struct status why;
    TRY(identity_keyfile_from_key(&keyfile, key));
    const struct identity_signer signer = identity_keyfile_signer(&keyfile);
    const struct identity_credential_cfg cfg = { .signer = &signer,
                                                 .chain_id = CHAIN_ID,
                                                 .not_before_unix_s = NOW_UNIX_S - 60,
                                                 .lifetime_s = 3600,
                                                 .offer = offer,
                                                 .offer_key_init = envelope_key_init };
    return identity_credential_make(out, &cfg, &why);
}

static RC encrypt_cb(void *ctx, struct span text, const struct envelope_public *receiver,
                     struct identity_tee_proof *out, struct status *why) {
    (void)ctx, (void)why;
    AUTO(envelope_key_close) struct envelope_key key = { 0 };
    TRY(envelope_key_init(&key));
    *out = (struct identity_tee_proof){ .key = key.public_key };
    return envelope_seal(&(struct envelope){ &key, receiver, out->nonce }, text, out->ciphertext);
}

static struct span key_of(const mbedtls_x509_crt *crt) {
    return (struct span){ crt->pk_raw.p, crt->pk_raw.len };
}

static RC prepare(void) {
    const struct identity_ticket ticket = { .grant_hash = { 1 },
                                            .app_id = 7,
                                            .expires_at_ms = INT64_MAX };
    const struct identity_tee_prover prover = { .encrypt = encrypt_cb };
    AUTO(identity_credential_close) struct identity_credential *credential = NULL;
    struct identity_tee_offer offer;
    struct status why;
    uint8_t key_hash[SHA256_BYTES];
    uint8_t bytes[IDENTITY_TICKET_BYTES];
    TRY(make_credential(IDENTITY_OFFER_OPTIONAL, &credential));
    TRY(make_credential(IDENTITY_OFFER_NONE, &client_credential));
    certificates[KIND_WALLET] = *identity_credential_crt(client_credential);
    TRY(identity_tee_offer_read(identity_credential_crt(credential), &offer));
    TRY(identity_credential_prove(client_credential, &offer, &prover, &certificates[KIND_ENCLAVE],
                                  &why));
    TRY(secret_init(&ticket_key, IDENTITY_TICKET_KEY_BYTES));
    TRY(sha256(key_of(&certificates[KIND_WALLET]), key_hash));
    identity_ticket_write(&ticket_key, &ticket, key_hash, bytes);
    TRY(identity_credential_add_ticket(client_credential, (struct span){ bytes, sizeof(bytes) },
                                       &certificates[KIND_TICKET]));
    const struct tls_server_cfg cfg = { .credential = credential,
                                        .verify = verify,
                                        .alpn = rpc_server_alpn,
                                        .tee_verify = identity_tee_verify,
                                        .ticket_verify = identity_ticket_verify,
                                        .ticket_key = &ticket_key };
    return tls_config_server(&server_config, &cfg);
}

/* ---- The server ---- */

static void deliver(struct run *run, struct span bytes) {
    static uint8_t plain[TLS_PLAIN_BYTES_MAX];
    for (size_t at = 0; at < bytes.len && !run->is_closed;) {
        const size_t left = bytes.len - at;
        const size_t len = run->piece_len != 0 && run->piece_len < left ? run->piece_len : left;
        struct tls_io io = { .in = { bytes.ptr + at, len }, .out = run->reply };
        struct rc rc = tls_is_up(run->server) ? OK : tls_handshake(run->server, &io);
        while (rc.err == E_OK) {
            size_t plain_len = 0;
            rc = tls_read(run->server, &io, plain, sizeof(plain), &plain_len);
            run->has_data = run->has_data || plain_len > 0;
        }
        run->reply = io.out;
        run->is_closed = rc.err != E_AGAIN;
        at += len;
    }
}

/* Returns the kind of client that the server believes it has. */
static enum kind check_identity(const struct tls *server) {
    const struct identity_peer *peer = tls_peer(server);
    if (peer == NULL) {
        ASSERT(!tls_is_up(server) || !tls_peer_has_certificate(server) ||
               tls_peer_why(server)->code != STATUS_OK);
        return KIND_ANONYMOUS;
    }
    /* No other private key has signed anything. */
    ASSERT(span_equal(key_of(tls_peer_certificate(server)), key_of(&certificates[KIND_WALLET])));
    const struct identity_ticket *ticket = tls_peer_ticket(server);
    if (ticket != NULL) {
        ASSERT(ticket->app_id == 7 && ticket->expires_at_ms == INT64_MAX);
        static const uint8_t issued[sizeof(ticket->grant_hash)] = { 1 };
        ASSERT(secret_equal(ticket->grant_hash, issued, sizeof(issued)));
        return KIND_TICKET;
    }
    return tls_peer_tee(server)->state == IDENTITY_TEE_PROVEN ? KIND_ENCLAVE : KIND_WALLET;
}

/* ---- The real client ---- */

static RC apply_edit(struct reader *edits, unsigned target, struct writer *w) {
    uint8_t wanted = 0;
    uint16_t offset = 0;
    uint16_t removed = 0;
    uint16_t len = 0;
    struct span added;
    TRY(read_u8(edits, &wanted));
    TRY(read_u16(edits, &offset));
    TRY(read_u16(edits, &removed));
    TRY(read_u16(edits, &len));
    TRY(read_span(edits, len < edits->len ? len : edits->len, &added));
    if (wanted % TARGET_COUNT == target && added.len <= w->bytes - w->len) {
        const size_t start = offset % (w->len + 1);
        const size_t end = removed < w->len - start ? start + removed : w->len;
        memmove(w->ptr + start + added.len, w->ptr + end, w->len - end);
        memcpy(w->ptr + start, added.ptr, added.len);
        w->len = w->len - (end - start) + added.len;
    }
    return OK;
}

static void write_edited(const struct run *run, unsigned target, struct span original,
                         struct writer *out) {
    struct reader edits = run->rest;
    struct rc rc = write_span(out, original);
    while (rc.err == E_OK) {
        rc = apply_edit(&edits, target, out);
    }
}

static RC send_records(struct run *run, struct reader flight) {
    static uint8_t bytes[BUFFER_BYTES];
    while (flight.len > 0) {
        struct writer body = { bytes, 0, sizeof(bytes) };
        struct span type_and_version;
        struct span original;
        uint16_t len = 0;
        TRY(read_span(&flight, 3, &type_and_version));
        TRY(read_u16(&flight, &len));
        TRY(read_span(&flight, len, &original));
        write_edited(run, ++run->record_count, original, &body);
        if ((run->flags & FLAG_FIX_LENGTH) != 0 && body.len >= MESSAGE_HEADER_BYTES) {
            const size_t message_len = ((size_t)bytes[2] << 8 | bytes[3]) + body.len - len;
            TRY(write_u16(&(struct writer){ bytes + 2, 0, 2 }, (uint16_t)message_len));
        }
        const uint8_t length[] = { (uint8_t)(body.len >> 8), (uint8_t)body.len };
        deliver(run, type_and_version);
        deliver(run, (struct span){ length, sizeof(length) });
        deliver(run, writer_span(&body));
    }
    return OK;
}

static RC converse(struct run *run, struct tls *client) {
    static uint8_t flight[BUFFER_BYTES];
    struct rc rc = ERR(AGAIN);
    for (int i = 0; i < FLIGHT_COUNT_MAX && rc.err == E_AGAIN && !run->is_closed; i++) {
        struct tls_io io = { .in = { run->reply.ptr, run->reply.len },
                             .out = { flight, 0, sizeof(flight) } };
        rc = tls_handshake(client, &io);
        if (rc.err == E_OK) {
            size_t len = 0;
            TRY(tls_write(client, &io, SPAN_LIT("request"), &len));
            tls_finish(client, &io);
        }
        run->reply.len = 0;
        TRY(send_records(run, (struct reader){ flight, io.out.len }));
    }
    return OK;
}

static RC trust_cb(void *ctx, const struct identity_peer *peer, struct status *why) {
    (void)ctx, (void)peer, (void)why;
    return OK;
}

static RC run_client(struct run *run) {
    static uint8_t der[TLS_PLAIN_BYTES_MAX];
    const struct tls_client_cfg cfg = { .verify = verify, .alpn = TLS_ALPN_NOVAKMS };
    mbedtls_x509_crt crt = certificates[run->kind]; /* mbedTLS sends `raw` without parsing it. */
    AUTO(tls_config_close) struct tls_config *config = NULL;
    AUTO(tls_close) struct tls *client = NULL;
    TRY(tls_config_client(&config, &cfg));
#if MBEDTLS_VERSION_MAJOR >= 3
    static const uint16_t groups[] = { MBEDTLS_SSL_IANA_TLS_GROUP_SECP384R1,
                                       MBEDTLS_SSL_IANA_TLS_GROUP_SECP256R1, 0 };
    if ((run->flags & FLAG_RETRY) != 0) {
        mbedtls_ssl_conf_groups(&config->conf, groups);
    }
    if ((run->flags & FLAG_TLS12) != 0) { /* The fallback would refuse a server that has TLS 1.3. */
        mbedtls_ssl_conf_min_tls_version(&config->conf, MBEDTLS_SSL_VERSION_TLS1_2);
        mbedtls_ssl_conf_max_tls_version(&config->conf, MBEDTLS_SSL_VERSION_TLS1_2);
    }
#endif
    if (run->kind != KIND_ANONYMOUS) {
        struct writer edited = { der, 0, sizeof(der) };
        write_edited(run, 0, (struct span){ crt.raw.p, crt.raw.len }, &edited);
        crt.raw.p = der;
        crt.raw.len = edited.len;
        crt.next = (run->flags & FLAG_CHAIN) != 0 ? &certificates[KIND_WALLET] : NULL;
        ENSURE(mbedtls_ssl_conf_own_cert(&config->conf, &crt,
                                         identity_credential_key(client_credential)) == 0,
               NOMEM);
    }
    TRY(tls_client_init(&client, config, "node.invalid", trust_cb, NULL));
    return converse(run, client);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static uint8_t reply[BUFFER_BYTES];
    if (size < 3) {
        return 0;
    }
    ASSERT(server_config != NULL || prepare().err == E_OK);
    struct run run = { .kind = data[0] < KIND_COUNT ? data[0] : KIND_RAW,
                       .flags = data[1],
                       .piece_len = data[2],
                       .rest = { data + 3, size - 3 },
                       .reply = { reply, 0, sizeof(reply) } };
    fuzz_random_reset(1);
    skips_cipher = (run.flags & FLAG_NO_CIPHER) != 0;
    ASSERT(tls_server_init(&run.server, server_config).err == E_OK);
    if (run.kind == KIND_RAW) {
        deliver(&run, (struct span){ run.rest.ptr, run.rest.len });
    } else {
        ASSERT(run_client(&run).err == E_OK);
    }
    const enum kind kind = check_identity(run.server);
    if (run.has_data) {
        has_served[kind][tls_version(run.server) - 12] = true;
    }
    tls_close(&run.server);
    return 0;
}

/* Random bytes rarely form a small edit that leaves the surrounding DER or message intact, so this adds such edits. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed) {
    uint8_t edit[] = { 0, 0, 0, 0, 1, 0, 1, 0 };
    uint8_t dice[8];
    fuzz_random_reset(seed);
    ASSERT(random_bytes(dice, sizeof(dice)).err == E_OK);
    if (size < 3 || size + sizeof(edit) > size_max || dice[0] % 4 != 0) {
        return LLVMFuzzerMutate(data, size, size_max);
    }
    if (data[0] == KIND_RAW || data[0] >= KIND_COUNT || dice[1] % 2 == 0) {
        data[0] = (uint8_t)(KIND_WALLET + dice[2] % (KIND_COUNT - KIND_WALLET));
        size = 3;
    }
    edit[0] = dice[3] % 2 == 0 ? 0 : dice[3] / 2;
    memcpy(edit + 1, dice + 4, 2);
    edit[4] = dice[6] < 32 ? dice[6] / 4 : 1;
    edit[7] = dice[7];
    memmove(data + 3 + sizeof(edit), data + 3, size - 3);
    memcpy(data + 3, edit, sizeof(edit));
    return size + sizeof(edit);
}

bool fuzz_corpus_is_complete(void) {
    bool is_complete = true;
    for (int kind = KIND_ANONYMOUS; kind < KIND_COUNT; kind++) {
        for (int version = 0; version < (MBEDTLS_VERSION_MAJOR >= 3 ? 2 : 1); version++) {
            if (!has_served[kind][version]) {
                (void)printf("no client of kind %d was served with TLS 1.%d\n", kind, 2 + version);
                is_complete = false;
            }
        }
    }
    return is_complete;
}
