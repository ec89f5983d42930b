/* SPDX-License-Identifier: Apache-2.0 */
/* The guard enforces an application file. It binds each call of KeyService to the file's type, version and generation
 * before the call is sent, and checks the response. A call therefore never reaches an undeclared key, a retired
 * version or a selector, whatever the node's record says. Pure; one call is used by one thread. */
#pragma once

#include "base/arena.h"
#include "crypto/child_name.h"
#include "formats/created_id.h"
#include "libnovakms/app/app_file.h"

/* What a client has seen of a key's disables. A loss or a restore may undo a disable; only an enable ends it here.
 * All zero is the initial state. */
struct guard_seen {
    uint32_t disabled_version; /* It and all older versions are disabled. */
    uint64_t known_unix_ms;    /* Of the latest disable or enable. Only a later enable counts. */
};

/* Both are borrowed. */
struct guard {
    const struct app_file *file;
    struct guard_seen *seen; /* One for each key of the file. */
};

/* Updates *seen from a node's record. */
void guard_see(struct guard_seen *seen, const Novakms__V1__KeyInfo *record);
/* Returns the newest version of a key of the file that is retired or was seen disabled, or 0. */
uint32_t guard_ended_version(const struct guard *guard, const struct app_key *key);

#define GUARD_NAME_BYTES (CHILD_NAME_BYTES_MAX + sizeof("@128/xaes-256-gcm"))

struct guard_method;

/* One call. The caller sets the first three fields, and zeroes the rest. */
struct guard_call {
    const char *method;            /* Of KeyService. Borrowed. */
    const ProtobufCMessage *given; /* Borrowed during guard_bind, and by `bound`. */
    struct arena *arena;           /* Must outlive the response. */

    const struct guard_method *row;
    const struct app_key *key; /* NULL: the call names none. */
    uint32_t version;          /* That the response must name. */
    uint32_t id_version;       /* The only version of a key of the AWS port's CreateKey. 0: any. */
    uint32_t try_count;        /* Versions that have not opened an age file. */
    bool
        has_met_disable; /* guard_bind refused a disabled version, or guard_check saw the node do so. */
    Novakms__V1__ItemStatus *
        *refusals; /* For each entry of a batch: NULL, or why it was not sent. */
    char name[GUARD_NAME_BYTES];
    union guard_request {
        ProtobufCMessage base;
        Novakms__V1__CreateKeyRequest create;
        Novakms__V1__DescribeKeyRequest describe;
        Novakms__V1__ListKeysRequest list;
        Novakms__V1__RotateKeyRequest rotate;
        Novakms__V1__DisableKeyRequest disable;
        Novakms__V1__EncryptRequest encrypt;
        Novakms__V1__DecryptRequest decrypt;
        Novakms__V1__RewrapRequest rewrap;
        Novakms__V1__GenerateDataKeyRequest data_key;
        Novakms__V1__BatchCipherRequest batch;
        Novakms__V1__SignRequest sign;
        Novakms__V1__GetPublicKeyRequest public_key;
        Novakms__V1__SignSchnorrRequest sign_schnorr;
        Novakms__V1__GetSchnorrKeyRequest schnorr_key;
        Novakms__V1__ComputeMacRequest compute_mac;
        Novakms__V1__VerifyMacRequest verify_mac;
        Novakms__V1__ExportKeyRequest export_key;
        Novakms__V1__GetSecretRequest secret;
        Novakms__V1__ListSecretsRequest secrets;
    } bound;
};

/* Sets call->bound to the request to send. May be repeated. On error *why is for the application. */
RC guard_bind(const struct guard *guard, struct guard_call *call, struct status *why);
/* Checks the response to call->bound, and makes the records and batch items in it follow the file. On error *why is
 * INTERNAL, and the response must be dropped. */
RC guard_check(const struct guard *guard, struct guard_call *call, ProtobufCMessage *response,
               struct status *why);
/* Returns true if the node's error leaves another version of an age key to try; guard_bind then selects it. */
bool guard_tries_next(const struct guard *guard, struct guard_call *call,
                      const struct status *error);

/* Writes NAME@GENERATION/TYPE#CONTEXT for a version of the key, and returns out. `context` is empty, or is a # and
 * what fits into the key's name. */
char *guard_select(const struct app_key *key, uint32_t version, struct span context,
                   char out[static GUARD_NAME_BYTES]);
/* Returns what the ids of CreateKey for a version of the key are bound to. */
struct created_id_scope guard_scope_of(const struct app_file *file, const struct app_key *key,
                                       uint32_t version);
/* Returns the name of the key that a request of KeyService uses or changes, borrowed; or NULL. */
const char *guard_name_of(const ProtobufCMessage *request);
/* INVALID, with *why, if a key's name has a selector. */
RC guard_refuse_selector(const char *name, struct status *why);
