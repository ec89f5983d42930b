/* SPDX-License-Identifier: Apache-2.0 */
/* Private definitions of libnovakms (novakms.h). A client has one RPC channel per server, retries
 * calls across them, and converts generated messages to the public structs. One thread.
 *
 * api/ has the public calls and their results, and call/ runs and retries them. connection/ finds nodes, and
 * authenticates both sides. app/ enforces the application file. abi/ keeps former layouts in the shared library.
 *
 * Each file calls only those before it: result.c, order.c, credential.c, servers.c, standby.c, dev.c, call.c,
 * start.c, the tables of calls (ops.c, key_ops.c), raw.c, client.c. */
#pragma once

#include <uv.h>

#include "base/arena.h"
#include "base/status.h"
#include "identity/credential.h"
#include "identity/keyfile.h"
#include "libnovakms/attest/attester.h"
#include "libnovakms/call/policy.h"
#include "libnovakms/connection/members.h"
#include "libnovakms/connection/screen.h"
#include "libnovakms/novakms.h"
#include "net/proxy.h"
#include "novakms/v1/frame.pb-c.h"
#include "odyn/odyn.h"
#include "rpc/channel.h"

/* The lifetime of a TLS credential. It is renewed when less than a quarter remains, and backdated
 * for servers whose clock is behind. */
#define CLIENT_CREDENTIAL_S (12u * 3600)
#define CLIENT_CREDENTIAL_LEFT_S (3u * 3600)
#define CLIENT_CREDENTIAL_BACKDATE_S 300u
/* Delay between renewal attempts while the old credential is valid. */
#define CLIENT_REFRESH_PAUSE_MS 30000u
/* Tolerated clock skew of a server. */
#define CLIENT_SKEW_S 60u
/* A server that leaves the registry gets no calls after this long. */
#define CLIENT_RECHECK_MS 5000u
/* For connecting and again for the TLS handshake: with one server, and with several. */
#define CLIENT_CONNECT_TIMEOUT_MS 5000u
#define CLIENT_CONNECT_TIMEOUT_SEVERAL_MS 3000u
#define CLIENT_ATTEMPT_COUNT_DEFAULT 4u
#define CLIENT_ATTEMPT_COUNT_MAX 16u
/* Enough for all registry members plus some that the program names. */
#define CLIENT_WALLET_COUNT_MAX 320u
/* Memory for one request: the largest batch that fits into a frame, plus its structs. */
#define CLIENT_REQUEST_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* For all connections' buffers together. */
#define CLIENT_BUFFER_BYTES_MAX ((size_t)256 * 1024 * 1024)

/* ---- Which servers are trusted (trust.c) ---- */

struct client_trust {
    struct client_members *members; /* Borrowed. NULL: no registry. */
    struct wallet wallets[CLIENT_WALLET_COUNT_MAX];
    size_t wallet_count;
    bool accepts_any; /* See client_trust_anybody. */
    /* See client_restrict. */
    const char *refusal; /* NULL: there is no restriction. */
    struct wallet permitted[REGISTRY_MEMBER_COUNT_MAX];
    size_t permitted_count;
};

/* Initializes a zeroed trust from cfg's wallets and registry (members). Errors: INVALID, with *why,
 * if cfg trusts nothing or has a malformed wallet. */
RC client_trust_init(struct client_trust *trust, const struct novakms_cfg *cfg,
                     struct client_members *members, struct status *why);
/* A tls_check_cb; ctx is the trust. */
RC client_trust_check(void *ctx, const struct identity_peer *peer, struct status *why);

/* ---- The client's identity (identity.c) ---- */

struct client_identity {
    bool exists;
    struct identity_keyfile keyfile; /* Unused with an external signer. */
    struct identity_signer signer;   /* Borrows from keyfile or this struct. */
    novakms_sign_cb sign_cb;
    void *sign_data;
    struct odyn *odyn;                       /* NULL unless Odyn holds the keys. */
    struct identity_tee_prover prover;       /* Zero without Odyn. */
    void (*odyn_failed_cb)(const char *why); /* May be NULL. */
    struct status warning;                   /* Its code is OK; empty when there is none. */
};

/* Uses the Odyn at odyn_url or, if that is NULL, loads cfg's identity, if any. identity must not
 * move afterwards. */
RC client_identity_init(struct client_identity *identity, const struct novakms_cfg *cfg,
                        const char *odyn_url, struct status *why);
void client_identity_close(struct client_identity *identity);

