/* SPDX-License-Identifier: Apache-2.0 */
/* libnovakms, the C client of Nova KMS. An application uses it to derive keys and store data on a
 * cluster of nodes. Client and node authenticate each other by their wallets (Ethereum addresses)
 * in the TLS handshake. docs/developers/libnovakms.md is the guide. novakms_keys.h has the calls for
 * named keys and secrets, and novakms_generations.h those for a rotated master secret.
 *
 * A minimal program, for a node started with `nova-kms --dev`:
 *
 *     struct novakms *kms = NULL;
 *     char error[NOVAKMS_TEXT_BYTES];
 *     if (novakms_open(&(struct novakms_cfg){ .dev_dir = dir }, &kms, error) != NOVAKMS_OK) {
 *         return fail(error);
 *     }
 *     struct novakms_result *result = NULL;
 *     const struct novakms_derive_args args = { .path = novakms_text("disk") };
 *     if (novakms_derive(kms, &args, &result) == NOVAKMS_OK) {
 *         use_key(result->bytes.ptr, result->bytes.len);
 *     }
 *     novakms_free(&result);
 *     novakms_close(&kms);
 *
 * Each operation has a blocking form, novakms_NAME, and an asynchronous form, novakms_NAME_start.
 *
 * Threads: the library starts no threads of its own, but resolves host names and reads the chain on
 * libuv's thread pool. A client is not thread-safe: use one client per thread, or a lock around
 * every call. Callbacks run on the thread that runs the loop.
 *
 * Ownership: arguments are borrowed only until the function returns, even by the asynchronous
 * forms. The caller owns each result and releases it with novakms_free, which wipes it.
 *
 * Trust: the server's wallet is verified during the TLS handshake, before any of the caller's data
 * is sent. This check cannot be turned off. novakms_require_measurements also verifies its code.
 *
 * Identity: anyone who can make a wallet sign arbitrary text can impersonate it. Never sign
 * untrusted text that starts with NOVAKMS_SIGN_PREFIX; novakms_sign refuses to. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "novakms_health.h"

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define NOVAKMS_API __attribute__((visibility("default")))
#else
#define NOVAKMS_API
#endif

struct novakms;   /* A client: its servers, identity and connections. Opaque. */
struct uv_loop_s; /* libuv's uv_loop_t. */

#define NOVAKMS_WALLET_BYTES 20
#define NOVAKMS_KEY_BYTES 32
#define NOVAKMS_SIGNATURE_BYTES 65
#define NOVAKMS_WRITER_BYTES 16
#define NOVAKMS_HASH_BYTES 32
/* Buffer size for an error message, including the NUL. */
#define NOVAKMS_TEXT_BYTES 257
/* "0x", 40 lowercase hex digits, NUL. */
#define NOVAKMS_WALLET_TEXT_BYTES 43
#define NOVAKMS_SERVER_COUNT_MAX 16
#define NOVAKMS_BATCH_COUNT_MAX 256
#define NOVAKMS_SIGN_PREFIX "NovaKMS:"
/* The chain id that is used if novakms_cfg has none (Base Sepolia). */
#define NOVAKMS_CHAIN_ID_DEFAULT 84532
#define NOVAKMS_TIMEOUT_DEFAULT_MS 10000
#define NOVAKMS_TIMEOUT_MAX_MS 300000

/* The status of a call. These are gRPC's canonical codes,
 * https://grpc.github.io/grpc/core/md_doc_statuscodes.html. Programs should branch on the code; the
 * accompanying message is for people. */
enum novakms_code {
    NOVAKMS_OK = 0,
    NOVAKMS_CANCELLED = 1, /* By novakms_cancel or novakms_close. */
    NOVAKMS_UNKNOWN = 2,
    NOVAKMS_INVALID_ARGUMENT = 3,  /* The message names the field and what is allowed. */
    NOVAKMS_DEADLINE_EXCEEDED = 4, /* The call timed out. */
    NOVAKMS_NOT_FOUND = 5,         /* The key has no value. */
    NOVAKMS_ALREADY_EXISTS = 6,
    NOVAKMS_PERMISSION_DENIED = 7,   /* The wallet is not an authorized instance. */
    NOVAKMS_RESOURCE_EXHAUSTED = 8,  /* A rate, size or quota limit; see retry_after_ms. */
    NOVAKMS_FAILED_PRECONDITION = 9, /* A version condition failed, or API misuse. */
    NOVAKMS_ABORTED = 10,
    NOVAKMS_OUT_OF_RANGE = 11,
    NOVAKMS_UNIMPLEMENTED = 12, /* The node is too old for this call. */
    NOVAKMS_INTERNAL = 13,      /* A bug, or the node broke the protocol. */
    NOVAKMS_UNAVAILABLE = 14,   /* No node is reachable and ready. */
    NOVAKMS_DATA_LOSS = 15,
    NOVAKMS_UNAUTHENTICATED = 16 /* The client has no identity, or rejected the server's. */
};

