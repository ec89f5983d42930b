/* SPDX-License-Identifier: Apache-2.0 */
/* The asynchronous client for Odyn, for many callers on one libuv loop. Jobs wait in one queue and go to
 * Odyn over a few keep-alive connections, whose buffers are wiped after each job. A development node
 * has no Odyn and uses a local key and signer through the same functions.
 *
 * The queue is bounded in jobs and in bytes. It serves apps round-robin, one job per app and round.
 * Within a round, jobs that finish an application's call (encrypt, sign) go before jobs that start
 * one. When the queue is full, the app with the most in it loses its newest job, with
 * RESOURCE_EXHAUSTED.
 *
 * The pool verifies responses and pins Odyn's wallet and key like the blocking client, and has the same
 * errors (odyn/odyn.h). Everything runs on the loop's thread. */
#pragma once

#include <uv.h>

#include "identity/signer.h"
#include "odyn/call.h"

/* The longest text to encrypt, and the default limit for a decrypted text. */
#define ODYN_POOL_TEXT_BYTES_MAX (2 * 1024 * 1024)
#define ODYN_POOL_CONNECTION_COUNT_MAX 32

struct odyn_pool; /* Opaque. */
struct odyn_job;  /* Opaque. */

/* What a development node uses in place of Odyn. The pool borrows both until closed_cb. */
struct odyn_pool_local {
    const struct envelope_key *key;
    /* Called on libuv's thread pool, by one thread at a time. Other code may use the same signer
     * concurrently, so it must be thread-safe, as identity_keyfile_signer is. */
    const struct identity_signer *signer;
};

/* 0 and NULL select the default. */
struct odyn_pool_cfg {
    uv_loop_t *loop;                     /* Required. Borrowed until closed_cb. */
    const struct odyn_pool_local *local; /* Copied. NULL: call Odyn at base_url. */
    const char *base_url; /* Copied. http, a loopback host, no path. Default: ODYN_DEFAULT_URL. */
    /* The number of concurrent jobs, each on its own connection. Blocking clients have separate
     * connections. At most ODYN_POOL_CONNECTION_COUNT_MAX. Default: 4. */
    uint32_t connection_count;
    uint32_t job_count_max; /* Of queued jobs. Default: 1024. */
    size_t job_bytes_max;   /* Of the queued jobs' texts. Default: 32 MiB. */
    /* The longest text to decrypt; Odyn accepts 5 MiB. Default: ODYN_POOL_TEXT_BYTES_MAX. */
    size_t plain_bytes_max;
};

/* Creates a pool that the caller owns; *out is NULL on error. Does not contact Odyn. Errors, with
 * *why: BAD_CONFIG, NOMEM. */
RC odyn_pool_init(struct odyn_pool **out, const struct odyn_pool_cfg *cfg, struct status *why);
/* Closes *pool and sets it to NULL. No job's callback runs afterwards. closed_cb, which may be NULL,
 * runs on the loop when the pool's memory is wiped and freed, or at once if *pool is NULL. */
void odyn_pool_close(struct odyn_pool **pool, void *closed_ctx,
                     void (*closed_cb)(void *closed_ctx));

struct odyn_job_cfg {
    uint64_t app_id; /* The app whose turn the job uses. 0 is the node itself, without priority. */
    uint32_t timeout_ms; /* Required. Includes the time in the queue. */
    /* Runs once, never inside the function that starts the job, and not at all if that function fails
     * or the job is cancelled. The job is already freed, so clear your pointer to it first. done is
     * wiped after the callback. The callback may use or close the pool. */
    void (*done_cb)(void *ctx, const struct odyn_done *done);
    void *ctx;
};

/* Each of the next five functions starts a job. *out is valid until done_cb begins. Spans are borrowed
 * until then, or until odyn_job_cancel. Errors: INVALID (Odyn would refuse an argument), QUOTA (the
 * queue is full and no other app has more in it), NOMEM. */

/* Gets Odyn's wallet. */
RC odyn_pool_address(struct odyn_pool *pool, const struct odyn_job_cfg *cfg, struct odyn_job **out);
/* Gets Odyn's P-384 public key, which the registry calls teePubkey. */
RC odyn_pool_key(struct odyn_pool *pool, const struct odyn_job_cfg *cfg, struct odyn_job **out);
/* Decrypts what the sender (a DER SubjectPublicKeyInfo, as in the registry) encrypted to Odyn's key.
 * Odyn decrypts each nonce of a sender only once, so if the connection breaks after Odyn may have
 * received the request, the job fails with IO instead of being resent. It fails with INVALID if
 * decryption fails, the nonce was used before, or the plaintext is not UTF-8. */
RC odyn_pool_decrypt(struct odyn_pool *pool, const struct odyn_job_cfg *cfg,
                     const struct odyn_ciphertext *ciphertext, struct span sender_der,
                     struct odyn_job **out);
/* Encrypts plain, 1 to ODYN_POOL_TEXT_BYTES_MAX bytes of UTF-8, from Odyn's key to the receiver. */
RC odyn_pool_encrypt(struct odyn_pool *pool, const struct odyn_job_cfg *cfg, struct span plain,
                     struct span receiver_der, struct odyn_job **out);
/* Signs text (EIP-191), 1 to ODYN_TEXT_BYTES_MAX bytes of UTF-8. This function signs any such text, so
 * check untrusted text as identity_sign does. The pool verifies only the first signature and then one
 * in 64: use it for signatures that their recipients verify. */
RC odyn_pool_sign(struct odyn_pool *pool, const struct odyn_job_cfg *cfg, struct span text,
                  struct odyn_job **out);

/* Frees *job and sets it to NULL. Its callback does not run, and its spans are no longer borrowed.
 * Works in any state and inside other jobs' callbacks. Accepts NULL. Odyn still executes a request
 * that has already been sent. */
void odyn_job_cancel(struct odyn_job **job);
