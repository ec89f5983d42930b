/* SPDX-License-Identifier: Apache-2.0 */
/* Counts a peer's handshake records, to reject expensive certificate chains early. */
#include "net/tls_guard.h"

/* RFC 8446, sections 5.1 and 4: type, version, length; then the message's type and length. */
#define RECORD_HEADER_BYTES 5u
#define RECORD_HANDSHAKE 22u
#define CHANGE_CIPHER_SPEC_BYTES 1u
#define MESSAGE_HEADER_BYTES 4u
#define MESSAGE_CLIENT_HELLO 1u
#define MESSAGE_SERVER_HELLO 2u

static size_t body_bytes(const struct tls_guard *g) {
    return (size_t)g->head[3] << 8 | g->head[4];
}

/* Returns true if the record is exactly one hello. Only then is the next record known to start with
 * a real message header, and not with attacker-chosen bytes. A fragment counts against the limit
 * and ends the exemption. A change_cipher_spec may come between two hellos. */
static bool is_hello(const struct tls_guard *g) {
    const uint8_t *message = g->head + RECORD_HEADER_BYTES;
    size_t bytes = (size_t)message[1] << 16 | (size_t)message[2] << 8 | message[3];
    return g->proof_bytes <= CHANGE_CIPHER_SPEC_BYTES && g->head[0] == RECORD_HANDSHAKE &&
           (message[0] == MESSAGE_CLIENT_HELLO || message[0] == MESSAGE_SERVER_HELLO) &&
           MESSAGE_HEADER_BYTES + bytes == body_bytes(g);
}

/* A record is counted at its last byte, because TLS ignores incomplete records. */
static void take_byte(struct tls_guard *g, uint8_t byte) {
    if (g->seen_bytes < sizeof(g->head)) {
        g->head[g->seen_bytes] = byte;
    }
    g->seen_bytes++;
    if (g->seen_bytes >= RECORD_HEADER_BYTES &&
        g->seen_bytes == RECORD_HEADER_BYTES + body_bytes(g)) {
        g->proof_bytes += is_hello(g) ? 0 : body_bytes(g);
        g->seen_bytes = 0;
    }
}

bool tls_guard_pass(struct tls_guard *g, struct span bytes) {
    for (size_t i = 0; i < bytes.len; i++) {
        take_byte(g, bytes.ptr[i]);
    }
    return g->proof_bytes <= TLS_PROOF_BYTES_MAX;
}
