/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a call may use a version of a named key, and provides the key material. The methods of
 * KeyService share it. Private to this module. Functions run on the call's worker, and set *why or call->why
 * when they fail. */
#pragma once

#include "dispatch/records.h"
#include "features/named_keys/named_keys.h"
#include "formats/key_record.h"

/* Ends a message that refuses a call because of generations. */
#define KEY_USE_ADVICE "An application file avoids this"

/* A key of the caller's app, as one run of a method sees it. */
struct key_use {
    struct dispatch_worker *worker;
    struct dispatch_call *call;
    struct span name; /* With a child's context. Borrowed from the request or the call's arena. */
    struct span wrapped; /* The request's wrapped_key. */
    bool is_found;
    struct key_record record;
    /* From NAME@GENERATION or NAME@0xPUBLIC_KEY: the caller, not the record, selects the generation. */
    bool has_selector;
    uint32_t generation;        /* With a public key, key_use_resolve sets it. */
    struct span public_key_hex; /* Empty if the selector is a number. */
    enum named_key_type type;   /* From a final /TYPE; it overrides the record's. 0: none. */
    bool is_retyped;            /* The stored record has another type. */
};

/* Moves a selector from use->name to the fields above. INVALID_ARGUMENT. A method that does not call this refuses
 * selectors as invalid names. So do older nodes, which would ignore a new field and use another key. */
enum dispatch_outcome key_use_take_selector(struct key_use *use);
/* Lowers id->generation until the key has that public key, and takes a turn for each attempt. *id must outlive a
 * wait. *is_found is false if no generation down to `lowest` yields it. */
enum dispatch_outcome key_use_search(const struct key_use *use, struct span public_key,
                                     uint32_t lowest, struct named_key_id *id, bool *is_found);
/* Applies the selector, if any, to a version of a key pair. Call it after reading the record, and before taking a
 * turn. INVALID_ARGUMENT for version 0. NOT_FOUND if no generation yields the public key. */
enum dispatch_outcome key_use_resolve(struct key_use *use, uint32_t version);

/* Returns true if the cluster has ever lost its data or a majority, so that records may lack versions. Takes
 * the store's lock. */
bool key_use_may_have_lost(const struct state_shared *shared, uint64_t now_unix_ms);
/* Returns true for the name of a key or child, without a selector. Otherwise INVALID_ARGUMENT. */
bool key_use_check_name(struct span name, struct status *why);
/* Parses a stored record. */
bool key_use_parse(struct span bytes, struct key_record *out, struct status *why);
/* Checks the name, and reads its record, or a child's parent's, as dispatch_record_read does. A missing key is no
 * failure. */
enum dispatch_outcome key_use_find(struct key_use *use, bool is_fresh);
/* Like key_use_find, but a missing key is NOT_FOUND. */
enum dispatch_outcome key_use_read(struct key_use *use, bool is_fresh);
/* Reads the record again, fresh, unless the versions from lowest to highest exist and are enabled. A call is
 * then never refused because this node has missed a rotation or an enable. 0 stands for the newest. */
enum dispatch_outcome key_use_refresh(struct key_use *use, uint32_t lowest, uint32_t highest);

/* Sets *why to NOT_FOUND, without revealing the name. */
void key_use_explain_missing(struct status *why);
/* Sets call->why to FAILED_PRECONDITION, because the key's type cannot do `what`, such as "sign". */
enum dispatch_outcome key_use_fail_type(const struct key_use *use, const char *what);
/* Returns true if the version is at most the newest. Otherwise NOT_FOUND. */
bool key_use_check_exists(const struct key_record *record, uint32_t version, struct status *why);
/* Returns true unless the version is disabled (FAILED_PRECONDITION). A version above the newest belongs to a
 * record that was lost and created again. It is enabled unless all versions are disabled. */
bool key_use_check_enabled(const struct key_record *record, uint32_t version, struct status *why);
/* Returns the identity of a version, in the selector's generation if there is one; it borrows use->name. */
struct named_key_id key_use_id(const struct key_use *use, uint32_t version);
/* Refreshes the record if need be, and sets *id to an enabled version that exists, or that a selector names and that
 * may have been lost. 0 is the newest, or INVALID_ARGUMENT for a child. */
enum dispatch_outcome key_use_select(struct key_use *use, uint32_t version,
                                     struct named_key_id *id);
/* Sets *out to the material of a version, borrowed until the next call of this function. An imported key comes
 * from use->wrapped, which must be empty for any other. */
enum dispatch_outcome key_use_derive(const struct key_use *use, const struct named_key_id *id,
                                     struct keys_named_key **out);
/* Returns true if a field has at most bytes_max bytes. Otherwise INVALID_ARGUMENT. */
bool key_use_check_length(const char *field, size_t len, size_t bytes_max, struct status *why);
/* Describes a record. *out lives in the call's arena, and borrows name. */
enum dispatch_outcome key_use_describe(struct dispatch_call *call, const char *name,
                                       const struct key_record *record, Novakms__V1__KeyInfo **out);