/* Returns a code's name, such as "NOT_FOUND", or "UNKNOWN" for an invalid code. The string is
 * static. Thread-safe. */
NOVAKMS_API const char *novakms_code_name(enum novakms_code code);
/* Returns the library's version, such as "0.6.0". The string is static. Thread-safe. */
NOVAKMS_API const char *novakms_version(void);

/* A borrowed range of bytes. ptr may be NULL if len is 0. */
struct novakms_span {
    const void *ptr;
    size_t len;
};

/* Returns a span over a C string, without its NUL. Does not copy. Thread-safe. */
NOVAKMS_API struct novakms_span novakms_text(const char *text);

/* The timestamp of a write: a hybrid logical clock (hlc) and the id of the node that made the
 * write. Timestamps are ordered by hlc, then by writer. An hlc of 0 means no timestamp. */
struct novakms_stamp {
    uint64_t hlc; /* Unix milliseconds in the upper 48 bits, a counter in the lower 16. */
    uint8_t writer[NOVAKMS_WRITER_BYTES];
};

/* Define NOVAKMS_USE_DEFAULTS in every file of a program that calls novakms_set_defaults.
 *
 * Without the macro, a kdf or durability of zero means NOVAKMS_KDF_NOVA_V1 or
 * NOVAKMS_DURABILITY_LOCAL, so an omitted field looks like an explicit choice. With the macro, zero
 * means the client's default, those two constants get non-zero values, and the affected functions
 * link to different symbols. Code compiled without the macro therefore always derives the same
 * keys, even on a client that has defaults. */
#ifdef NOVAKMS_USE_DEFAULTS
#define NOVAKMS_EXPLICIT_ZERO 256
#define NOVAKMS_KDF_DEFAULT ((enum novakms_kdf)0)
#define NOVAKMS_DURABILITY_DEFAULT ((enum novakms_durability)0)
/* NOLINTBEGIN(readability-identifier-naming) These rename functions. */
#define novakms_derive novakms_derive_with_defaults
#define novakms_derive_start novakms_derive_with_defaults_start
#define novakms_put novakms_put_with_defaults
#define novakms_put_start novakms_put_with_defaults_start
#define novakms_put_new novakms_put_new_with_defaults
#define novakms_put_new_start novakms_put_new_with_defaults_start
#define novakms_delete novakms_delete_with_defaults
#define novakms_delete_start novakms_delete_with_defaults_start
#define novakms_batch_derive novakms_batch_derive_with_defaults
#define novakms_batch_derive_start novakms_batch_derive_with_defaults_start
#define novakms_batch_put novakms_batch_put_with_defaults
#define novakms_batch_put_start novakms_batch_put_with_defaults_start
/* NOLINTEND(readability-identifier-naming) */
#else
#define NOVAKMS_EXPLICIT_ZERO 0
#endif

/* The key derivation function. docs/reference/protocol.md has the formulas. */
enum novakms_kdf {
    /* Compatible with the Python and Rust nodes. Path and context are joined by a colon, so ("a:b",
     * "") and ("a", "b") yield the same key. */
    NOVAKMS_KDF_NOVA_V1 = NOVAKMS_EXPLICIT_ZERO,
    NOVAKMS_KDF_NOVA_V2 = 1 /* Different inputs always yield different keys. */
};

/* When a write is acknowledged. */
enum novakms_durability {
    NOVAKMS_DURABILITY_LOCAL = NOVAKMS_EXPLICIT_ZERO, /* The called node has it. */
    NOVAKMS_DURABILITY_ONE_PEER = 1,                  /* At least one other node has it too. */
    NOVAKMS_DURABILITY_QUORUM = 2                     /* A majority of the cluster has it. */
};

/* What must be true of a key for novakms_put_if or novakms_delete_if to write. */
enum novakms_condition {
    NOVAKMS_CONDITION_UNSPECIFIED = 0, /* INVALID_ARGUMENT, so that no overwrite is accidental. */
    NOVAKMS_CONDITION_ABSENT = 1,      /* The key holds no value. Not for a delete. */
    NOVAKMS_CONDITION_VERSION = 2,     /* The key holds a value with the given version. */
    NOVAKMS_CONDITION_NONE = 3 /* Always true; the write is ordered with the conditional ones. */
};

