/* SPDX-License-Identifier: Apache-2.0 */
/* The recovery fetch command: downloads, checks and saves a custodian's share. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "crypto/sha256.h"
#include "novakmsctl/key.h"
#include "novakmsctl/output.h"
#include "novakmsctl/recovery.h"
#include "novakmsctl/share_file.h"

typedef Novakms__V1__FetchShareResponse share_answer;

/* Where a share goes. */
struct place {
    char share[PATH_MAX];
    char text[PATH_MAX];
};

/* ---- The current list ---- */

static uint64_t newest_registered_version(const struct ctl_nodes *nodes) {
    uint64_t newest = 0;
    for (size_t i = 0; nodes->members != NULL && i < nodes->members->count; i++) {
        uint64_t version = nodes->members->at[i].version_id;
        newest = version > newest ? version : newest;
    }
    return newest;
}

/* During an upgrade, nodes of the old version hand out shares of the old list. The list that counts is that of
 * the newest version with a registered instance. Returns false after printing why that is not source's. */
static bool is_current(const struct ctl_options *o, const struct ctl_nodes *nodes,
                       const struct ctl_node *source) {
    uint64_t version = ctl_node_version(nodes, source);
    if (version < newest_registered_version(nodes)) {
        ctl_complain("no node of version %" PRIu64 ", the newest, was reached, and the share of "
                     "version %" PRIu64
                     " may be outdated. Try again when one responds, or when its "
                     "instances are stopped on chain.",
                     newest_registered_version(nodes), version);
        return false;
    }
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (ctl_node_recovery(node) != NULL && !ctl_recovery_same_list(node, source) &&
            ctl_node_version(nodes, node) == version) {
            ctl_complain("%s and %s have different lists of custodians, and neither is known to be "
                         "newer.",
                         source->server, node->server);
            return false;
        }
    }
    if (nodes->members == NULL && o->where.dev_dir == NULL) {
        (void)fprintf(stderr, "novakmsctl: warning: without --registry, it is not known whether a "
                              "newer version has another list. This share may be outdated.\n");
    }
    return true;
}

/* Every node in service with source's list returns the same share. Returns the node that did. */
static struct ctl_node *fetch_from_any(struct ctl_nodes *nodes, const struct ctl_node *source,
                                       char *recipient, struct ctl_answer *answer) {
    Novakms__V1__FetchShareRequest request = NOVAKMS__V1__FETCH_SHARE_REQUEST__INIT;
    request.recipient = recipient;
    const size_t count = nodes->count;
    /* Newest first: only newer nodes write the cluster's app into the text. */
    for (size_t i = 0; i < 2 * count; i++) {
        struct ctl_node *node = &nodes->at[i < count ? i : i - count];
        bool is_newest = ctl_node_version(nodes, node) == ctl_node_version(nodes, source);
        if (is_newest == (i < count) && ctl_node_recovery(node) != NULL &&
            ctl_recovery_same_list(node, source)) {
            ctl_node_call(nodes, node, "FetchShare", &request.base, answer);
        }
        if (answer->message != NULL) {
            return node;
        }
    }
    return NULL;
}

/* ---- The files ---- */

static bool name_place(const char *dir, uint32_t number, struct place *place) {
    size_t len = strlen(dir);
    const char *slash = len > 0 && dir[len - 1] == '/' ? "" : "/";
    return snprintf(place->share, PATH_MAX, "%s%sshare-%" PRIu32 ".age", dir, slash, number) <
               PATH_MAX &&
           snprintf(place->text, PATH_MAX, "%s%sshare-%" PRIu32 ".txt", dir, slash, number) <
               PATH_MAX;
}

/* An existing share of another secret or list may be needed for a recovery, or to open an old backup. A
 * custodian's number can change with the list, so all numbers are checked. Sets *keeps_text if the existing
 * text names the cluster's app and the new one does not. Overwrites *place. */
static bool is_free(const char *dir, const struct share_text *text, struct place *place,
                    bool *keeps_text) {
    static struct ctl_share_file there; /* Too large for the stack. */
    for (uint32_t number = 1; number <= CUSTODIAN_COUNT_MAX; number++) {
        struct status why = { 0 };
        if (!name_place(dir, number, place) ||
            (access(place->text, F_OK) != 0 && access(place->share, F_OK) != 0)) {
            continue;
        }
        if (!ctl_share_file_read(place->text, &there, &why) ||
            !share_text_same_list(&there.fields, text)) {
            ctl_complain(
                "%s belongs to another secret or other custodians: keep it, and use another --out.",
                place->share);
            return false;
        }
        if (number == text->number) {
            *keeps_text = there.fields.kms_app_id != 0 && text->kms_app_id == 0;
        }
    }
    return true;
}

static bool write_one(const char *path, struct span content) {
    if (file_replace(path, content).err != E_OK) {
        ctl_complain("%s could not be written: %s.", path, strerror(errno));
        return false;
    }
    return true;
}