/* ---- The HTTP proxy (proxy.c) ---- */

struct client_proxy {
    struct net_proxy proxy;
    bool is_from_environment;
    struct status why; /* A configuration error, reported on use. */
};

/* Initializes a zeroed proxy from cfg, or else the environment. Release it with net_proxy_close. */
void client_proxy_init(struct client_proxy *proxy, const struct novakms_cfg *cfg);
/* Sets *out to the proxy for a server (borrowed from *proxy), or to NULL for none. A proxy from the
 * environment, valid or not, never applies to loopback targets. Errors: INVALID, with *why. */
RC client_proxy_choose(const struct client_proxy *proxy, const char *target_text,
                       const struct net_proxy **out, struct status *why);

/* ---- The development node's directory (dev.c) ---- */

#define CLIENT_PATH_BYTES 4096

/* The contents of a development node's node.json. */
struct client_dev_node {
    char server[NET_URL_BYTES];
    char wallet[WALLET_TEXT_BYTES];
    uint64_t chain_id;
};

/* A development node's directory. Paths are absolute, because the program may change its working
 * directory. */
struct client_dev {
    char dir[CLIENT_PATH_BYTES];
    char node_path[CLIENT_PATH_BYTES];
    char identity_path[CLIENT_PATH_BYTES];
    char registry_path[CLIENT_PATH_BYTES];
    struct client_dev_node node;
    bool gives_server; /* The program named no server. */
    bool gives_identity;
};

/* Fills the unset fields of *cfg from cfg->dev_dir, except the identity if has_odyn. cfg then
 * borrows from dev. On error *why is UNAVAILABLE if the directory is not a node's, or
 * PERMISSION_DENIED if it is unreadable. */
RC client_dev_apply(struct client_dev *dev, struct novakms_cfg *cfg, bool has_odyn,
                    struct status *why);
/* Call before using a server. While the development node is not connected, reads its directory again:
 * the node may have restarted on another port, or with new keys. Keeps what it cannot read. */
void client_dev_follow(struct novakms *client);

/* ---- Results (result.c) ---- */

struct client_result {
    struct novakms_result public;   /* Must be first: the caller gets a pointer to it. */
    struct arena arena;             /* Holds everything that public points to. */
    const ProtobufCMessage *answer; /* Borrowed from the channel during the callback. */
    bool borrows_bytes; /* From answer, so they too are valid only during the callback. */
};

/* Returns a zeroed result, or NULL if memory is exhausted. */
struct client_result *client_result_make(void);
/* Returns a static "out of memory" result, which novakms_free accepts. */
struct novakms_result *client_result_nomem(void);
/* Sets the result's code, reason and message. */
void client_result_fail(struct novakms_result *result, const struct status *why);
/* Copies bytes into the result, unless it borrows them. Returns false if memory is exhausted. */
bool client_result_copy(struct client_result *r, struct novakms_span *out, const uint8_t *bytes,
                        size_t len);
/* Copies a C string into the result. NULL becomes "". */
bool client_result_text(struct client_result *r, const char **out, const char *text);
/* Returns a zeroed array in the result, or NULL if memory is exhausted. */
void *client_result_array(struct client_result *r, size_t count, size_t size);

/* ---- Stamps (result.c) ---- */

/* Compares by hlc, then by writer. */
int client_stamp_compare(const struct novakms_stamp *a, const struct novakms_stamp *b);

/* ---- The calls (ops.c) ---- */

struct client_op {
    const char *method; /* The method's name, such as "Derive". */
    const ProtobufCServiceDescriptor *service;
    bool needs_identity;
    size_t timeout_offset; /* Offset of timeout_ms in the arguments. */
    size_t seen_offset;    /* Offsets of the request's timestamps, or 0. */
    size_t wrote_offset;
    /* Builds the request in the arena. Returns NULL if memory is exhausted, or with *why set if the
     * arguments are invalid. */
    ProtobufCMessage *(*build)(struct arena *arena, const void *args, const char **why);
    /* Copies the response into r and raises *highest to its highest timestamp. Returns false if
     * memory is exhausted; for a write, *highest and may_miss are set even then. */
    bool (*read)(struct client_result *r, const ProtobufCMessage *answer,
                 struct novakms_stamp *highest);
};