/* A signer for a wallet whose key the library does not hold. It must sign text according to EIP-191
 * and write r, s and v, where v is 0, 1, 27 or 28. text is borrowed, printable, and starts with
 * NOVAKMS_SIGN_PREFIX. Returns 0 on success. The library calls it from novakms_open, and from later
 * calls about twice a day. It may block. */
typedef int (*novakms_sign_cb)(void *data, struct novakms_span text,
                               uint8_t signature[NOVAKMS_SIGNATURE_BYTES]);

/* The configuration of a client. A zero field means "not set". Opening a client copies everything
 * that the pointers refer to, except sign_data. */
struct novakms_cfg {
    /* A comma-separated list of servers. Each is either "host:port" (IPv6: "[::1]:9443") for a
     * node's own TLS port, or a URL as in the registry, such as "https://384.example.cloud/", where
     * a reverse proxy may terminate TLS. Servers are tried in order. If one has not connected after
     * 250 ms, the next is tried in parallel. If NULL, the client discovers the nodes in the
     * registry and uses up to NOVAKMS_SERVER_COUNT_MAX of them at a time, in random order. */
    const char *servers;
    /* Which servers to trust. Set registry_path, rpc_url or server_wallets, or opening fails. With
     * server_wallets and a registry, a server that satisfies either is trusted.
     *
     * registry_path trusts every active, verified KMS node in a registry file, which is read again
     * when it changes. */
    const char *registry_path;
    /* Trusts the instances of app kms_app_id in the NovaAppRegistry contract at registry_address
     * ("0x" and 40 hex digits). The contract is read through the JSON-RPC server at rpc_url, which
     * must serve chain_id. These values always come from the program, never from the chain. The
     * JSON-RPC server decides which nodes are trusted, so use a light client or a server of your
     * own. rpc_url may be a comma-separated list of fallbacks, each of which is trusted alone. */
    const char *rpc_url;
    const char *registry_address;
    uint64_t kms_app_id;
    /* Calls fail if the latest known state of the on-chain registry is older than this, by its
     * block's timestamp. Default 180000; at most one day. */
    uint32_t registry_ttl_ms;
    /* Trusts these wallets: a comma-separated list of "0x" and 40 hex digits each. */
    const char *server_wallets;
    /* The client's identity. Set at most one of identity_path, identity_key and sign_cb. Without an
     * identity only novakms_status, novakms_nodes and novakms_get_published_key work.
     *
     * identity_path is a key file, as written by novakms_identity_new. */
    const char *identity_path;
    /* The wallet's private key, NOVAKMS_KEY_BYTES long. */
    const uint8_t *identity_key;
    /* An external signer: sign_cb signs for the address sign_wallet (NOVAKMS_WALLET_BYTES long) and
     * receives sign_data. */
    const uint8_t *sign_wallet;
    void *sign_data;
    novakms_sign_cb sign_cb;
    /* The directory of a `nova-kms --dev`. It supplies the servers, chain id, registry and identity
     * that are not set explicitly. Unless servers is set, the client follows that node when it
     * restarts on another port or its directory is recreated. */
    const char *dev_dir;
    /* The chain on which the wallets are registered. Both sides' signatures include it. Default
     * NOVAKMS_CHAIN_ID_DEFAULT. */
    uint64_t chain_id;
    /* The timeout of calls that set none. Default NOVAKMS_TIMEOUT_DEFAULT_MS; at most
     * NOVAKMS_TIMEOUT_MAX_MS. */
    uint32_t timeout_ms;
    /* The timeout for connecting (including any proxy and reverse proxy), and again for the TLS
     * handshake. Default 5000 with a single server, otherwise 3000. */
    uint32_t connect_timeout_ms;
    /* Attempts for a call that is safe to retry, including the first. Default 4; at most 16. */
    uint32_t attempt_count_max;
    /* Idle time after which a connection is probed with a ping; 0 means never. */
    uint32_t keepalive_ms;
    /* The HTTP CONNECT proxy for reaching servers: "http://[user:password@]host:port", or "" for
     * none. If NULL, the environment's https_proxy or HTTPS_PROXY applies, except to localhost and
     * loopback addresses. */
    const char *proxy;
    /* A comma-separated list of servers to reach without the proxy: names (including their
     * subdomains), addresses, CIDR ranges (10.0.0.0/8) or "*". Append ":port" to match only that
     * port. If NULL, and proxy is NULL too, the environment's no_proxy or NO_PROXY applies. */
    const char *no_proxy;
};

