/* SPDX-License-Identifier: Apache-2.0 */
/* The recovery fetch command: downloads, checks and saves a custodian's share of the generation in use, and
 * during a rotation that of the pending one. It then says which shares to keep. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hex.h"
#include "base/text.h"
#include "crypto/sha256.h"
#include "novakmsctl/commands/recovery/custody.h"
#include "novakmsctl/commands/recovery/first_share.h"
#include "novakmsctl/commands/recovery/fork.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/commands/recovery/obsolete.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/recovery/share_file.h"
#include "novakmsctl/commands/recovery/vouch.h"
#include "novakmsctl/common/output.h"

/* A node that has just joined needs some seconds to verify its own attestation. */
#define MEASUREMENT_WAIT_S 10u

typedef Novakms__V1__FetchShareResponse share_answer;

/* Where a share goes. */
struct place {
    char share[PATH_MAX];
    char text[PATH_MAX];
};

/* A share that was fetched. */
struct fetched {
    struct share_text text; /* Zero: there is none. */
    struct generation_list lineage;
    struct share_proof proof;
    struct ctl_receipt receipt;
    struct place place;
    struct ctl_saved_share saved;
};

/* One run. Too large for the stack. */
struct fetching {
    const struct ctl_options *options;
    struct ctl_nodes *nodes;
    const struct ctl_key *key;
    const char *dir;
    char dir_buffer[PATH_MAX];
    char list_dir[PATH_MAX];
    struct ctl_node *node; /* It has returned the current share. */
    const Novakms__V1__Custodian *custodian;
    struct fetched current;
    struct fetched pending;
    struct ctl_share_file there; /* Scratch for a text in the folder. */
    struct place other;
    struct ctl_vouched vouched;
    bool has_forked;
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
 * the newest version with a registered instance, unless that version may be unapproved. Returns false after
 * printing why that is not source's. */
static bool is_current(const struct ctl_options *o, const struct ctl_nodes *nodes,
                       const struct ctl_node *source) {
    uint64_t version = ctl_node_version(nodes, source);
    const bool is_older = version < newest_registered_version(nodes);
    if (is_older &&
        (ctl_trust_measurements(o->trust) != NULL || ctl_recovery_has_approval(nodes))) {
        ctl_warn("warning: this share is from version %" PRIu64 ", and version %" PRIu64
                 " is registered too. Fetch again if the cluster is upgraded.",
                 version, newest_registered_version(nodes));
    } else if (is_older) {
        ctl_complain("no node of version %" PRIu64 ", the newest, was reached, and the share of "
                     "version %" PRIu64
                     " may be outdated. Try again when one responds, or when its "
                     "instances are stopped on chain.",
                     newest_registered_version(nodes), version);
        return false;
    }
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (ctl_recovery_counts(nodes, node) && !ctl_recovery_same_list(node, source) &&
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

/* Orders nodes by how far they have followed the rotations. */
static uint64_t rank_of(const struct ctl_node *node) {
    const Novakms__V1__RecoveryGenerations *generations = ctl_recovery_generations(node);
    return (uint64_t)generations->newest << 32 | generations->pending;
}

static bool has_list(const struct ctl_node *node, const struct ctl_node *source) {
    return ctl_node_recovery(node) != NULL && ctl_recovery_same_list(node, source);
}

static bool serves(const struct ctl_node *node) {
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(node);
    return status != NULL && status->serving;
}

/* Only then is a share taken from a node that cannot read the chain, and may be out of date. */
static bool is_outage(const struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        if (serves(&nodes->at[i])) {
            return false;
        }
    }
    return true;
}

static uint64_t highest_rank(const struct ctl_nodes *nodes, const struct ctl_node *source) {
    uint64_t highest = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (has_list(node, source) && (serves(node) || is_outage(nodes)) &&
            rank_of(node) > highest) {
            highest = rank_of(node);
        }
    }
    return highest;
}

/* Returns true for a text that requires approval, but does not name the code yet. */
static bool lacks_measurement(const struct ctl_answer *answer) {
    const share_answer *share = (const share_answer *)answer->message;
    struct share_text text = { 0 };
    struct status why = { 0 };
    return share != NULL && share_text_read(span_str(share->text), &text, &why).err == E_OK &&
           text.needs_approval && !share_text_has_measurement(&text);
}

/* Every node in service with source's list returns the same share, unless it lags behind a rotation. Returns
 * the node that did. */
static struct ctl_node *fetch_from_any(struct ctl_nodes *nodes, const struct ctl_node *source,
                                       char *recipient, struct ctl_answer *answer) {
    Novakms__V1__FetchShareRequest request = NOVAKMS__V1__FETCH_SHARE_REQUEST__INIT;
    const uint64_t rank = highest_rank(nodes, source);
    request.recipient = recipient;
    request.accepts_stranded = is_outage(nodes);
    const size_t count = nodes->count;
    /* Newest first: only newer nodes write the cluster's app into the text. */
    for (size_t i = 0; i < 2 * count; i++) {
        struct ctl_node *node = &nodes->at[i < count ? i : i - count];
        bool is_newest = ctl_node_version(nodes, node) == ctl_node_version(nodes, source);
        if (is_newest == (i < count) && has_list(node, source) && rank_of(node) >= rank) {
            ctl_node_call(nodes, node, "FetchShare", &request.base, answer);
        }
        for (unsigned s = 0; s < MEASUREMENT_WAIT_S && lacks_measurement(answer); s++) {
            (void)sleep(1);
            ctl_node_call(nodes, node, "FetchShare", &request.base, answer);
        }
        if (answer->message != NULL) {
            return node;
        }
    }
    return NULL;
}

/* ---- The files ---- */

static bool name_place(const char *dir, const struct share_text *text, struct place *place) {
    char name[SHARE_NAME_BYTES];
    size_t len = strlen(dir);
    const char *slash = len > 0 && dir[len - 1] == '/' ? "" : "/";
    (void)share_text_file_name(text, name);
    return snprintf(place->share, PATH_MAX, "%s%s%s.age", dir, slash, name) < PATH_MAX &&
           snprintf(place->text, PATH_MAX, "%s%s%s.txt", dir, slash, name) < PATH_MAX;
}

/* Returns true if the existing text of the same share, f->there, protects the custodian better than the new
 * one. A false node must not switch off the checks of recovery give. */
static bool is_better(struct fetching *f, const struct fetched *fetched, const uint8_t *share) {
    const struct share_text *old = &f->there.fields;
    const struct share_text *text = &fetched->text;
    if (!ctl_share_file_prove(&f->there, share)) {
        return false;
    }
    if (text->needs_approval && !share_text_has_measurement(text) &&
        f->there.proof.has_measurement) {
        ctl_warn("%s was kept, because the node has not verified its own attestation, and so names "
                 "no measurement. Fetch again later.",
                 f->other.text);
        return true;
    }
    if (!ctl_trust_is_chosen(f->options->trust) &&
        ((f->there.proof.is_whole && !fetched->proof.is_whole) ||
         (old->needs_approval && !text->needs_approval))) {
        ctl_warn("%s was kept, because the node's text lacks its tag or its approval. With an "
                 "anchor, this command replaces it.",
                 f->other.text);
        return true;
    }
    if (old->needs_approval && !text->needs_approval) {
        ctl_warn(
            "warning: this node's code does not require approval, unlike that of your last fetch.");
    }
    return old->kms_app_id != 0 && text->kms_app_id == 0;
}

/* An existing share of another secret or list may be needed for a recovery, or to open an old backup. A
 * custodian's number can change with the list, so all numbers are checked. Each generation has its own
 * names. */
static bool is_free(struct fetching *f, const char *dir, const struct fetched *fetched,
                    const uint8_t *share, bool *keeps_text) {
    const struct share_text *text = &fetched->text;
    struct place *place = &f->other;
    struct share_text numbered = *text;
    for (numbered.number = 1; numbered.number <= CUSTODIAN_COUNT_MAX; numbered.number++) {
        struct status why = { 0 };
        if (!name_place(dir, &numbered, place) ||
            (access(place->text, F_OK) != 0 && access(place->share, F_OK) != 0)) {
            continue;
        }
        if (access(place->text, F_OK) != 0) {
            ctl_complain("%s is missing. Restore it from your second copy, or keep its share and "
                         "use another --out.",
                         place->text);
            return false;
        }
        if (!ctl_share_file_read(place->text, &f->there, &why) ||
            !share_text_same_list(&f->there.fields, text)) {
            ctl_complain("%s belongs to another secret or other custodians, or its text is "
                         "damaged: restore the text from your second copy, or keep the share and "
                         "use another --out.",
                         place->share);
            return false;
        }
        if (numbered.number == text->number) {
            *keeps_text = is_better(f, fetched, share);
        }
    }
    return true;
}

/* After a change of custodians both shares of a secret are needed, and their files may have the same name. The
 * new share then gets a subfolder, but only from code that the custodian has accepted. */
static const char *choose_folder(struct fetching *f, const struct share_text *text) {
    enum { ID_BYTES = 4 };
    char id[HEX_TEXT_BYTES(ID_BYTES)];
    struct share_text numbered = *text;
    const char *slash = f->dir[0] != '\0' && f->dir[strlen(f->dir) - 1] == '/' ? "" : "/";
    hex_encode((struct span){ text->digests[0], ID_BYTES }, id);
    if (!ctl_trust_is_chosen(f->options->trust) ||
        snprintf(f->list_dir, PATH_MAX, "%s%s" CTL_LIST_FOLDER_PREFIX "%s", f->dir, slash, id) >=
            PATH_MAX) {
        return f->dir;
    }
    for (numbered.number = 1; numbered.number <= CUSTODIAN_COUNT_MAX; numbered.number++) {
        struct status why = { 0 };
        if (name_place(f->dir, &numbered, &f->other) &&
            ctl_share_file_read(f->other.text, &f->there, &why) &&
            generation_hash_equal(share_text_secret(&f->there.fields), share_text_secret(text)) &&
            !share_text_same_list(&f->there.fields, text)) {
            return f->list_dir;
        }
    }
    return ctl_share_is_folder(f->list_dir) ? f->list_dir : f->dir;
}

static bool write_one(const char *path, struct span content) {
    if (file_replace(path, content).err != E_OK) {
        ctl_complain("%s could not be written: %s.", path, strerror(errno));
        return false;
    }
    return true;
}

/* Checks a share that is about to be replaced. If the key may ask for a passphrase, only the size is compared. */
static bool is_intact(struct fetching *f, const struct place *place, size_t size_bytes) {
    struct status why = { 0 };
    struct stat info;
    if (f->key->identity_count == 0) {
        return stat(place->share, &info) == 0 && (size_t)info.st_size == size_bytes;
    }
    return ctl_share_file_read(place->text, &f->there, &why) &&
           ctl_share_file_open(&f->there, f->key, place->share);
}

/* Writes the text first, because a share without it would look complete. */
static bool save(struct fetching *f, const share_answer *answer, struct fetched *fetched,
                 const uint8_t *share) {
    const struct share_text *text = &fetched->text;
    struct place *place = &fetched->place;
    const char *dir = choose_folder(f, text);
    bool keeps_text = false;
    bool fits = name_place(dir, text, place);
    if (!fits || (mkdir(dir, S_IRWXU) != 0 && errno != EEXIST)) {
        ctl_complain("the directory %s could not be made: %s.", dir,
                     strerror(fits ? errno : ENAMETOOLONG));
        return false;
    }
    fetched->saved.is_new = access(place->share, F_OK) != 0;
    if (!is_free(f, dir, fetched, share, &keeps_text)) {
        return false;
    }
    if (!fetched->saved.is_new && !is_intact(f, place, answer->share.len)) {
        ctl_warn("warning: replacing the damaged %s. Its medium may be failing, so compare the "
                 "folder with your second copy.",
                 place->share);
    }
    if (!(keeps_text || write_one(place->text, span_str(answer->text))) ||
        !write_one(place->share, (struct span){ answer->share.data, answer->share.len })) {
        return false;
    }
    hex_encode((struct span){ text->digests[text->number - 1], SHA256_BYTES }, fetched->saved.id);
    memcpy(fetched->saved.hash, share_text_secret(text), sizeof(fetched->saved.hash));
    fetched->saved.generation = text->generation;
    return true;
}

/* ---- The share ---- */

/* Returns true if the text alone leads from its generation to generation 0. */
static bool has_lineage(const struct fetched *fetched) {
    return fetched->text.generation == 0 ||
           (fetched->lineage.count > 0 &&
            generation_hash_equal(fetched->lineage.at[0].parent_hash, fetched->text.secret_hash));
}

/* Parses the text, which has the digest of every share. */
static bool is_named(struct span share, const share_answer *answer, struct fetched *out) {
    struct status why = { 0 };
    struct share_text *text = &out->text;
    if (share_text_read_lineage(span_str(answer->text), text, &out->lineage, &why).err != E_OK ||
        text->number != answer->number || !share_text_names(text, text->number, share) ||
        !has_lineage(out) ||
        share_text_prove(span_str(answer->text), text, share, &out->proof).err != E_OK ||
        out->proof.is_altered) {
        ctl_complain("the node returned a share that does not match its text.");
        return false;
    }
    return true;
}

/* Checks the text against what is known of the node and its cluster. */
static enum ctl_exit check_text(const struct fetching *f, const struct fetched *fetched) {
    const struct share_text *text = &fetched->text;
    const struct ctl_trust *trust = f->options->trust;
    if (ctl_trust_measurements(trust) != NULL && share_text_has_measurement(text) &&
        !span_equal((struct span){ text->measurement, sizeof(text->measurement) },
                    (struct span){ f->node->measurement, sizeof(f->node->measurement) })) {
        ctl_complain("%s returned a share that other code has issued. Do not trust this node.",
                     f->node->server);
        return CTL_PERMISSION;
    }
    if (!ctl_trust_is_chosen(trust) && !text->needs_approval &&
        (trust->source == CTL_TRUST_TEXT || ctl_recovery_has_approval(f->nodes))) {
        return ctl_custody_refuse("this cluster requires approval, but the node's text omits that");
    }
    return ctl_custody_accept(f->options, text, &fetched->proof);
}

/* Decrypts the share, to check that it is usable, saves it, and computes the proof for the node. */
static enum ctl_exit open_and_save(struct fetching *f, const share_answer *answer,
                                   struct fetched *out, uint8_t proof[static SHA256_BYTES]) {
    const struct span share = { answer->share.data, answer->share.len };
    const struct span challenge = { answer->challenge.data, answer->challenge.len };
    AUTO(secret_close) struct secret opened = { 0 };
    if (!ctl_lock(&opened, (size_t)2 * AGE_KEY_BYTES)) {
        return CTL_OTHER;
    }
    uint8_t *bare = opened.ptr + AGE_KEY_BYTES; /* Behind the nonce. */
    if (!ctl_key_open(f->key, share, "the share", bare) ||
        !is_named((struct span){ bare, AGE_KEY_BYTES }, answer, out) ||
        !ctl_key_answer(f->key, challenge, opened.ptr) ||
        sha256((struct span){ opened.ptr, opened.len }, proof).err != E_OK) {
        return CTL_OTHER;
    }
    CTL_TRY(check_text(f, out));
    CTL_TRY(out == &f->pending ? ctl_first_share_check_folder(f->dir, &out->text)
                               : ctl_first_share_check(f->options, f->dir, f->node, &out->text));
    const struct ctl_fork_offer offer = { f->node->server, &out->text, &out->lineage,
                                          out == &f->pending,
                                          ctl_trust_rule(f->options, f->node->measurement) };
    const enum ctl_exit compared = ctl_fork_check(f->options, f->dir, &offer);
    f->has_forked = compared == CTL_PERMISSION;
    CTL_TRY(compared);
    return save(f, answer, out, bare) ? CTL_DONE : CTL_OTHER;
}

static enum ctl_exit confirm(struct ctl_nodes *nodes, struct ctl_receipt *receipt,
                             uint64_t ready_version) {
    Novakms__V1__ConfirmShareRequest request = NOVAKMS__V1__CONFIRM_SHARE_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    request.recipient = receipt->recipient;
    request.proof = (ProtobufCBinaryData){ sizeof(receipt->proof), receipt->proof };
    request.secret_hash = (ProtobufCBinaryData){ sizeof(receipt->hash), receipt->hash };
    request.ready_version = ready_version;
    ctl_node_call(nodes, receipt->node, "ConfirmShare", &request.base, &answer);
    if (answer.code == NOVAKMS_FAILED_PRECONDITION && is_outage(nodes)) {
        ctl_warn("warning: no node is in service, so the cluster has not recorded this fetch. Keep "
                 "your other shares, and fetch again when it serves.");
        return CTL_DONE;
    }
    return answer.message == NULL ? ctl_answer_report(&answer) : CTL_DONE;
}

enum ctl_exit ctl_recovery_report_ready(struct ctl_nodes *nodes, struct ctl_receipt *receipt) {
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(receipt->node);
    if (state != NULL && !state->reports_readiness) {
        ctl_warn("warning: nodes of 0.3.0 and older do not record that you are ready.");
        return CTL_DONE;
    }
    return confirm(nodes, receipt, receipt->version_id);
}

/* Checks and saves the share, and only then tells the cluster. */
static enum ctl_exit keep(struct fetching *f, const share_answer *share, struct fetched *out) {
    struct ctl_receipt *receipt = &out->receipt;
    CTL_TRY(open_and_save(f, share, out, receipt->proof));
    receipt->node = f->node;
    receipt->version_id = ctl_node_version(f->nodes, f->node);
    text_copy(f->custodian->recipient, receipt->recipient, sizeof(receipt->recipient));
    memcpy(receipt->hash, share_text_secret(&out->text), sizeof(receipt->hash));
    return confirm(f->nodes, receipt, 0);
}

static void request_pending(const struct fetching *f, struct ctl_answer *answer) {
    Novakms__V1__FetchShareRequest request = NOVAKMS__V1__FETCH_SHARE_REQUEST__INIT;
    request.recipient = f->custodian->recipient;
    request.pending = true;
    request.accepts_stranded = is_outage(f->nodes);
    ctl_node_call(f->nodes, f->node, "FetchShare", &request.base, answer);
}

static enum ctl_exit fetch_pending(struct fetching *f) {
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    request_pending(f, &answer);
    return answer.message == NULL ? ctl_answer_report(&answer)
                                  : keep(f, (const share_answer *)answer.message, &f->pending);
}

static enum ctl_exit confirm_code(const struct fetching *f) {
    CTL_TRY(ctl_vouch_confirm(f->options, f->node, &f->vouched));
    if (ctl_trust_lapses(f->options->trust, f->node->measurement)) {
        ctl_warn("warning: " CTL_UNVOUCHED_TEXT);
    }
    return CTL_DONE;
}

/* ---- What to keep ---- */

/* Returns the paths of the shares in the folder that can be destroyed now; NULL if memory is out. If older
 * shares must be kept, *why says until when. */
static json_t *list_obsolete(const struct fetching *f, struct status *why) {
    const struct ctl_successor successor = { f->node, &f->current.text, &f->current.lineage };
    if (f->current.text.generation == 0 ||
        ctl_successor_check(f->options, &successor, why).err != E_OK) {
        return json_array();
    }
    return ctl_successor_list_ancestors(&successor, f->dir);
}

static json_t *fetched_json(const struct fetched *fetched) {
    if (fetched->text.count == 0) {
        return json_null();
    }
    return json_pack("{s:I,s:o,s:o,s:I}", "number", (json_int_t)fetched->text.number, "share",
                     ctl_json_text(fetched->place.share), "text",
                     ctl_json_text(fetched->place.text), "generation",
                     (json_int_t)fetched->text.generation);
}

static enum ctl_exit tell_json(const struct fetching *f) {
    struct status why = { 0 };
    json_t *object = fetched_json(&f->current);
    if (json_object_set_new(object, "pending", fetched_json(&f->pending)) != 0 ||
        json_object_set_new(object, "obsolete", list_obsolete(f, &why)) != 0) {
        json_decref(object);
        object = NULL;
    }
    if (why.code != STATUS_OK) {
        ctl_warn("keep your older shares %s.", why.text);
    }
    return ctl_json_print(object);
}

static void print_share(const struct fetched *fetched) {
    printf("share %" PRIu32, fetched->text.number);
    if (fetched->text.generation != 0) {
        printf(" of generation %" PRIu32, fetched->text.generation);
    }
    printf(" is in %s, and its text is in %s\n", fetched->place.share, fetched->place.text);
}

/* Names files only. A share elsewhere may have a lower number and yet be of another branch or secret. */
static void print_older(const struct fetching *f) {
    struct status why = { 0 };
    json_t *paths = list_obsolete(f, &why);
    if (why.code != STATUS_OK) {
        printf("Keep your older shares ");
        ctl_print_text(stdout, why.text);
        printf(". Then run this command again.\n");
    } else if (json_array_size(paths) == 0) {
        printf(
            "No share in this folder is obsolete. To check an older share, run this command with "
            "its folder.\n");
    } else {
        printf("Generation %" PRIu32 " also recovers the generations of these shares, and opens "
               "their backups. Destroy all copies of them, " CTL_COPY_FIRST_TEXT
               ". Keep any other share:\n",
               f->current.text.generation);
    }
    for (size_t i = 0; i < json_array_size(paths); i++) {
        printf("    %s\n", json_string_value(json_array_get(paths, i)));
    }
    json_decref(paths);
}

static enum ctl_exit tell(const struct fetching *f) {
    if (f->options->json) {
        return tell_json(f);
    }
    print_share(&f->current);
    if (f->pending.text.count != 0) {
        print_share(&f->pending);
        printf(
            "A rotation is in progress: keep both shares. When it has finished, run this command "
            "again to learn which shares to destroy.\n");
    } else if (f->current.text.generation != 0) {
        print_older(f);
    }
    return CTL_DONE;
}

static enum ctl_exit write_receipt(const struct fetching *f, struct ctl_receipt *out) {
    const struct ctl_successor successor = { f->node, &f->current.text, &f->current.lineage };
    json_auto_t *ancestors = ctl_successor_list_ancestors(&successor, f->dir);
    *out = f->current.receipt;
    out->current = f->current.saved;
    out->pending = f->pending.saved;
    out->obsolete = f->pending.text.count == 0 && json_array_size(ancestors) > 0
                        ? list_obsolete(f, &out->keep)
                        : json_array();
    return ancestors == NULL || out->obsolete == NULL ? ctl_json_print(NULL) : CTL_DONE;
}

/* ---- The command ---- */

/* On success, sets f->node and f->custodian, and the answer has a message. */
static enum ctl_exit request_current(struct fetching *f, struct ctl_answer *answer) {
    const struct ctl_node *source = ctl_recovery_newest(f->nodes);
    if (source == NULL) {
        return ctl_recovery_refuse_key(&f->nodes->at[0], f->key);
    }
    if (!is_current(f->options, f->nodes, source)) {
        return CTL_UNAVAILABLE;
    }
    f->custodian = ctl_recovery_find(source, f->key);
    if (f->custodian == NULL) {
        return ctl_recovery_refuse_key(source, f->key);
    }
    f->node = fetch_from_any(f->nodes, source, f->custodian->recipient, answer);
    return f->node == NULL ? ctl_answer_report(answer) : CTL_DONE;
}

static enum ctl_exit read_offered(const struct ctl_answer *answer, struct share_text *out) {
    const share_answer *share = (const share_answer *)answer->message;
    struct status why = { 0 };
    if (share == NULL) {
        return ctl_answer_report(answer);
    }
    if (share_text_read(span_str(share->text), out, &why).err != E_OK) {
        ctl_complain("the node's text cannot be read: %s.", why.text);
        return CTL_OTHER;
    }
    return CTL_DONE;
}

static void fetching_close(struct fetching **f) {
    free(*f);
}

enum ctl_exit ctl_recovery_read_offer(const struct ctl_options *o, struct ctl_nodes *nodes,
                                      const struct ctl_key *key, struct ctl_offer *out) {
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    AUTO(fetching_close) struct fetching *f = calloc(1, sizeof(*f));
    if (f == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    f->options = o;
    f->nodes = nodes;
    f->key = key;
    out->node = NULL;
    CTL_TRY(request_current(f, &answer));
    const share_answer *share = (const share_answer *)answer.message;
    CTL_TRY(read_offered(&answer, &out->current));
    out->node = f->node;
    if (share == NULL || share->pending_generation == 0) {
        return CTL_DONE;
    }
    request_pending(f, &answer);
    return read_offered(&answer, &out->pending);
}

static enum ctl_exit fetch(struct fetching *f) {
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    const enum ctl_exit code = request_current(f, &answer);
    const share_answer *share = (const share_answer *)answer.message;
    if (share == NULL) {
        return code;
    }
    CTL_TRY(ctl_custody_check_rule(f->options, f->node, f->node->measurement));
    CTL_TRY(keep(f, share, &f->current));
    return share->pending_generation != 0 ? fetch_pending(f) : CTL_DONE;
}

static enum ctl_exit connect_and_fetch(struct fetching *f, struct ctl_key *key,
                                       bool confirms_code) {
    CTL_TRY(ctl_key_init(key, f->options));
    CTL_TRY(ctl_custody_decide_fetch(f->options, key, f->dir));
    CTL_TRY(ctl_recovery_ask(f->options, f->nodes));
    if (confirms_code) {
        ctl_vouch_collect(f->options, f->nodes, &f->vouched);
    }
    return fetch(f);
}

/* Prints the result if receipt is NULL. */
static enum ctl_exit run(const struct ctl_options *o, struct ctl_nodes *nodes,
                         struct ctl_receipt *receipt) {
    AUTO(ctl_key_close) struct ctl_key key = { 0 };
    if (o->out == NULL) {
        ctl_complain("recovery fetch needs a directory for the share: --out DIR.");
        return CTL_USAGE;
    }
    AUTO(fetching_close) struct fetching *f = calloc(1, sizeof(*f));
    if (f == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    f->options = o;
    f->nodes = nodes;
    f->key = &key;
    f->dir = ctl_path(o->out, f->dir_buffer);
    const enum ctl_exit code = connect_and_fetch(f, &key, receipt == NULL);
    if (code != CTL_DONE && receipt != NULL) {
        *receipt = (struct ctl_receipt){ .node = f->node,
                                         .current = f->current.saved,
                                         .pending = f->pending.saved,
                                         .has_forked = f->has_forked };
    }
    CTL_TRY(code);
    if (receipt != NULL) {
        return write_receipt(f, receipt);
    }
    CTL_TRY(confirm_code(f));
    return tell(f);
}

enum ctl_exit ctl_recovery_fetch(const struct ctl_options *o, struct ctl_nodes *nodes) {
    return run(o, nodes, NULL);
}

enum ctl_exit ctl_recovery_fetch_quietly(const struct ctl_options *o, struct ctl_nodes *nodes,
                                         struct ctl_receipt *receipt) {
    return run(o, nodes, receipt);
}