extern const struct client_op client_op_derive;
extern const struct client_op client_op_derive_at;
extern const struct client_op client_op_put;
extern const struct client_op client_op_put_new;
extern const struct client_op client_op_get;
extern const struct client_op client_op_get_proven;
extern const struct client_op client_op_delete;
extern const struct client_op client_op_put_if;
extern const struct client_op client_op_delete_if;
extern const struct client_op client_op_get_latest;
extern const struct client_op client_op_list;
extern const struct client_op client_op_batch_derive;
extern const struct client_op client_op_batch_derive_at;
extern const struct client_op client_op_batch_get;
extern const struct client_op client_op_batch_put;
extern const struct client_op client_op_usage;
extern const struct client_op client_op_whoami;
extern const struct client_op client_op_status;
extern const struct client_op client_op_nodes;
/* Returns the op for a method, or NULL. */
const struct client_op *client_op_find(const ProtobufCServiceDescriptor *service,
                                       const char *method);

/* ---- The calls for named keys and secrets (key_ops.c) ---- */

/* The part of client_op_find for KeyService and PublicKeyService. */
const struct client_op *client_key_op_find(const ProtobufCServiceDescriptor *service,
                                           const char *method);

/* ---- A client (client.c) and its calls in progress (call.c) ---- */

/* Storage for a timestamp that a request points to. */
struct client_shown {
    struct novakms_stamp stamp;
    Novakms__V1__Stamp message;
    Novakms__V1__Stamp *given; /* A forwarded request's own timestamp, or NULL. */
};

enum client_wait_cause {
    CLIENT_WAITS_NOT,
    CLIENT_WAITS_FOR_LIST,
    CLIENT_WAITS_FOR_HOOKS,
    CLIENT_WAITS_TO_RETRY
};

struct client_call {
    struct client_call *prev;
    struct client_call *next;
    uint64_t id;
    struct novakms *client;
    struct client_op op;
    struct arena arena; /* The request. */
    ProtobufCMessage *request;
    struct client_shown seen; /* The timestamps sent in the last attempt. */
    struct client_shown wrote;
    uint64_t deadline_at_ms;
    uint64_t retry_until_ms; /* No further round of attempts begins later. 0: there is only one. */
    uint32_t pause_count;    /* Pauses between rounds so far. */
    uint32_t switch_count;   /* client_standby's, when this attempt began. */
    enum client_wait_cause wait;
    uint64_t wake_at_ms; /* The end of that wait. */
    bool is_hooked;
    bool is_cancelled;
    bool is_read;        /* Has no effect, so it is always safe to retry. */
    bool is_idempotent;  /* A write that is retried even after an unknown outcome. */
    bool maybe_executed; /* An attempt of a write had an unknown outcome. */
    bool has_waited;     /* Already waited for a new list after rejecting a server. */
    uint32_t attempt_count;
    size_t rotated_count; /* Members that the rotation has passed since the first attempt. */
    uint32_t tried_mask;  /* Servers tried since the list was read. */
    uint32_t slow_mask;   /* Those still connecting when the next was tried. */
    uint32_t again_mask;  /* Those whose last failure allows another attempt. */
    uint32_t head_start_count;
    bool has_head_start; /* The next server is tried unless this one connects soon. */
    bool has_share;      /* This attempt gets only part of the call's time. */
    enum client_rank rank;
    struct rpc_outcome failure;         /* The one to report, after a failed attempt. */
    char rejection[NOVAKMS_TEXT_BYTES]; /* Why a server was last rejected, or empty. */
    size_t server_idx;
    uint64_t channel_call_id;     /* 0: on no channel. */
    struct novakms_result *ready; /* A result to deliver in the next loop iteration. */
    /* Allocated before sending, so that a response is never lost for lack of memory. NULL once
     * delivered. */
    struct client_result *result;
    void *data;
    novakms_result_cb result_cb;
    max_align_t hooked[]; /* If is_hooked: novakms.hooked_bytes for the hooks, initially zero. */
};

/* Lets a layer above the calls (keeper.h) rewrite, delay and check those of one service. */
struct client_hooks {
    const ProtobufCServiceDescriptor *service;
    /* Before the first attempt. May replace call->request. AGAIN: the call waits for client_call_release, and
     * `work` is scheduled. */
    RC (*admit)(struct client_call *call, struct status *why);
    /* May change the response, or turn it into an error. */
    RC (*check)(struct client_call *call, ProtobufCMessage *response, struct status *why);
    /* Returns true if a node's final error is to be dropped, and the call admitted again. */
    bool (*retries)(struct client_call *call, const struct status *error);
    /* A new connection's server has passed its screening. Must start no call. */
    void (*connected)(struct novakms *client);
    void (*work)(struct novakms *client);  /* From the loop, after client_wake_hooks. */
    void (*close)(struct novakms *client); /* Just before the client is freed. */
};