/* Creates a client with a private event loop, which runs only inside calls on that client. Reads
 * the configured files but does not connect yet. Release the client with novakms_close.
 *
 * On failure *out is NULL and error (which may be NULL) has a message. INVALID_ARGUMENT names the
 * invalid field; UNAUTHENTICATED means that the identity is unusable. On success error is empty, or
 * warns that the key file is group-readable. */
NOVAKMS_API enum novakms_code novakms_open(const struct novakms_cfg *cfg, struct novakms **out,
                                           char error[NOVAKMS_TEXT_BYTES]);
/* Like novakms_open, but uses the program's libuv loop. Only the asynchronous calls work. Their
 * callbacks run from that loop, and every function must be called on its thread. The loop must
 * outlive the client's memory; see novakms_close. */
NOVAKMS_API enum novakms_code novakms_open_on(struct uv_loop_s *loop, const struct novakms_cfg *cfg,
                                              struct novakms **out, char error[NOVAKMS_TEXT_BYTES]);

/* For a program in an enclave: like novakms_open_on, or like novakms_open if loop is NULL, but with
 * the identity held by Odyn, the enclave's signing service. cfg must not set an identity. odyn_url
 * is an http URL on a loopback host; NULL means "http://127.0.0.1:18000".
 *
 * The client proves possession of the enclave's P-384 key as well as its wallet, as nodes with
 * NODE_REQUIRE_TEE_KEY require. It calls Odyn when it opens, about twice a day, and for each new
 * connection. Each of these calls blocks the thread for up to 2 s. Returns UNAVAILABLE if Odyn does
 * not respond. */
NOVAKMS_API enum novakms_code novakms_open_odyn(struct uv_loop_s *loop,
                                                const struct novakms_cfg *cfg, const char *odyn_url,
                                                struct novakms **out,
                                                char error[NOVAKMS_TEXT_BYTES]);

/* Makes the client send calls only to nodes that prove, with a Nitro attestation document, that they run
 * one of these measurements (docs/verify.md). Call it right after opening: calls that were already sent
 * are not affected. The servers must still be trusted as novakms_cfg says.
 *
 * measurements is a comma-separated list of 1 to 32 values of 64 hex digits, each with an optional "0x".
 * root is NULL for AWS's root certificate, or for tests the SHA-256 of another root, in hex; never take
 * it from a source that an enclave's host controls. Both are copied. Another call replaces the list.
 *
 * Each node is verified once, which blocks the thread for up to 30 ms. Other nodes are skipped, and
 * verified again with exponential backoff. If no node is left, calls fail with UNAUTHENTICATED.
 *
 * Returns INVALID_ARGUMENT, with a message in error (which may be NULL), and then changes nothing. */
NOVAKMS_API enum novakms_code novakms_require_measurements(struct novakms *client,
                                                           const char *measurements,
                                                           const char *root,
                                                           char error[NOVAKMS_TEXT_BYTES]);

#ifdef NOVAKMS_USE_DEFAULTS
/* Sets what a kdf or durability of zero means in this client's later calls, including batches.
 * Initially, or if an argument here is zero, that is NOVAKMS_KDF_NOVA_V1 and
 * NOVAKMS_DURABILITY_LOCAL. A different KDF yields different keys, so call this once, right after
 * opening. Returns INVALID_ARGUMENT, and changes nothing, for an unknown value. */
NOVAKMS_API enum novakms_code novakms_set_defaults(struct novakms *client, enum novakms_kdf kdf,
                                                   enum novakms_durability durability);
#endif

typedef void (*novakms_close_cb)(void *data);
/* Closes *client and sets it to NULL. Accepts *client == NULL. Calls in flight complete with
 * CANCELLED before this returns.
 *
 * A client with a private loop is freed before this returns; do not close it from one of its
 * callbacks. On the program's loop the client is freed in later iterations. A stalled read of the
 * chain can delay that by a second, and a host name lookup until it completes. */
NOVAKMS_API void novakms_close(struct novakms **client);
/* Like novakms_close, and calls close_cb(data) once the client is freed. */
NOVAKMS_API void novakms_close_notify(struct novakms **client, void *data,
                                      novakms_close_cb close_cb);

/* One item of a batch, or one key of a list. */
struct novakms_item {
    enum novakms_code code;    /* Batches: this item's status. */
    const char *text;          /* The error message; empty when OK. */
    struct novakms_span key;   /* list: the key. */
    struct novakms_span bytes; /* batch_derive: the key. batch_get: the value. */
    struct novakms_stamp stamp;
    uint64_t value_bytes;     /* list: size of the value. */
    uint64_t expires_unix_ms; /* 0 means never. */
};

