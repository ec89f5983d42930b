/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the keys of --key, or confirms that they exist as listed, and pins each key's version 1. At startup it
 * retries every failure, because the application's owner may fix the cause. Later it creates a lost key again,
 * but only as pinned. Use it only on the upstream's loop. */
#pragma once

#include "agent/upstream.h"
#include "novakms/v1/keys.pb-c.h"

/* Embed it in its owner, which sets the first two fields (they must outlive it) and zeroes the rest. */
struct agent_creation {
    struct agent_upstream *upstream;
    void (*complete_cb)(void); /* Runs after agent_memory.has_keys is set. */

    uv_timer_t timer;                 /* Until the next call. */
    uv_timer_t review_timer;          /* Checks all keys, to notice disabled versions. */
    struct agent_call *call;          /* NULL: none is in flight. */
    bool is_due[AGENT_KEY_COUNT_MAX]; /* The key is to be checked. */
    size_t key_idx;
    enum key_step step;
    char name[NAMED_KEY_NAME_BYTES_MAX + 1];
    char selected[NAMED_KEY_NAME_BYTES_MAX + sizeof("@4294967295")];
    union {
        ProtobufCMessage base;
        Novakms__V1__DescribeKeyRequest find;
        Novakms__V1__CreateKeyRequest create;
        Novakms__V1__GetPublicKeyRequest read;
    } request;
    struct status failure; /* The last one. */
};

void agent_creation_init(struct agent_creation *creation, uv_loop_t *loop);
/* Call it whenever the upstream starts serving. Checks all keys. */
void agent_creation_resume(struct agent_creation *creation);
/* The upstream's key_refused_cb, for the struct agent_creation in ctx. Checks the key that the request names,
 * at most once a second. */
void agent_creation_note_refused(void *ctx, const struct client_raw *raw);
/* Returns the pin of a key in the options' list, borrowed. NULL if version 1 was disabled, or if it is a rotated
 * cipher's and its generation is unknown. */
const struct agent_key *agent_creation_pin(const struct agent_creation *creation,
                                           const struct agent_key *key);
/* Returns what the AWS KMS port does with a call of a key in the options' list, and schedules a check if the verdict
 * calls for one. While any key shows that the cluster has another master secret, all keys count as changed. */
enum key_verdict agent_creation_judge(struct agent_creation *creation, const struct agent_key *key,
                                      enum key_reply reply);
/* Call it before closing the upstream. *creation must stay valid for one more loop iteration. */
void agent_creation_close(struct agent_creation *creation);
