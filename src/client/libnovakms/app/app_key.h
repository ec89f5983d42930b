/* SPDX-License-Identifier: Apache-2.0 */
/* A key as an application file declares it (docs/reference/application-file.md):
 *
 *     users secp256k1 per-user versions=1-2@0,3@1 current=3 retired=1-2
 *
 * Pure, any thread. Arguments are borrowed for the call. */
#pragma once

#include "base/status.h"
#include "crypto/generation.h"
#include "crypto/named_key_id.h"
#include "formats/wrapped_key.h"
#include "novakms/v1/keys.pb-c.h"

#define APP_RUN_COUNT_MAX (GENERATION_MAX + 1u)
/* Holds the line of any key, and a NUL. An imported key has one run, which leaves room for its attributes. */
#define APP_KEY_LINE_BYTES (256 + APP_RUN_COUNT_MAX * sizeof("65535-65535@128"))

/* The versions from first_version up to the next run have this generation. Both ascend from run to run. */
struct app_run {
    uint32_t first_version;
    uint32_t generation;
};

/* What novakmsctl has noted about a key (app_notes.h). All zero: nothing. */
struct app_note {
    uint32_t newest_version; /* When the key last got a version, or the pin last moved. */
    uint32_t pin;            /* The file's signer_generation at that time. */
    uint64_t added_unix_ms;  /* When the key was declared as new to the cluster. 0: it was not. */
    uint32_t first_version;  /* The current version at that time. 0 if not noted. */
    size_t line;
    bool is_kept; /* The file prevails even over a record that has survived a loss. */
};

struct app_key {
    char name[NAMED_KEY_NAME_BYTES_MAX + 1];
    enum named_key_type type;
    bool is_public;
    bool is_per_user; /* Only its children may be used. */
    bool
        has_generations; /* False in a file that has no cluster yet; its one run has generation 0. */
    uint32_t newest_version;  /* Versions 1 to this are declared. */
    uint32_t current_version; /* 0 if all versions are retired. */
    uint32_t retired_version; /* It and all older versions are retired. 0: none is. */
    size_t run_count;
    struct app_run runs[APP_RUN_COUNT_MAX];
    /* Of an imported key. wrapped.len is 0 for any other, for a stand-in, and in a listing. */
    uint8_t public_key[NAMED_KEY_PUBLIC_BYTES_MAX];
    struct wrapped_key wrapped;
    size_t line; /* In its file. */
    struct app_note note;
};

/* Parses the value of a line. MALFORMED; *why then says what is wrong, and quotes nothing. */
RC app_key_parse(struct span text, struct app_key *out, struct status *why);
/* Returns NULL, or a static text that says why the key's name excludes its type, versions or attributes. */
const char *app_key_problem(const struct app_key *key);
/* Returns an imported key's public key, borrowed. Empty if the key has no `wrapped`. */
struct span app_key_public(const struct app_key *key);
/* Writes the whole line, key='...', without a line end. Returns text. */
const char *app_key_format(const struct app_key *key, char text[static APP_KEY_LINE_BYTES]);

/* Returns the generation of a version. A version above the newest has the newest's. */
uint32_t app_key_generation(const struct app_key *key, uint32_t version);
/* Adds a version, which does not become current. Its generation is raised to the previous version's if it is lower.
 * TOO_BIG if the key has NAMED_KEY_VERSION_MAX versions, or for a generation above GENERATION_MAX. */
RC app_key_add_version(struct app_key *key, uint32_t generation);

/* Declares what a node's record says: the newest version is current, and disabled versions are retired.
 * UNAVAILABLE if the node is of release 0.3.0 or older and the generations do not follow from its response.
 * MALFORMED. Both set *why. */
RC app_key_of_record(const Novakms__V1__KeyInfo *record, struct app_key *out, struct status *why);
/* Returns the first version above `ignored` that is another key according to the record, or that the record cannot
 * get any more because it has moved to a later generation. Returns 0 if there is none. */
uint32_t app_key_find_conflict(const struct app_key *key, const struct app_key *record,
                               uint32_t ignored);
/* Returns true if the key was declared as new, but the cluster had it already, with another type or generation or with
 * another version in use. A kept key replaces nothing. `record` is app_key_of_record of `info`. */
bool app_key_replaces(const struct app_key *key, const struct app_key *record,
                      const Novakms__V1__KeyInfo *info);
/* Sets *out to the key with the record's type, visibility and versions. */
void app_key_correct(const struct app_key *key, const struct app_key *record, struct app_key *out);