/* The caller's identity as the node sees it. */
struct novakms_caller {
    uint8_t wallet[NOVAKMS_WALLET_BYTES];
    uint64_t app_id;
    uint64_t version_id;
    uint64_t instance_id;
    bool is_kms_member;
};

/* A node's status. */
struct novakms_node_status {
    bool serving;
    const char *reason; /* Why the node is not serving; otherwise empty. */
    const char *version;
    uint64_t uptime_ms;
    uint8_t wallet[NOVAKMS_WALLET_BYTES];
    uint64_t chain_id;
    uint64_t kms_app_id;
    struct novakms_span master_secret_hash; /* 32 bytes, or empty. */
    uint64_t namespace_count;
    uint64_t key_count;
    uint64_t stored_bytes;
    uint64_t tombstone_count;
    uint64_t instance_count;
};

/* A member of the cluster. */
struct novakms_node {
    uint8_t wallet[NOVAKMS_WALLET_BYTES];
    uint64_t instance_id;
    uint64_t version_id;
    const char *url;
    bool is_self; /* Whether this is the node that responded. */
};

struct novakms_key_info;
struct novakms_secret_info;
struct novakms_statement;

/* The result of any call. Each field's comment names the calls that set it; for other calls it is
 * zero. Only the library allocates results, so a later release may append fields. */
struct novakms_result {
    enum novakms_code code;
    char text[NOVAKMS_TEXT_BYTES]; /* The error message; empty when OK. */
    uint32_t retry_after_ms; /* RESOURCE_EXHAUSTED: when to retry. 0: waiting does not help. */
    /* The call failed, but the write may have been made or may still take effect. Check this before
     * the code: a lost connection is UNAVAILABLE, and no memory for the response is
     * RESOURCE_EXHAUSTED. If `stamp` is set, the write was made and later calls are ordered after it. */
    bool maybe_executed;
    /* The node timed out waiting for a write that this client has made or seen, so a read may miss
     * that write. This is reported once: the client then forgets the write, so that later calls do
     * not wait for it. */
    bool may_miss;
    /* put, delete: the write's timestamp. get: that of the value, or of the delete that was found.
     * list: the highest among the keys. After a failed write: see maybe_executed. */
    struct novakms_stamp stamp;
    struct novakms_span bytes;  /* derive: the key. get: the value. */
    uint64_t expires_unix_ms;   /* get, get_latest, put_if: 0 means never. */
    bool existed;               /* delete: whether the node held a value. */
    struct novakms_item *items; /* list and the batches, in order. */
    size_t item_count;
    struct novakms_span page_token;  /* list: for the next page; empty on the last one. */
    struct novakms_caller caller;    /* whoami. */
    struct novakms_node_status node; /* status. */
    struct novakms_node *nodes;      /* nodes. */
    size_t node_count;
    /* put_if, get_latest: the version of the value. After a failed condition (put_new too): the key's
     * current version, with hlc 0 if it holds no value. The hlc strictly increases per key, also across
     * deletes, so it serves as a fencing token. Never pass a version to novakms_raise_seen. */
    struct novakms_stamp version;

    /* For the calls of novakms_keys.h, which defines the types and says which call sets what. */
    uint32_t key_version;
    uint32_t key_type; /* An enum novakms_key_type. */
    bool created;
    bool has_more; /* Another page follows. */
    struct novakms_span ciphertext;
    struct novakms_span public_key;
    const uint32_t *item_key_versions; /* One for each of `items`. */
    const struct novakms_statement *statement;
    const struct novakms_key_info *keys;
    size_t key_count;
    const struct novakms_secret_info *secrets;
    size_t secret_count;
    /* status: the address that signs statements of generation 0, NOVAKMS_WALLET_BYTES long. Empty if the
     * node has no master secret, or is of an older release. */
    struct novakms_span statement_signer;
    const struct novakms_signer *signers; /* status: of each generation that the node uses. */
    size_t signer_count;
    uint32_t newest_generation;            /* derive, batch_derive: see novakms_generations.h. */
    const struct novakms_app_usage *usage; /* usage: see novakms_usage.h. */
    const struct novakms_degradation *degraded; /* status. */
    size_t degraded_count;
    uint32_t reason; /* After a failure: an enum novakms_reason of <novakms/v1/reasons.h>, or 0. */
    const struct novakms_schnorr_key *schnorr_key;    /* sign_schnorr, get_schnorr_key. */
    const struct novakms_chain_source *chain_sources; /* status: none if the node reads Helios. */
    size_t chain_source_count;
};

