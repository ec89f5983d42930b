/* SPDX-License-Identifier: Apache-2.0 */
/* The first half of signing elsewhere: writes the request, and shows the texts and the next step (authorize.h). */
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/file.h"
#include "base/text.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/quote.h"
#include "novakmsctl/signing/authorize.h"

/* ---- The files ---- */

#define SALT_SUFFIX ".salt"
#define SALT_PATH_BYTES (PATH_MAX + sizeof(SALT_SUFFIX))

static const char *salt_path(const char *request, char path[static SALT_PATH_BYTES]) {
    const struct span name = text_path(request);
    const size_t len = name.len < PATH_MAX ? name.len : PATH_MAX; /* Opening a longer one fails. */
    memcpy(path, name.ptr, len);
    memcpy(path + len, SALT_SUFFIX, sizeof(SALT_SUFFIX));
    return path;
}

bool ctl_read_salt(const struct ctl_options *o, uint8_t *salt, size_t len) {
    char path[SALT_PATH_BYTES];
    for (size_t i = 0; i < CTL_SIGNER_COUNT_MAX && o->submit[i] != NULL; i++) {
        uint8_t bytes[256];
        struct writer buffer = { bytes, 0, sizeof(bytes) };
        struct span text = SPAN_EMPTY;
        struct status why;
        if (file_read_text(salt_path(o->submit[i], path), &buffer, &text, &why).err == E_OK &&
            hex_decode(text_trim(text), salt, len).err == E_OK) {
            return true;
        }
    }
    ctl_complain("%s is missing or damaged. It was written beside the request; name the original "
                 "request with another --submit.",
                 salt_path(o->submit[0], path));
    return false;
}

/* An earlier request may hold signatures that took days to collect, so no file is replaced. */
static bool create(const char *path, const char *content) {
    const enum err err = file_create(path, span_str(content)).err;
    if (err == E_EXISTS) {
        ctl_complain("%s exists. Send a signed request with --submit, or choose another name for a "
                     "new request.",
                     path);
    } else if (err != E_OK) {
        ctl_complain("%s could not be written: %s.", path, strerror(errno));
    }
    return err == E_OK;
}

static bool write_request(const struct ctl_authorization *a, const struct ctl_request *r) {
    char buffer[PATH_MAX];
    char salt[SALT_PATH_BYTES];
    const char *path = ctl_path(a->o->request, buffer);
    json_auto_t *content = ctl_request_json(r);
    if (!create(path, "")) {
        return false;
    }
    if (ctl_json_write_file(a->o, path, content) != CTL_DONE ||
        (a->salt != NULL && !create(salt_path(path, salt), a->salt))) {
        (void)unlink(path);
        return false;
    }
    return true;
}

/* ---- Showing ---- */

const char *ctl_authorization_role(const struct ctl_authorization *a,
                                   char text[static CTL_ROLE_TEXT_BYTES]) {
    if (a->o->permission != NULL || a->app.id == 0) {
        return a->o->permission != NULL ? "The delegate" : "The owner of KMSRegistry";
    }
    (void)snprintf(text, CTL_ROLE_TEXT_BYTES, "The owner of app %" PRIu64, a->app.id);
    return text;
}

static bool accepts(const struct ctl_authorization *a, const char *option) {
    return ctl_command_use(a->o->command, option) != NULL;
}

static enum ctl_exit print_json(const struct ctl_authorization *a, const struct ctl_request *r,
                                size_t idx, json_t *details) {
    const char *request = a->o->request;
    json_t *object =
        json_pack("{s:s,s:o*,s:o*,s:o*,s:s*,s:o*,s:o*}", "text", ctl_request_at(r, idx), "owner",
                  a->app.id == 0 ? NULL : ctl_json_wallet(a->app.owner.bytes), "issued",
                  accepts(a, "issued") ? ctl_json_u64(a->issued_unix_ms) : NULL, "until",
                  accepts(a, "until") ? ctl_json_u64(a->until_unix_s) : NULL, "salt",
                  request == NULL ? a->salt : NULL, "safe", ctl_request_safe_json(r, idx),
                  "request", request == NULL ? NULL : ctl_json_text(request));
    if (details != NULL && json_object_update(object, details) != 0) {
        json_decref(object);
        object = NULL;
    }
    return ctl_json_print(object);
}

