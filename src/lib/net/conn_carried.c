/* SPDX-License-Identifier: Apache-2.0 */
/* Tunnels a TLS session through an outer one, the carrier, which a reverse proxy terminates. Only
 * clients do this, so the buffers are allocated on first use. */
#include <stdlib.h>

#include "base/poison.h"
#include "net/conn_internal.h"

struct conn_carried {
    uint8_t in[NET_READ_BYTES + TLS_RECORD_BYTES_MAX]; /* One read, plus a partial record. */
    /* The output of one wake-up, sent in one write. */
    uint8_t out[NET_CIPHER_OUT_BYTES + TLS_RECORD_BYTES_MAX];
};

RC net_conn_init_carried(struct net_io *io) {
    if (io->carried == NULL) {
        io->carried = malloc(sizeof(*io->carried));
    }
    ENSURE(io->carried != NULL, NOMEM);
    return OK;
}

RC net_conn_unwrap(struct net_conn *conn, struct span bytes, struct span *out) {
    struct conn_carried *carried = conn->io->carried;
    struct tls_io step = { .in = { bytes.ptr, bytes.len },
                           .out = { carried->out, 0, sizeof(carried->out) } };
    struct rc rc = OK;
    size_t len = 0;
    UNPOISON(carried->in, sizeof(carried->in));
    while (rc.err == E_OK && len < sizeof(carried->in)) {
        size_t n = 0;
        rc = tls_read(conn->carrier, &step, carried->in + len, sizeof(carried->in) - len, &n);
        len += n;
    }
    POISON(carried->in + len, sizeof(carried->in) - len);
    net_conn_send_raw(conn, writer_span(&step.out)); /* An alert, if anything. */
    *out = (struct span){ carried->in, len };
    return rc.err == E_AGAIN ? OK : rc;
}

void net_conn_wrap(struct net_conn *conn, struct span bytes) {
    struct conn_carried *carried = conn->io->carried;
    while (bytes.len > 0 && conn->state != CONN_CLOSED) {
        struct tls_io step = { .out = { carried->out, 0, sizeof(carried->out) } };
        size_t n = 0;
        struct rc rc = tls_write(conn->carrier, &step, bytes, &n);
        if (rc.err != E_OK || n == 0) {
            net_conn_close(conn, rc.err != E_OK ? rc : ERR(CRYPTO), "TLS cannot encrypt");
            return;
        }
        bytes = (struct span){ bytes.ptr + n, bytes.len - n };
        net_conn_send_raw(conn, writer_span(&step.out));
    }
}

void net_conn_finish_carrier(struct net_conn *conn) {
    struct conn_carried *carried = conn->io->carried;
    struct tls_io step = { .out = { carried->out, 0, sizeof(carried->out) } };
    tls_finish(conn->carrier, &step);
    net_conn_send_raw(conn, writer_span(&step.out));
}