/* Wipes and frees *result and sets it to NULL. Accepts *result == NULL. Callable from any thread. */
NOVAKMS_API void novakms_free(struct novakms_result **result);

/* The arguments of the calls. timeout_ms covers all attempts of a call; 0 means the timeout_ms of
 * novakms_cfg. */
struct novakms_derive_args {
    struct novakms_span path;    /* UTF-8, 1 to 1024 bytes, not blank. "data_key" is reserved. */
    struct novakms_span context; /* At most 1024 bytes. */
    uint32_t length;             /* The key's length in bytes, 1 to 1024. 0 means 32. */
    enum novakms_kdf kdf;
    uint32_t timeout_ms;
};

struct novakms_put_args {
    struct novakms_span key;   /* 1 to 1024 bytes. */
    struct novakms_span value; /* At most the node's limit, 1 MiB by default. */
    uint64_t ttl_ms;           /* 0: never expires. At most 10 years. */
    enum novakms_durability durability;
    uint32_t timeout_ms;
};

struct novakms_get_args {
    struct novakms_span key;
    uint32_t timeout_ms;
};

struct novakms_delete_args {
    struct novakms_span key;
    enum novakms_durability durability;
    uint32_t timeout_ms;
};

struct novakms_put_if_args {
    struct novakms_span key; /* key, value and ttl_ms are as in novakms_put_args. */
    struct novakms_span value;
    uint64_t ttl_ms;
    enum novakms_condition condition;
    struct novakms_stamp version; /* Required with NOVAKMS_CONDITION_VERSION, otherwise zero. */
    /* If the condition fails but the key holds exactly this value (with an expiry if and only if ttl_ms
     * is set), succeed without writing and return the stored version. For retrying after maybe_executed,
     * with a value that no other caller writes. */
    bool or_same;
    uint32_t timeout_ms;
};

struct novakms_delete_if_args {
    struct novakms_span key;
    enum novakms_condition condition; /* NOVAKMS_CONDITION_VERSION or NOVAKMS_CONDITION_NONE. */
    struct novakms_stamp version;     /* Required with NOVAKMS_CONDITION_VERSION, otherwise zero. */
    uint32_t timeout_ms;
};

struct novakms_list_args {
    struct novakms_span prefix;     /* Only keys that start with it; empty means all. */
    struct novakms_span page_token; /* From the previous page, with the same prefix. */
    uint32_t limit;                 /* Keys per page, 1 to 1000. 0 means 100. */
    uint32_t timeout_ms;
};

/* A batch has 1 to NOVAKMS_BATCH_COUNT_MAX items. The items' own timeout_ms and durability are
 * ignored. */
struct novakms_batch_derive_args {
    const struct novakms_derive_args *items;
    size_t item_count;
    uint32_t timeout_ms;
};

struct novakms_batch_get_args {
    const struct novakms_span *keys;
    size_t key_count;
    uint32_t timeout_ms;
};

struct novakms_batch_put_args {
    const struct novakms_put_args *items;
    size_t item_count;
    enum novakms_durability durability;
    uint32_t timeout_ms;
};

/* For calls without arguments of their own. */
struct novakms_plain_args {
    uint32_t timeout_ms;
};

/* The blocking calls. Each sets *out, even on failure, and returns (*out)->code. Release *out with
 * novakms_free. They return FAILED_PRECONDITION inside a callback, or on a client that uses the
 * program's loop.
 *
 * A call is retried, on the next server if there are several, only if it is a read or was certainly
 * not executed. A write that may have been executed is reported with maybe_executed instead.
 * docs/developers/libnovakms.md lists the cases.
 *
 * novakms_derive derives a key from the cluster's master secret and returns it in `bytes`. The same
 * app and arguments always yield the same key, on every node. Nothing is stored. */
NOVAKMS_API enum novakms_code novakms_derive(struct novakms *client,
                                             const struct novakms_derive_args *args,
                                             struct novakms_result **out);
/* Stores a value, replacing the key's previous value. */
NOVAKMS_API enum novakms_code novakms_put(struct novakms *client,
                                          const struct novakms_put_args *args,
                                          struct novakms_result **out);
/* Stores a value only if the key has none; otherwise returns ALREADY_EXISTS. Exactly one of several
 * concurrent calls succeeds, unless the cluster has a node of an older release
 * (docs/reference/protocol.md, only_new). novakms_put_if with NOVAKMS_CONDITION_ABSENT fails in
 * such a cluster instead, and also returns the new version. */
NOVAKMS_API enum novakms_code novakms_put_new(struct novakms *client,
                                              const struct novakms_put_args *args,
                                              struct novakms_result **out);