static void print_text(const struct ctl_authorization *a, const struct ctl_request *r, size_t idx,
                       const char *label) {
    char role[CTL_ROLE_TEXT_BYTES];
    if (label != NULL) {
        printf("%s: ", label);
    }
    ctl_request_print(stdout, r, idx, ctl_authorization_role(a, role));
    if (a->o->request == NULL) {
        char hash[CTL_HASH_TEXT_BYTES];
        const char *argument = ctl_request_argument(r, idx, hash);
        printf("Either of these signs it:\n\n    cast wallet sign --ledger '%s'\n"
               "    cast wallet sign --interactive '%s'    # asks for the private key\n\n",
               argument, argument);
    }
}

static void print_signature_step(const struct ctl_authorization *a, const struct ctl_request *r) {
    printf("Nothing is done yet. Repeat this command%s with:\n\n   ",
           a->o->show_text ? " without --show-text and" : "");
    if (accepts(a, "issued")) {
        printf(" --issued %" PRIu64, a->issued_unix_ms);
    } else if (accepts(a, "until")) {
        printf(" --until %" PRIu64, a->until_unix_s);
    }
    if (a->salt != NULL) {
        printf(" --salt %s", a->salt);
    }
    printf(" --signature 0x...%s\n\n",
           ctl_request_count(r) > 1 ? ",0x...    # in the order of these texts" : "");
    if (r->account.kind == CTL_ACCOUNT_SAFE) {
        printf("Separate the owners' signatures by commas.\n");
    }
    if (a->salt != NULL) {
        printf(
            "Keep the salt to yourself. Without it, the text reveals nothing about the values.\n");
    }
    printf("To avoid copying, use --sign-with PROGRAM or --request FILE instead.\n");
}

static void print_request_step(const struct ctl_authorization *a, const struct ctl_request *r) {
    const char *path = a->o->request;
    if (r->account.kind == CTL_ACCOUNT_CONTRACT) {
        printf("Nothing is done yet. Pass the contract's signature to --signature in the next "
               "step.\n");
    } else {
        printf("Nothing is done yet. Each signer gets ");
        ctl_print_text(stdout, path);
        printf(", and runs:\n\n    novakmsctl request sign ");
        ctl_print_word(stdout, path);
        printf(" --sign-with 'cast wallet sign --ledger'\n\n");
    }
    printf("Then repeat this command with --submit ");
    ctl_print_word(stdout, path);
    printf(" instead of --request.\n");
    if (a->salt != NULL) {
        printf("Keep %s" SALT_SUFFIX
               " to yourself. Without it, the request reveals nothing about the values.\n",
               path);
    }
}

enum ctl_exit ctl_authorize_later(const struct ctl_authorization *a, const struct ctl_request *r,
                                  const struct ctl_text *texts) {
    const struct ctl_options *o = a->o;
    enum ctl_exit code = o->request == NULL || write_request(a, r) ? CTL_DONE : CTL_OTHER;
    for (size_t i = 0; i < ctl_request_count(r) && code == CTL_DONE; i++) {
        if (o->json) {
            code = print_json(a, r, i, texts[i].details);
        } else {
            print_text(a, r, i, texts[i].label);
        }
    }
    if (code != CTL_DONE || o->json) {
        return code;
    }
    if (r->account.kind != CTL_ACCOUNT_KEY && o->permission == NULL) {
        printf("A multisig or another contract can sign the text as a message (EIP-1271). If it "
               "approves\n"
               "the message on chain, the signature is just 0x, and anybody can send this "
               "request.\n\n");
    }
    if (o->request != NULL) {
        print_request_step(a, r);
    } else {
        print_signature_step(a, r);
    }
    return CTL_DONE;
}
