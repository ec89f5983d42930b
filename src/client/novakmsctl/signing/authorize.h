/* SPDX-License-Identifier: Apache-2.0 */
/* The one way in which a command gets an owner's or a delegate's signature (docs/operators/signing.md). The
 * command lists CTL_SIGNING_USES among its options, calls ctl_authorization_begin, builds its texts with the times
 * that this returns, and calls ctl_authorize. A text is always built here, never taken from a file or a node.
 * One thread. */
#pragma once

#include "novakmsctl/signing/request.h"

enum ctl_sign_mode {
    CTL_SIGN_NONE,    /* No option says who signs. */
    CTL_SIGN_SHOW,    /* --show-text */
    CTL_SIGN_REQUEST, /* --request */
    CTL_SIGN_SUBMIT,  /* --submit */
    CTL_SIGN_GIVEN,   /* --signature */
    CTL_SIGN_PROGRAM, /* --sign-with */
    CTL_SIGN_KEY,     /* --identity or --dev-dir */
};
/* Returns the first of the modes above whose option is given. */
enum ctl_sign_mode ctl_sign_mode(const struct ctl_options *o);
/* Returns true if this run makes the signature itself. */
bool ctl_signs_here(const struct ctl_options *o);
/* Returns true if this run signs, alone or beside signatures from elsewhere. */
bool ctl_adds_signature(const struct ctl_options *o);
/* Returns true if this run only shows the texts or writes a request. */
bool ctl_signs_later(const struct ctl_options *o);
/* Returns true if an option is given that only owners and delegates use. */
bool ctl_has_signing_option(const struct ctl_options *o);
/* For a command that does not show its text unasked: prints an error and returns false for CTL_SIGN_NONE. */
bool ctl_require_signer(const struct ctl_options *o);
/* A ctl_command.check for commands whose --signature needs --until. */
const char *ctl_check_until(const struct ctl_options *o);
/* For ctl_run: checks the signing options. Reads the files of --submit into a zeroed request, which *o then
 * borrows, and takes --issued and --until from them. Prints any error. */
enum ctl_exit ctl_signing_prepare(struct ctl_options *o, struct ctl_request *submitted);

/* An application, as a node has read it from the registry. The id 0 stands for the cluster. */
struct ctl_app {
    uint64_t id;
    struct wallet owner; /* Zero if it is not known. */
    bool owner_is_key;   /* The owner is known to be no contract. */
    struct wallet kms_registry;
};

/* All pointers are borrowed. */
struct ctl_authorization {
    const struct ctl_options *o;
    struct ctl_app app; /* Its owner signs, or with --permission a delegate. */
    uint64_t chain_id;
    uint64_t issued_unix_ms;
    uint64_t until_unix_s; /* The last field of every text; 0 if they do not expire. */
    const char
        *salt; /* In hex, or NULL. It is needed again to submit, but signers must not see it. */
    bool is_stored;   /* No node sees the signature now, so it is checked here in every mode. */
    bool is_verified; /* Set by ctl_authorize: the signatures are known to be valid. */
};
/* Chooses the times: those of the earlier run, or else an hour for a signature that is made now, and 2 days for
 * one that is made elsewhere. The command may change them. */
struct ctl_authorization ctl_authorization_begin(const struct ctl_options *o,
                                                 const struct ctl_app *app, uint64_t chain_id);

struct ctl_text {
    const char *text;
    struct ctl_signed *out;
    const char *label; /* Tells several texts apart. May be NULL. */
    json_t *details;   /* Further members of the JSON object that shows the text. May be NULL. */
};
/* Returns true if every `out` holds its signature. Otherwise it has printed an error, shown the texts or written
 * a request, and *code is the exit code. */
bool ctl_authorize(struct ctl_authorization *a, const struct ctl_text *texts, size_t count,
                   enum ctl_exit *code);

/* ---- authorize_later.c ---- */

#define CTL_ROLE_TEXT_BYTES 48
/* Names the signer at the start of a sentence. Returns a static string or text. */
const char *ctl_authorization_role(const struct ctl_authorization *a,
                                   char text[static CTL_ROLE_TEXT_BYTES]);
/* For ctl_authorize: writes the file of --request if that is given, and shows the texts and the next step. */
enum ctl_exit ctl_authorize_later(const struct ctl_authorization *a, const struct ctl_request *r,
                                  const struct ctl_text *texts);
/* Reads the salt that --request left beside a file of --submit. Returns false after an error message. */
bool ctl_read_salt(const struct ctl_options *o, uint8_t *salt, size_t len);