/* Reads a value into `bytes`. Returns NOT_FOUND if the key has no value or the value has
 * expired. */
NOVAKMS_API enum novakms_code novakms_get(struct novakms *client,
                                          const struct novakms_get_args *args,
                                          struct novakms_result **out);
/* Like novakms_get, but returns NOT_FOUND only if the node can prove that it lacks no QUORUM write
 * of the key. Returns UNAVAILABLE while too few members respond for that proof. A node of
 * early 0.1.0 treats it as novakms_get. */
NOVAKMS_API enum novakms_code novakms_get_proven(struct novakms *client,
                                                 const struct novakms_get_args *args,
                                                 struct novakms_result **out);
/* Deletes a value. Succeeds even if the key has none. */
NOVAKMS_API enum novakms_code novakms_delete(struct novakms *client,
                                             const struct novakms_delete_args *args,
                                             struct novakms_result **out);

/* The next three calls are linearizable across the cluster, and need a majority of its voters.
 *   ALREADY_EXISTS       NOVAKMS_CONDITION_ABSENT failed; the result has the current version.
 *   FAILED_PRECONDITION  NOVAKMS_CONDITION_VERSION failed; the result has the current version, if any.
 *   UNAVAILABLE          no majority responded, or the cluster has a node of an older release.
 *   UNIMPLEMENTED        the nodes that responded are of an older release.
 * After a failure without maybe_executed the write was not made and never will be. With
 * maybe_executed it may take effect even after a read has missed it. */
NOVAKMS_API enum novakms_code novakms_put_if(struct novakms *client,
                                             const struct novakms_put_if_args *args,
                                             struct novakms_result **out);
NOVAKMS_API enum novakms_code novakms_delete_if(struct novakms *client,
                                                const struct novakms_delete_if_args *args,
                                                struct novakms_result **out);
/* Returns the current value and its version. NOT_FOUND when the key holds no value. */
NOVAKMS_API enum novakms_code novakms_get_latest(struct novakms *client,
                                                 const struct novakms_get_args *args,
                                                 struct novakms_result **out);

/* Returns one page of keys in `items`, in byte order and without their values. */
NOVAKMS_API enum novakms_code novakms_list(struct novakms *client,
                                           const struct novakms_list_args *args,
                                           struct novakms_result **out);
/* A batch call returns OK if the node processed the items. Check each item's own code. */
NOVAKMS_API enum novakms_code novakms_batch_derive(struct novakms *client,
                                                   const struct novakms_batch_derive_args *args,
                                                   struct novakms_result **out);
NOVAKMS_API enum novakms_code novakms_batch_get(struct novakms *client,
                                                const struct novakms_batch_get_args *args,
                                                struct novakms_result **out);
/* Writes the items in order. This is not a transaction. */
NOVAKMS_API enum novakms_code novakms_batch_put(struct novakms *client,
                                                const struct novakms_batch_put_args *args,
                                                struct novakms_result **out);
/* These return the caller's identity, the node's status and the members. args may be NULL. */
NOVAKMS_API enum novakms_code novakms_whoami(struct novakms *client,
                                             const struct novakms_plain_args *args,
                                             struct novakms_result **out);
NOVAKMS_API enum novakms_code novakms_status(struct novakms *client,
                                             const struct novakms_plain_args *args,
                                             struct novakms_result **out);
NOVAKMS_API enum novakms_code novakms_nodes(struct novakms *client,
                                            const struct novakms_plain_args *args,
                                            struct novakms_result **out);

/* Receives the result of an asynchronous call, exactly once. It runs from the loop or from
 * novakms_close, never inside the function that started the call. The callback owns result and
 * releases it with novakms_free. */
typedef void (*novakms_result_cb)(void *data, struct novakms_result *result);

/* The asynchronous calls. Each returns an id for novakms_cancel. It returns 0 if memory is
 * exhausted or the client is closing, and result_cb then never runs. All other errors are reported
 * in the result. On a client with a private loop, drive the calls with novakms_poll. */
