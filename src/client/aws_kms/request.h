/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and validates a request of the AWS KMS JSON API. A field that an operation does not implement is
 * refused, because it might change the request's meaning. No I/O. One thread, because of recipient.h. */
#pragma once

#include "aws_kms/key.h"
#include "aws_kms/recipient.h"
#include "base/arena.h"
#include "base/status.h"
#include "formats/created_id.h"

#define AWS_MARKER_MAX 1024u

enum aws_operation {
    AWS_ENCRYPT,
    AWS_DECRYPT,
    AWS_GENERATE_DATA_KEY,
    AWS_GENERATE_DATA_KEY_WITHOUT_PLAINTEXT,
    AWS_SIGN,
    AWS_VERIFY,
    AWS_GET_PUBLIC_KEY,
    AWS_DESCRIBE_KEY,
    AWS_LIST_KEYS,
    AWS_LIST_ALIASES,
    AWS_GENERATE_MAC,
    AWS_VERIFY_MAC,
    AWS_RE_ENCRYPT,
    AWS_GENERATE_RANDOM,
    AWS_CREATE_KEY,
};

struct aws_error {
    const char *type; /* Static. NULL: an internal error, which clients retry. */
    struct status why;
};
/* Sets *error and yields INVALID: return AWS_FAIL(error, "NotFound", "no key %s", name); */
#define AWS_FAIL(error, name, ...) \
    ((error)->type = name "Exception", FAIL(&(error)->why, INVALID, __VA_ARGS__))

/* A key of the application file. */
struct aws_declared {
    enum named_key_type type;
    bool is_per_user;
    bool is_public;
    uint32_t current_version;      /* 0: all versions are retired. */
    struct created_id_scope scope; /* Of the version that was asked for. */
};

struct aws_file {
    const void *ctx;
    /* Returns false unless the file declares the key and the version. Version 0 means the current one, if any. */
    bool (*find)(const void *ctx, struct span name, uint32_t version, struct aws_declared *out);
};

/* The spans point into the arena. */
struct aws_request {
    struct arena *arena;
    const struct aws_file *file; /* Borrowed. NULL: the agent has none. */
    struct aws_key_id id;        /* Its name is empty if the request names no key. */
    enum aws_operation operation;
    struct span input;     /* The plaintext, the node's ciphertext, or the message. */
    struct span context;   /* Encoded as associated data. */
    struct span signature; /* Or the MAC. */
    struct span algorithm; /* Empty: not given. */
    /* Receives the plaintext. NULL: the request has no Recipient. */
    const struct aws_recipient *recipient;
    bool accepts_recipient;
    bool is_digest;
    uint32_t random_len;      /* Of a data key, or of GenerateRandom. */
    uint32_t limit;           /* Of a list. */
    uint32_t first_idx;       /* A list's Marker. */
    enum named_key_type type; /* Of CreateKey. */
    /* ReEncrypt's source, as a request of Decrypt. The other fields describe the destination. */
    struct aws_request *source;
    /* What an id without a version means. 0: the newest version of a cipher, and version 1 of any other key. */
    uint32_t current_version;
};

/* Returns the version for a signature or a MAC. It never follows the node's newest, because a rotation would change an
 * address, and AWS's MACs do not name their version. */
static inline uint32_t aws_signing_version(const struct aws_request *request) {
    const uint32_t unnamed = request->current_version != 0 ? request->current_version : 1;
    return request->id.version != 0 ? request->id.version : unnamed;
}

/* Parses the X-Amz-Target header and the body. The caller sets arena, file, accepts_recipient, id.account and
 * id.region, and zeroes the rest of *request and *error. INVALID with *error; NOMEM; CRYPTO. */
RC aws_request_read(struct aws_request *request, struct span target, struct span body,
                    struct aws_error *error);
/* Checks a request for one key against its key's type, and replaces a message for ECDSA with its
 * digest. INVALID with *error; NOMEM; CRYPTO. */
RC aws_request_fit(struct aws_request *request, enum named_key_type type, struct aws_error *error);
