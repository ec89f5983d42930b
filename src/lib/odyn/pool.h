/* SPDX-License-Identifier: Apache-2.0 */
/* Odyn for many callers on one libuv loop: what identity/odyn.h asks, without blocking. Jobs wait in
 * one queue and go to Odyn over a few kept connections, whose buffers are wiped. A development node
 * has a local key and signer behind the same functions.
 *
 * The queue is bounded in jobs and in bytes, and fair: it serves the apps in rounds, one job for each.
 * In a round, what finishes a call (encrypt, sign) goes before what begins one. When the queue is
 * full, whoever has most in it loses his newest job, with RESOURCE_EXHAUSTED.
 *
 * As in identity/odyn.h nothing is believed that can be checked, and the first wallet and the first
 * encryption key that Odyn names are the line's for good. Everything runs on the loop's thread. */
#pragma once

#include <uv.h>

#include "base/status.h"
#include "base/wallet.h"
#include "crypto/envelope.h"
#include "crypto/eth.h"
#include "identity/signer.h"

/* A text to sign, to encrypt, or that was decrypted. */
#define ODYN_POOL_TEXT_BYTES_MAX (2 * 1024 * 1024)

struct odyn_pool; /* Opaque. */
struct odyn_job;  /* Opaque. */

/* What a development node has in Odyn's place. Both are lent until closed_cb. */
struct odyn_pool_local {
    const struct envelope_key *key;
    /* Called on libuv's pool, by one thread at a time, but maybe while others use the same signer:
     * it must allow that, as identity_keyfile_signer's does. */
    const struct identity_signer *signer;
};

/* 0 and NULL choose the default. */
struct odyn_pool_cfg {
    uv_loop_t *loop;                     /* Required. Lent until closed_cb. */
    const struct odyn_pool_local *local; /* Copied. NULL: Odyn at base_url. */
    const char *base_url; /* Copied. http, a loopback host, no path. ODYN_DEFAULT_URL. */
    /* Jobs under way at once, each on a connection of its own: 4, at most
     * ODYN_POOL_CONNECTION_COUNT_MAX. The node's own calls of Odyn use others. */
    uint32_t connection_count;
    uint32_t job_count_max; /* Waiting: 1024. */
    size_t job_bytes_max;   /* Of their texts: 32 MiB. */
    size_t
        plain_bytes_max; /* Of one that is decrypted: ODYN_POOL_TEXT_BYTES_MAX. Odyn takes 5 MiB. */
};
#define ODYN_POOL_CONNECTION_COUNT_MAX 32

/* Gives *out, NULL on error. Calls nobody. BAD_CONFIG, NOMEM, and *why says what is wrong. */
RC odyn_pool_init(struct odyn_pool **out, const struct odyn_pool_cfg *cfg, struct status *why);
/* Takes *line, sets NULL. No job's callback runs any more. closed_cb (may be NULL) runs on the loop
 * when the line's memory is wiped and gone. Accepts NULL in it, and then runs closed_cb at once. */
void odyn_pool_close(struct odyn_pool **line, void *closed_ctx,
                     void (*closed_cb)(void *closed_ctx));

/* An encrypted text, as it travels in JSON. */
struct odyn_ciphertext {
    uint8_t nonce[ENVELOPE_NONCE_BYTES];
    struct span hex; /* Ciphertext and tag. Of either case, with or without 0x; Odyn's is lower case
                        without. */
};

/* Lent bytes that may be changed, as by a JSON reader that unescapes in place. */
struct odyn_plain {
    uint8_t *ptr;
    size_t len;
};

/* What a job came to: rc, why, and the one field of its kind. Lent for the callback, wiped after
 * it. */
struct odyn_done {
    struct rc rc;               /* The errors of identity/odyn.h; QUOTA: the queue was full. */
    const struct status *why;   /* OK, or one sentence: for the log, not for applications. */
    struct wallet wallet;       /* odyn_pool_address */
    struct envelope_public key; /* odyn_pool_key */
    struct odyn_plain plain;    /* odyn_pool_decrypt: UTF-8, maybe empty. */
    struct odyn_ciphertext ciphertext; /* odyn_pool_encrypt */
    struct eth_signature signature;    /* odyn_pool_sign: low s, v 27 or 28. */
};

struct odyn_job_cfg {
    uint64_t app_id;     /* Whose turn it takes. 0: the node's own, an app like others. */
    uint32_t timeout_ms; /* From now to the callback, waiting included. Required. */
    /* Once, never inside the function that starts the job; not at all when that fails or the job is
     * cancelled. Forget *out first. The line may be used and closed in it. */
    void (*done_cb)(void *ctx, const struct odyn_done *done);
    void *ctx;
};

/* Each starts one job and gives *out, which is valid until done_cb begins. What is passed in a span
 * is lent until then, or until odyn_job_cancel. On error done_cb never runs: INVALID for an argument
 * that Odyn would not take, QUOTA when the queue is full and nobody has more in it than this app,
 * NOMEM. */

/* Odyn's wallet, and its P-384 key, the on-chain teePubkey. */
RC odyn_pool_address(struct odyn_pool *line, const struct odyn_job_cfg *cfg, struct odyn_job **out);
RC odyn_pool_key(struct odyn_pool *line, const struct odyn_job_cfg *cfg, struct odyn_job **out);
/* Opens what sender (a DER SubjectPublicKeyInfo, as on chain) encrypted to Odyn's key. Never sent
 * twice when Odyn may have seen it, because it opens a nonce of a sender only once: then the job ends
 * with IO. INVALID: it does not open, was opened before, or is no UTF-8. */
RC odyn_pool_decrypt(struct odyn_pool *line, const struct odyn_job_cfg *cfg,
                     const struct odyn_ciphertext *sealed, struct span sender_der,
                     struct odyn_job **out);
/* Encrypts plain, 1 to ODYN_POOL_TEXT_BYTES_MAX bytes of UTF-8, from Odyn's key to receiver. */
RC odyn_pool_encrypt(struct odyn_pool *line, const struct odyn_job_cfg *cfg, struct span plain,
                     struct span receiver_der, struct odyn_job **out);
/* Signs text (EIP-191), 1 to ODYN_TEXT_BYTES_MAX bytes of UTF-8. Any text: whoever calls
 * this with what a stranger chose checks it as identity_sign does. For those who check the signature
 * themselves: only the first and one in 64 is checked here. */
RC odyn_pool_sign(struct odyn_pool *line, const struct odyn_job_cfg *cfg, struct span text,
                  struct odyn_job **out);

/* Takes *job, sets NULL: its callback does not run, and what it was lent is free. In any state, and
 * in callbacks of other jobs. Accepts NULL in it. What Odyn has been asked already, it does. */
void odyn_job_cancel(struct odyn_job **job);