struct client_server {
    struct rpc_channel *channel; /* NULL: the slot is free. */
    bool is_listed;              /* New calls may go to it. */
    bool is_unreached;           /* The last call did not reach it. */
    char target[NET_URL_BYTES];
    /* Only with standbys: */
    bool is_serving;             /* It has served the last call or probe. */
    struct novakms *prober;      /* The client, during a probe; otherwise NULL. */
    uint32_t failed_probe_count; /* Consecutive. */
    uint64_t probed_at_ms;       /* The end of the last probe, or 0. */
    uint64_t pinged_at_ms;       /* The latest ping that was seen unanswered. */
    uint64_t stalled_ms;         /* How long the client has not run since that ping. */
};

struct client_standby {
    bool is_enabled;
    void (*standby_cb)(const char *target);
    void (*silent_cb)(const char *target);
    uint32_t switch_count; /* How often a silent node was left. */
    uint64_t watch_at_ms;  /* When watch_timer is due. 0: it is stopped. */
    uv_timer_t watch_timer;
    uv_timer_t upkeep_timer;
};

struct novakms {
    uv_loop_t own_loop;
    uv_loop_t *loop;
    bool owns_loop;
    bool is_running; /* Inside the private loop. */
    bool is_closing;
    bool is_closed;

    struct client_members members;
    struct client_trust trust;
    struct client_screen screen;
    struct client_identity identity;
    struct attester
        *attester; /* In place of an identity and of trust, on plain Nitro. Otherwise NULL. */
    struct client_proxy proxy;
    struct client_dev dev;
    uint64_t chain_id;
    uint32_t timeout_ms;
    uint32_t attempt_count_max;
    uint32_t connect_timeout_ms;
    uint32_t head_start_ms; /* CLIENT_HEAD_START_MS, except in tests. */
    uint32_t keepalive_ms;
    uint32_t default_kdf; /* Wire values (defaults.c). */
    uint32_t default_generation;
    uint32_t default_durability;
    struct client_hooks *hooks; /* NULL: none. */
    size_t hooked_bytes; /* Not in *hooks: gcc 14.2 moves that load before the test for NULL. */
    struct identity_credential *credential;
    struct tls_config *tls;
    uint64_t refresh_at_ms; /* Earliest next renewal attempt. */

    struct net_budget budget;
    struct net_io *io;
    struct client_server servers[NOVAKMS_SERVER_COUNT_MAX];
    bool finds_servers;         /* Discovered in the registry, not named by the program. */
    size_t rotation_idx;        /* The next member to get a slot, counted from the newest. */
    size_t unusable_count;      /* Members without a usable URL. */
    struct status unusable_why; /* Why one of the other members cannot be called. */
    size_t preferred_idx;       /* The server that answered last. */
    struct client_standby standby;
    bool is_persistent; /* See client_set_persistent. */
    /* References that keep io open: channels, a read of the member list, the attester, and the client itself
     * until it is closed. */
    size_t hold_count;
    void (*release_cb)(void *client); /* Gives up one of them. */

    struct novakms_stamp seen;  /* The highest timestamp in any response. */
    struct novakms_stamp wrote; /* The highest timestamp of this client's writes. */
    uint64_t last_id;
    uint64_t told_count; /* Callbacks that ran. */
    struct client_call *calls;

    uv_timer_t ready_timer; /* Delivers results known at the start of a call. */
    uv_timer_t poll_timer;  /* Ends novakms_poll. */
    uv_timer_t wait_timer;  /* Ends calls that wait. */
    uv_timer_t hooks_timer;
    bool is_poll_over;
    unsigned handle_count;
    void *close_data;
    novakms_close_cb close_cb;
};

struct client_forwarded {
    struct client_op op;
    const ProtobufCMessage *request;
    uint32_t timeout_ms;
    bool skips_hooks;
};

/* What a client needs besides its novakms_cfg. */
struct client_opening {
    struct uv_loop_s *loop;              /* NULL: a private loop. */
    const char *odyn_url;                /* NULL unless Odyn has the identity. */
    const struct attester_cfg *attester; /* NULL unless the client attests itself. */
};

/* Like novakms_open. */
enum novakms_code client_open(const struct client_opening *opening, const struct novakms_cfg *cfg,
                              struct novakms **out, char error[NOVAKMS_TEXT_BYTES]);
