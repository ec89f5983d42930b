/* SPDX-License-Identifier: Apache-2.0 */
#include "net/tls_guard.h"
#include "test.h"

#define HANDSHAKE 22
#define APPLICATION_DATA 23
#define CLIENT_HELLO 1
#define SERVER_HELLO 2
#define CERTIFICATE 11

/* A record whose first message says that it has message_bytes. */
struct record {
    uint8_t type;
    uint8_t message;
    uint16_t body_bytes;
    uint16_t message_bytes;
};

/* Gives whether all of it may pass, when it comes in pieces. */
static bool pass(struct tls_guard *guard, const struct record *r, size_t piece_bytes) {
    static uint8_t wire[5 + UINT16_MAX];
    const uint8_t head[] = { r->type,
                             3,
                             3,
                             (uint8_t)(r->body_bytes >> 8),
                             (uint8_t)r->body_bytes,
                             r->message,
                             0,
                             (uint8_t)(r->message_bytes >> 8),
                             (uint8_t)r->message_bytes };
    size_t len = 5 + (size_t)r->body_bytes;
    memset(wire, 0, sizeof(wire));
    memcpy(wire, head, len < sizeof(head) ? len : sizeof(head));
    bool passes = true;
    for (size_t at = 0; at < len; at += piece_bytes) {
        size_t n = len - at < piece_bytes ? len - at : piece_bytes;
        passes = tls_guard_pass(guard, (struct span){ wire + at, n });
    }
    return passes;
}

static void test_what_passes(void **state) {
    static const struct {
        struct record records[4];
        bool passes;
    } rows[] = {
        /* A client's and a server's side of a handshake. */
        { { { HANDSHAKE, CLIENT_HELLO, 2000, 1996 },
            { HANDSHAKE, CERTIFICATE, 520, 516 },
            { HANDSHAKE, 15, 80, 76 } },
          true },
        { { { HANDSHAKE, SERVER_HELLO, 90, 86 },
            { APPLICATION_DATA, 0, 60, 0 },
            { APPLICATION_DATA, 0, 900, 0 } },
          true },
        { { { HANDSHAKE, CLIENT_HELLO, 1500, 1496 }, { HANDSHAKE, CLIENT_HELLO, 1500, 1496 } },
          true }, /* The second after a HelloRetryRequest. */
        { { { HANDSHAKE, CERTIFICATE, TLS_PROOF_BYTES_MAX, 0 } }, true },
        { { { HANDSHAKE, CERTIFICATE, TLS_PROOF_BYTES_MAX + 1, 0 } }, false },
        { { { APPLICATION_DATA, 0, 700, 0 }, { APPLICATION_DATA, 0, 700, 0 } }, false },
        /* Behind a hello, in its record. */
        { { { HANDSHAKE, CLIENT_HELLO, 2000, 200 } }, false },
        { { { HANDSHAKE, CLIENT_HELLO, 1500, 1496 },
            { 20, 1, 1, 0 },
            { HANDSHAKE, CLIENT_HELLO, 1500, 1496 },
            { HANDSHAKE, CERTIFICATE, 700, 696 } },
          true },
        /* The rest of a message that was begun before, and only looks like a hello. */
        { { { HANDSHAKE, CLIENT_HELLO, 200, 196 },
            { HANDSHAKE, CERTIFICATE, 500, 16000 },
            { HANDSHAKE, SERVER_HELLO, 15500, 60000 } },
          false },
        { { { HANDSHAKE, SERVER_HELLO, 50, 86 }, { HANDSHAKE, SERVER_HELLO, 15500, 60000 } },
          false },
        { { { HANDSHAKE, CERTIFICATE, 3, 0 }, { HANDSHAKE, SERVER_HELLO, 15500, 15496 } }, false },
        /* Hellos in name only. */
        { { { APPLICATION_DATA, CLIENT_HELLO, 2000, 1996 } }, false },
    };
    static const size_t pieces[] = { 1, 5, 7, UINT16_MAX };
    (void)state;
    for (size_t i = 0; i < TEST_ROWS(rows); i++) {
        for (size_t k = 0; k < TEST_ROWS(pieces); k++) {
            struct tls_guard guard = { 0 };
            bool passes = true;
            for (size_t n = 0; n < 4 && rows[i].records[n].type != 0; n++) {
                passes = pass(&guard, &rows[i].records[n], pieces[k]);
            }
            assert_int_equal(passes, rows[i].passes);
        }
    }
}

/* Records without a message's header: alerts, and what nobody sends. */
static void test_short_records(void **state) {
    (void)state;
    struct tls_guard guard = { 0 };
    for (uint16_t body_bytes = 0; body_bytes < 4; body_bytes++) {
        const struct record r = { HANDSHAKE, CLIENT_HELLO, body_bytes, 0 };
        assert_true(pass(&guard, &r, 1));
    }
    assert_int_equal(guard.proof_bytes, 1 + 2 + 3);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_passes),
        cmocka_unit_test(test_short_records),
    };
    return cmocka_run_group_tests_name("tls_guard", tests, NULL, NULL);
}
