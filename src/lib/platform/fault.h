/* SPDX-License-Identifier: Apache-2.0 */
/* The errors of the platform's JSON calls, which the node's HTTP API and the agent both serve.
 *
 * The platform's runtime searches an error's body for phrases (docs/platform/http-api.md).
 * "Key not found" makes it forget a wallet, and some other phrases make it avoid the node. No
 * message therefore contains a key or the text of an internal error. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"
#include "http/exchange.h"

/* The runtime treats an error with this phrase as transient, and tells the application to retry. */
#define PLATFORM_TRANSIENT "out of sync"

/* Columns: name, HTTP status, code, message. */
#define PLATFORM_FAULT_MAP(X)                                                                      \
    X(NOT_READY, 503, "service_unavailable",                                                       \
      "this node is " PLATFORM_TRANSIENT " with the cluster")                                      \
    X(TURNED_OFF, 503, "service_unavailable", "this API is turned off on this node")               \
    X(BUSY, 503, "service_unavailable",                                                            \
      "this node is " PLATFORM_TRANSIENT " with its callers: there are too many; try again")       \
    X(NO_MEMORY, 503, "service_unavailable",                                                       \
      "this node is " PLATFORM_TRANSIENT ": it has no memory for the call; try again")             \
    /* Authentication and authorization. */                                                        \
    X(NO_PROOF, 403, "unauthorized", "Missing PoP authentication headers")                         \
    X(TIMESTAMP, 403, "unauthorized", "Invalid x-app-timestamp")                                   \
    X(STALE, 403, "unauthorized", "Stale timestamp")                                               \
    X(NONCE_ENCODING, 403, "unauthorized", "Invalid nonce encoding")                               \
    X(BAD_NONCE, 403, "unauthorized", "Invalid or expired nonce")                                  \
    X(SIGNATURE_FORMAT, 403, "unauthorized", "Invalid signature format")                           \
    X(SIGNATURE, 403, "unauthorized", "Invalid signature")                                         \
    X(WALLET_FORMAT, 403, "unauthorized", "Invalid wallet address")                                \
    X(WALLET, 403, "unauthorized", "App wallet header does not match signature")                   \
    X(INSTANCE_UNKNOWN, 403, "unauthorized", "Instance not found")                                 \
    X(INSTANCE, 403, "unauthorized", "Instance not active")                                        \
    X(ZK, 403, "unauthorized", "Instance not zkVerified")                                          \
    X(APP, 403, "unauthorized", "App not active")                                                  \
    X(VERSION, 403, "unauthorized", "Version revoked")                                             \
    X(DENIED, 403, "unauthorized", "The registry does not permit this instance")                   \
    X(REGISTRY, 500, "internal_error", "this node is " PLATFORM_TRANSIENT " with the registry")    \
    X(RATE, 429, "rate_limited",                                                                   \
      "Rate limit exceeded: this node is " PLATFORM_TRANSIENT " with its caller; try again later") \
    /* The envelope. */                                                                            \
    X(PLAINTEXT, 400, "bad_request",                                                               \
      "Request must be E2E encrypted. Plaintext fallback is disabled.")                            \
    X(NO_SENDER, 400, "bad_request", "Missing sender_tee_pubkey")                                  \
    X(NO_NONCE, 400, "bad_request", "Missing nonce")                                               \
    X(NO_DATA, 400, "bad_request", "Missing encrypted_data")                                       \
    X(SENDER, 403, "forbidden", "sender_tee_pubkey does not match on-chain registration")          \
    X(DECRYPT, 500, "internal_error", "The envelope cannot be decrypted, or was replayed")         \
    X(ENCLAVE, 500, "internal_error", "this node is " PLATFORM_TRANSIENT " with its enclave")      \
    /* The decrypted request. */                                                                   \
    X(CONTENT, 400, "bad_request", "The decrypted request is not a JSON object")                   \
    X(FIELDS, 400, "bad_request", "The decrypted request has unexpected fields")                   \
    X(NO_PATH, 400, "bad_request", "Missing 'path' field")                                         \
    X(PATH_EMPTY, 400, "bad_request", "Derive path must not be empty")                             \
    X(CONTEXT, 400, "bad_request", "'context' must be a string")                                   \
    X(LENGTH, 400, "bad_request", "'length' must be an integer")                                   \
    X(LENGTH_RANGE, 400, "bad_request", "'length' must be in range 1..1024")                       \
    X(NO_KEY, 400, "bad_request", "Missing 'key' field")                                           \
    X(NO_VALUE, 400, "bad_request", "Missing 'value' field")                                       \
    X(BASE64, 400, "bad_request", "Invalid base64 value")                                          \
    X(TTL, 400, "bad_request", "'ttl_ms' must be an unsigned integer")                             \
    X(REFUSED, 400, "bad_request", "The request is not allowed")                                   \
    /* The result. */                                                                              \
    X(NOT_FOUND, 404, "not_found", "Key not found")                                                \
    X(WALLET_EXISTS, 503, "service_unavailable",                                                   \
      "this node is " PLATFORM_TRANSIENT                                                           \
      " with the application: this wallet already exists; read it")                                \
    X(TOO_LARGE, 400, "bad_request", "The response is too large for this API")                     \
    X(FAILED, 500, "internal_error", "The node failed")

#define PLATFORM_FAULT_ENUM(name, status, code, text) PLATFORM_FAULT_##name,
enum platform_fault { PLATFORM_FINE, PLATFORM_FAULT_MAP(PLATFORM_FAULT_ENUM) PLATFORM_FAULT_COUNT };
#undef PLATFORM_FAULT_ENUM

struct platform_fault_text {
    unsigned status;
    const char *code;
    const char *text;
};
/* Returns the fault's static description. Not for PLATFORM_FINE. */
const struct platform_fault_text *platform_fault_text(enum platform_fault fault);

/* {"code":CODE,"message":TEXT} and its NUL. */
#define PLATFORM_FAULT_BODY_BYTES (STATUS_TEXT_BYTES * 2 + 64)
/* Writes the error's JSON into body, and returns it. detail is a more specific message, or NULL.
 * It replaces the fault's own message unless the runtime would interpret it differently. */
struct span platform_fault_body(enum platform_fault fault, const char *detail,
                                char body[static PLATFORM_FAULT_BODY_BYTES]);
/* Responds with the fault's status and platform_fault_body. On the exchange's loop. */
void platform_fault_answer(struct http_exchange *x, enum platform_fault fault, const char *detail);

/* How the platform's runtime interprets a failed call. */
enum platform_reading {
    PLATFORM_READS_FAILED,    /* The application gets a permanent error. */
    PLATFORM_READS_NOT_FOUND, /* There is no such key. */
    PLATFORM_READS_AVOID,     /* Transient; the node is avoided for a while. */
    PLATFORM_READS_TRANSIENT, /* The application may retry. */
};
enum platform_reading platform_fault_reading(unsigned status, struct span body);

/* Returns the fault for a failed KmsService call or a failed authorization. why->code must not
 * be OK. has_rate: the rate limit refused the call. */
enum platform_fault platform_fault_of(const struct status *why, bool has_rate);