/* Writes the text first, because a share without it would look complete. */
static bool save(const struct ctl_options *o, const share_answer *answer,
                 const struct share_text *text, struct place *place) {
    char buf[PATH_MAX];
    const char *dir = ctl_path(o->out, buf);
    bool keeps_text = false;
    bool fits = name_place(dir, text->number, place);
    if (!fits || (mkdir(dir, S_IRWXU) != 0 && errno != EEXIST)) {
        ctl_complain("the directory %s could not be made: %s.", dir,
                     strerror(fits ? errno : ENAMETOOLONG));
        return false;
    }
    return is_free(dir, text, place, &keeps_text) && name_place(dir, text->number, place) &&
           (keeps_text || write_one(place->text, span_str(answer->text))) &&
           write_one(place->share, (struct span){ answer->share.data, answer->share.len });
}

/* ---- The share ---- */

/* Parses the text, which has the digest of every share. */
static bool is_named(struct span share, const share_answer *answer, struct share_text *text) {
    struct status why = { 0 };
    if (share_text_read(span_str(answer->text), text, &why).err != E_OK ||
        text->number != answer->number || !share_text_names(text, text->number, share)) {
        ctl_complain("the node returned a share that does not match its text.");
        return false;
    }
    return true;
}

/* Decrypts the share, to check that it is usable, and computes the proof for the node. */
static bool open_both(const struct ctl_key *key, const share_answer *answer,
                      struct share_text *text, uint8_t proof[static SHA256_BYTES]) {
    const struct span share = { answer->share.data, answer->share.len };
    const struct span challenge = { answer->challenge.data, answer->challenge.len };
    AUTO(secret_close) struct secret opened = { 0 };
    if (!ctl_lock(&opened, (size_t)2 * AGE_KEY_BYTES)) {
        return false;
    }
    uint8_t *bare = opened.ptr + AGE_KEY_BYTES; /* Behind the nonce. */
    return ctl_key_open(key, share, "the share", bare) &&
           is_named((struct span){ bare, AGE_KEY_BYTES }, answer, text) &&
           ctl_key_answer(key, challenge, opened.ptr) &&
           sha256((struct span){ opened.ptr, opened.len }, proof).err == E_OK;
}

static enum ctl_exit confirm(struct ctl_nodes *nodes, struct ctl_node *node, char *recipient,
                             uint8_t *proof) {
    Novakms__V1__ConfirmShareRequest request = NOVAKMS__V1__CONFIRM_SHARE_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    request.recipient = recipient;
    request.proof = (ProtobufCBinaryData){ SHA256_BYTES, proof };
    ctl_node_call(nodes, node, "ConfirmShare", &request.base, &answer);
    return answer.message == NULL ? ctl_answer_report(&answer) : CTL_DONE;
}

static enum ctl_exit tell(const struct ctl_options *o, uint32_t number, const struct place *place) {
    if (o->json) {
        return ctl_json_print(json_pack("{s:I,s:o,s:o}", "number", (json_int_t)number, "share",
                                        ctl_json_text(place->share), "text",
                                        ctl_json_text(place->text)));
    }
    printf("share %" PRIu32 " is in %s, and its text is in %s\n", number, place->share,
           place->text);
    return CTL_DONE;
}

static enum ctl_exit fetch(const struct ctl_options *o, struct ctl_nodes *nodes,
                           const struct ctl_key *key) {
    const struct ctl_node *source = ctl_recovery_newest(nodes);
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    uint8_t proof[SHA256_BYTES];
    struct share_text text;
    struct place place;
    if (source == NULL) {
        return ctl_recovery_refuse_key(&nodes->at[0], key);
    }
    if (!is_current(o, nodes, source)) {
        return CTL_UNAVAILABLE;
    }
    const Novakms__V1__Custodian *custodian = ctl_recovery_find(source, key);
    if (custodian == NULL) {
        return ctl_recovery_refuse_key(source, key);
    }
    struct ctl_node *node = fetch_from_any(nodes, source, custodian->recipient, &answer);
    if (node == NULL) {
        return ctl_answer_report(&answer);
    }
    const share_answer *share = (const share_answer *)answer.message;
    if (!open_both(key, share, &text, proof) || !save(o, share, &text, &place)) {
        return CTL_OTHER;
    }
    enum ctl_exit code = confirm(nodes, node, custodian->recipient, proof);
    return code == CTL_DONE ? tell(o, share->number, &place) : code;
}

enum ctl_exit ctl_recovery_fetch(const struct ctl_options *o, struct ctl_nodes *nodes) {
    AUTO(ctl_key_close) struct ctl_key key = { 0 };
    if (o->out == NULL) {
        ctl_complain("recovery fetch needs a directory for the share: --out DIR.");
        return CTL_USAGE;
    }
    enum ctl_exit code = ctl_key_init(&key, o);
    code = code == CTL_DONE ? ctl_recovery_ask(o, nodes) : code;
    return code == CTL_DONE ? fetch(o, nodes, &key) : code;
}