NOVAKMS_API uint64_t novakms_derive_start(struct novakms *client,
                                          const struct novakms_derive_args *args, void *data,
                                          novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_put_start(struct novakms *client, const struct novakms_put_args *args,
                                       void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_put_new_start(struct novakms *client,
                                           const struct novakms_put_args *args, void *data,
                                           novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_get_start(struct novakms *client, const struct novakms_get_args *args,
                                       void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_get_proven_start(struct novakms *client,
                                              const struct novakms_get_args *args, void *data,
                                              novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_delete_start(struct novakms *client,
                                          const struct novakms_delete_args *args, void *data,
                                          novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_put_if_start(struct novakms *client,
                                          const struct novakms_put_if_args *args, void *data,
                                          novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_delete_if_start(struct novakms *client,
                                             const struct novakms_delete_if_args *args, void *data,
                                             novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_get_latest_start(struct novakms *client,
                                              const struct novakms_get_args *args, void *data,
                                              novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_list_start(struct novakms *client,
                                        const struct novakms_list_args *args, void *data,
                                        novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_batch_derive_start(struct novakms *client,
                                                const struct novakms_batch_derive_args *args,
                                                void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_batch_get_start(struct novakms *client,
                                             const struct novakms_batch_get_args *args, void *data,
                                             novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_batch_put_start(struct novakms *client,
                                             const struct novakms_batch_put_args *args, void *data,
                                             novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_whoami_start(struct novakms *client,
                                          const struct novakms_plain_args *args, void *data,
                                          novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_status_start(struct novakms *client,
                                          const struct novakms_plain_args *args, void *data,
                                          novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_nodes_start(struct novakms *client,
                                         const struct novakms_plain_args *args, void *data,
                                         novakms_result_cb result_cb);

/* Completes an asynchronous call with CANCELLED in a later loop iteration. Ids of finished calls
 * are ignored. A write that was already sent may still take effect (maybe_executed). */
NOVAKMS_API void novakms_cancel(struct novakms *client, uint64_t id);

/* Runs the private loop until a call completes or timeout_ms has passed; 0 does not block. Returns
 * the number of calls still in flight. On a client that uses the program's loop it only returns
 * that number. */
NOVAKMS_API size_t novakms_poll(struct novakms *client, uint32_t timeout_ms);

/* Returns the highest timestamp that this client has seen. Every request carries it, and the
 * timestamp of the client's latest write. Any node therefore waits until it has both writes, and
 * orders new writes after them. */
NOVAKMS_API struct novakms_stamp novakms_seen(const struct novakms *client);
/* Raises the highest seen timestamp to one obtained from another process. This client's later
 * writes are then ordered after that write, and its calls wait for it until they see a higher
 * timestamp. */
NOVAKMS_API void novakms_raise_seen(struct novakms *client, const struct novakms_stamp *stamp);

/* Signs text with the client's identity according to EIP-191. Returns INVALID_ARGUMENT if text is
 * empty or starts with NOVAKMS_SIGN_PREFIX, because such a signature would allow impersonation.
 * Returns FAILED_PRECONDITION if the client has no identity. error may be NULL. */
NOVAKMS_API enum novakms_code novakms_sign(struct novakms *client, struct novakms_span text,
                                           uint8_t signature[NOVAKMS_SIGNATURE_BYTES],
                                           char error[NOVAKMS_TEXT_BYTES]);

/* Generates a random key, writes it to a new file of mode 0600, and returns its address in wallet.
 * The file must not exist. error may be NULL. Thread-safe. */
NOVAKMS_API enum novakms_code novakms_identity_new(const char *path,
                                                   char wallet[NOVAKMS_WALLET_TEXT_BYTES],
                                                   char error[NOVAKMS_TEXT_BYTES]);
/* Returns the address of a key file in wallet. error may be NULL; on success it may hold a warning,
 * as in novakms_open. Thread-safe. */
NOVAKMS_API enum novakms_code novakms_identity_show(const char *path,
                                                    char wallet[NOVAKMS_WALLET_TEXT_BYTES],
                                                    char error[NOVAKMS_TEXT_BYTES]);

/* Returns a protobuf-c service on the first server, for calling the generated stubs
 * (novakms/v1/kms.pb-c.h) directly. descriptor is that of KmsService, NodeService, KeyService or
 * PublicKeyService. The service is borrowed until the client is closed. Returns NULL if memory is
 * exhausted, cfg.servers was not set, or cfg.rpc_url was set.
 *
 * These calls use the client's timeout, are never retried and get no timestamps added. Their
 * closures run from the loop and receive NULL if the call failed. */
struct ProtobufCService;
struct ProtobufCServiceDescriptor;
NOVAKMS_API struct ProtobufCService *
novakms_channel_service(struct novakms *client,
                        const struct ProtobufCServiceDescriptor *descriptor);
/* Inside such a closure: returns the call's code, and its message in error, which may be NULL. */
NOVAKMS_API enum novakms_code novakms_channel_error(const struct novakms *client,
                                                    char error[NOVAKMS_TEXT_BYTES]);

#ifdef __cplusplus
}
#endif