/* Creates or renews the credential if it is due, and passes it to the channels. */
RC client_refresh(struct novakms *client, struct status *why);
/* Starts a call, like the public novakms_*_start functions. */
uint64_t client_start(struct novakms *client, const struct client_op *op, const void *args,
                      void *data, novakms_result_cb result_cb);
/* Like client_start, for raw.h's client_forward. */
RC client_start_request(struct novakms *client, const struct client_forwarded *forwarded,
                        uint64_t *id, void *data, novakms_result_cb result_cb);
/* Makes a call and waits for it. */
enum novakms_code client_wait(struct novakms *client, const struct client_op *op, const void *args,
                              struct novakms_result **out);
/* Defines the blocking and the asynchronous function of client_op_NAME. */
#define CLIENT_DEFINE_CALL(name, kind)                                                    \
    enum novakms_code novakms_##name(struct novakms *client,                              \
                                     const struct novakms_##kind##_args *args,            \
                                     struct novakms_result **out) {                       \
        return client_wait(client, &client_op_##name, args, out);                         \
    }                                                                                     \
    uint64_t novakms_##name##_start(struct novakms *client,                               \
                                    const struct novakms_##kind##_args *args, void *data, \
                                    novakms_result_cb result_cb) {                        \
        return client_start(client, &client_op_##name, args, data, result_cb);            \
    }
/* Delivers the results that are ready. */
void client_tell_ready(struct novakms *client);
/* Resumes the calls that were waiting for the member list. */
void client_resume(struct novakms *client);
/* Admits a call that is on no channel, or ends it with `failure` in the next loop iteration unless that is NULL. */
void client_call_release(struct client_call *call, const struct status *failure);
/* Schedules the hooks' `work`. */
void client_wake_hooks(struct novakms *client);
/* Gives the calls that wait a ready result of CANCELLED. */
void client_cancel_waiting(struct novakms *client);
/* Cancels a call; its result is delivered later. */
void client_call_cancel(struct client_call *call);

/* ---- The order of its calls (order.c) ---- */

/* Points the request's `seen` and `wrote` at the client's timestamps, or leaves them if they are later. */
void client_order_show(struct client_call *call);
/* Keeps a forwarded request's own timestamps for client_order_show. */
void client_order_keep_given(struct client_call *call);
/* Records the highest timestamp of a response. With may_miss, the writes that the request named may be lost with
 * their node, so later calls do not wait for them. */
void client_order_note(const struct client_call *call, const struct novakms_stamp *stamp,
                       bool may_miss);

/* ---- Its servers (servers.c) ---- */

/* Adds the servers of a list in novakms_cfg.servers syntax. */
RC client_servers_name(struct novakms *client, const char *text, struct status *why);
/* Applies the member list: new members get a channel, and former members get no more calls. */
void client_servers_update(struct novakms *client);
void client_servers_close(struct novakms *client);
/* For a call that has tried every server. The registry may list more members than there are slots, and
 * most may be dead nodes. This gives the slots of unreachable servers, except the call's current one,
 * to the next members, and marks them as untried in the calls in progress. Servers that are still
 * connecting are replaced only if there are no others. Does nothing once every member has had its
 * turn during the call. */
void client_servers_renew(struct client_call *call);
/* Does the same once, for no particular call. Keeps the servers in used_mask. */
void client_servers_rotate(struct novakms *client, uint32_t used_mask);
/* Returns true if the server is listed, connected and serving. Always false without standbys. */
bool client_server_is_proven(const struct client_server *server);
/* Returns the first server from from_idx on, wrapping around, that is not in skip_mask; proven servers come
 * first. Returns NOVAKMS_SERVER_COUNT_MAX if there is none. */
size_t client_servers_pick(const struct novakms *client, size_t from_idx, uint32_t skip_mask);
/* Returns the first connected server in mask, or NOVAKMS_SERVER_COUNT_MAX. */
size_t client_servers_pick_connected(const struct novakms *client, uint32_t mask);
/* Returns the number of servers that are not in skip_mask. */
uint32_t client_servers_count(const struct novakms *client, uint32_t skip_mask);
/* Sets *why to the reason that the registry yields no server. Returns UNAVAILABLE. */
RC client_servers_explain(const struct novakms *client, struct status *why);

/* ---- Its standbys (standby.c) ---- */

/* Call before each attempt. Watches for silent nodes until no call is in progress. */
void client_standby_watch(struct novakms *client);
