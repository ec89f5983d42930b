/* SPDX-License-Identifier: Apache-2.0 */
/* The recovery fetch command: downloads, checks and saves a custodian's share of the generation in use, and
 * during a rotation that of the pending one. It then says which shares to keep. */
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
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

/* A share that was fetched. */
struct fetched {
    struct share_text text; /* Zero: there is none. */
    struct generation_list lineage;
    struct place place;
};

/* One run. Too large for the stack. */
struct fetching {
    const struct ctl_options *options;
    struct ctl_nodes *nodes;
    const struct ctl_key *key;
    struct ctl_node *node; /* It has returned the current share. */
    const Novakms__V1__Custodian *custodian;
    struct fetched current;
    struct fetched pending;
    struct ctl_share_file there; /* Scratch for a text in the folder. */
    struct place other;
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

/* Orders nodes by how far they have followed the rotations. */
static uint64_t rank_of(const struct ctl_node *node) {
    const Novakms__V1__RecoveryGenerations *generations = ctl_recovery_generations(node);
    return (uint64_t)generations->newest << 32 | generations->pending;
}

static bool has_list(const struct ctl_node *node, const struct ctl_node *source) {
    return ctl_node_recovery(node) != NULL && ctl_recovery_same_list(node, source);
}

static uint64_t highest_rank(const struct ctl_nodes *nodes, const struct ctl_node *source) {
    uint64_t highest = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        const Novakms__V1__GetStatusResponse *status = ctl_node_status(node);
        if (has_list(node, source) && status != NULL && status->serving &&
            rank_of(node) > highest) {
            highest = rank_of(node);
        }
    }
    return highest;
}

/* Every node in service with source's list returns the same share, unless it lags behind a rotation. Returns
 * the node that did. */
static struct ctl_node *fetch_from_any(struct ctl_nodes *nodes, const struct ctl_node *source,
                                       char *recipient, struct ctl_answer *answer) {
    Novakms__V1__FetchShareRequest request = NOVAKMS__V1__FETCH_SHARE_REQUEST__INIT;
    const uint64_t rank = highest_rank(nodes, source);
    request.recipient = recipient;
    const size_t count = nodes->count;
    /* Newest first: only newer nodes write the cluster's app into the text. */
    for (size_t i = 0; i < 2 * count; i++) {
        struct ctl_node *node = &nodes->at[i < count ? i : i - count];
        bool is_newest = ctl_node_version(nodes, node) == ctl_node_version(nodes, source);
        if (is_newest == (i < count) && has_list(node, source) && rank_of(node) >= rank) {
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

static bool loses_approval(const struct share_text *old, const struct share_text *text) {
    return (old->needs_approval && !text->needs_approval) ||
           (share_text_has_measurement(old) && !share_text_has_measurement(text));
}

/* An existing share of another secret or list may be needed for a recovery, or to open an old backup. A
 * custodian's number can change with the list, so all numbers are checked. Each generation has its own
 * names. Sets *keeps_text if the existing text names the cluster's app, or a
 * measurement, and the new one does not: a false node must not switch off the checks of recovery give. */
static bool is_free(struct fetching *f, const char *dir, const struct share_text *text,
                    bool *keeps_text) {
    struct place *place = &f->other;
    struct share_text numbered = *text;
    for (numbered.number = 1; numbered.number <= CUSTODIAN_COUNT_MAX; numbered.number++) {
        struct status why = { 0 };
        if (!name_place(dir, &numbered, place) ||
            (access(place->text, F_OK) != 0 && access(place->share, F_OK) != 0)) {
            continue;
        }
        if (!ctl_share_file_read(place->text, &f->there, &why) ||
            !share_text_same_list(&f->there.fields, text)) {
            ctl_complain(
                "%s belongs to another secret or other custodians: keep it, and use another --out.",
                place->share);
            return false;
        }
        if (numbered.number == text->number) {
            *keeps_text = f->there.fields.kms_app_id != 0 && text->kms_app_id == 0;
            if (loses_approval(&f->there.fields, text)) {
                *keeps_text = true;
                ctl_warn("%s was kept, because the node's text names no approved code. If approval "
                         "was switched off, use another --out.",
                         place->text);
            }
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
static bool save(struct fetching *f, const share_answer *answer, struct fetched *fetched) {
    const struct share_text *text = &fetched->text;
    struct place *place = &fetched->place;
    char buf[PATH_MAX];
    const char *dir = ctl_path(f->options->out, buf);
    bool keeps_text = false;
    bool fits = name_place(dir, text, place);
    if (!fits || (mkdir(dir, S_IRWXU) != 0 && errno != EEXIST)) {
        ctl_complain("the directory %s could not be made: %s.", dir,
                     strerror(fits ? errno : ENAMETOOLONG));
        return false;
    }
    return is_free(f, dir, text, &keeps_text) &&
           (keeps_text || write_one(place->text, span_str(answer->text))) &&
           write_one(place->share, (struct span){ answer->share.data, answer->share.len });
}

/* ---- The share ---- */

/* Returns true if the text alone leads from its generation to generation 0. */
static bool has_lineage(const struct fetched *fetched) {
    return fetched->text.generation == 0 ||
           (fetched->lineage.count > 0 &&
            generation_hash_equal(fetched->lineage.at[0].parent_hash, fetched->text.secret_hash));
}

static bool has_tag(const struct share_text *text, struct span share) {
    uint8_t tag[SHA256_BYTES];
    return !share_text_has_measurement(text) ||
           (share_text_tag(text, share, tag).err == E_OK &&
            secret_equal(tag, text->measurement_tag, sizeof(tag)));
}

/* Parses the text, which has the digest of every share. */
static bool is_named(struct span share, const share_answer *answer, struct fetched *out) {
    struct status why = { 0 };
    struct share_text *text = &out->text;
    if (share_text_read_lineage(span_str(answer->text), text, &out->lineage, &why).err != E_OK ||
        text->number != answer->number || !share_text_names(text, text->number, share) ||
        !has_lineage(out) || !has_tag(text, share)) {
        ctl_complain("the node returned a share that does not match its text.");
        return false;
    }
    return true;
}

/* Decrypts the share, to check that it is usable, and computes the proof for the node. */
static bool open_both(const struct ctl_key *key, const share_answer *answer, struct fetched *out,
                      uint8_t proof[static SHA256_BYTES]) {
    const struct span share = { answer->share.data, answer->share.len };
    const struct span challenge = { answer->challenge.data, answer->challenge.len };
    AUTO(secret_close) struct secret opened = { 0 };
    if (!ctl_lock(&opened, (size_t)2 * AGE_KEY_BYTES)) {
        return false;
    }
    uint8_t *bare = opened.ptr + AGE_KEY_BYTES; /* Behind the nonce. */
    return ctl_key_open(key, share, "the share", bare) &&
           is_named((struct span){ bare, AGE_KEY_BYTES }, answer, out) &&
           ctl_key_answer(key, challenge, opened.ptr) &&
           sha256((struct span){ opened.ptr, opened.len }, proof).err == E_OK;
}

/* Checks and saves the share, and only then tells the cluster. */
static enum ctl_exit keep(struct fetching *f, const share_answer *share, struct fetched *out) {
    Novakms__V1__ConfirmShareRequest request = NOVAKMS__V1__CONFIRM_SHARE_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    uint8_t proof[SHA256_BYTES];
    uint8_t hash[GENERATION_HASH_BYTES];
    if (!open_both(f->key, share, out, proof) || !save(f, share, out)) {
        return CTL_OTHER;
    }
    memcpy(hash, share_text_secret(&out->text), sizeof(hash));
    request.recipient = f->custodian->recipient;
    request.proof = (ProtobufCBinaryData){ sizeof(proof), proof };
    request.secret_hash = (ProtobufCBinaryData){ sizeof(hash), hash };
    ctl_node_call(f->nodes, f->node, "ConfirmShare", &request.base, &answer);
    return answer.message == NULL ? ctl_answer_report(&answer) : CTL_DONE;
}

static enum ctl_exit fetch_pending(struct fetching *f) {
    Novakms__V1__FetchShareRequest request = NOVAKMS__V1__FETCH_SHARE_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    request.recipient = f->custodian->recipient;
    request.pending = true;
    ctl_node_call(f->nodes, f->node, "FetchShare", &request.base, &answer);
    return answer.message == NULL ? ctl_answer_report(&answer)
                                  : keep(f, (const share_answer *)answer.message, &f->pending);
}

/* ---- What to keep ---- */

/* Returns true if a threshold of custodians, including this one, has the current share. */
static bool is_recoverable(const struct fetching *f) {
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(f->node);
    uint32_t count = 0;
    for (size_t i = 0; i < state->n_custodians; i++) {
        const Novakms__V1__Custodian *custodian = state->custodians[i];
        count += custodian->has_fetched || custodian->number == f->current.text.number ? 1 : 0;
    }
    return ctl_recovery_generations(f->node)->newest == f->current.text.generation &&
           count >= state->needed;
}

/* Returns true for an ancestor of the current generation, and for a generation that was abandoned and whose
 * number is taken. Any other may still be appended, or was skipped and has keys. */
static bool is_obsolete(const struct fetched *current, const struct share_text *text) {
    if (!generation_hash_equal(text->secret_hash, current->text.secret_hash) ||
        generation_hash_equal(share_text_secret(text), share_text_secret(&current->text))) {
        return false;
    }
    bool is_taken = text->generation == 0;
    for (size_t i = 0; i < current->lineage.count; i++) {
        is_taken =
            is_taken || (current->lineage.at[i].number == text->generation &&
                         wallet_equal(&text->kms_generations, &current->text.kms_generations));
    }
    return is_taken;
}

static int is_text_cb(const struct dirent *entry) {
    return fnmatch("share-*.txt", entry->d_name, 0) == 0;
}

/* Returns true if the text with that name is of an obsolete share, whose paths are then in f->other. */
static bool names_obsolete(struct fetching *f, const char *dir, const char *name) {
    struct status why = { 0 };
    return snprintf(f->other.text, PATH_MAX, "%s/%s", dir, name) < PATH_MAX &&
           ctl_share_file_read(f->other.text, &f->there, &why) &&
           is_obsolete(&f->current, &f->there.fields) &&
           name_place(dir, &f->there.fields, &f->other) && access(f->other.share, F_OK) == 0;
}

/* Returns the paths of the shares in the folder that can be destroyed now; NULL if memory is out. */
static json_t *list_obsolete(struct fetching *f) {
    char buf[PATH_MAX];
    const char *dir = ctl_path(f->options->out, buf);
    struct dirent **entries = NULL;
    const int count = is_recoverable(f) ? scandir(dir, &entries, is_text_cb, alphasort) : 0;
    json_t *paths = json_array();
    for (int i = 0; i < count; i++) {
        if (names_obsolete(f, dir, entries[i]->d_name) &&
            json_array_append_new(paths, ctl_json_text(f->other.share)) != 0) {
            json_decref(paths);
            paths = NULL;
        }
        free(entries[i]);
    }
    free(entries);
    return paths;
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

static enum ctl_exit tell_json(struct fetching *f) {
    json_t *object = fetched_json(&f->current);
    if (json_object_set_new(object, "pending", fetched_json(&f->pending)) != 0 ||
        json_object_set_new(object, "obsolete", list_obsolete(f)) != 0) {
        json_decref(object);
        object = NULL;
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

static void print_older(struct fetching *f) {
    if (!is_recoverable(f)) {
        printf("Keep your older shares until `novakmsctl recovery status` shows that %" PRIu32
               " custodians have fetched. Then run this command again.\n",
               f->current.text.needed);
        return;
    }
    json_t *paths = list_obsolete(f);
    printf("Generation %" PRIu32
           " also recovers the generations before it, and opens their backups. "
           "Destroy all copies of your shares of those generations now%s\n",
           f->current.text.generation, json_array_size(paths) == 0 ? "." : ". In this folder:");
    for (size_t i = 0; i < json_array_size(paths); i++) {
        printf("    %s\n", json_string_value(json_array_get(paths, i)));
    }
    json_decref(paths);
}

static enum ctl_exit tell(struct fetching *f) {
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

/* ---- The command ---- */

static enum ctl_exit fetch(struct fetching *f) {
    const struct ctl_node *source = ctl_recovery_newest(f->nodes);
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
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
    f->node = fetch_from_any(f->nodes, source, f->custodian->recipient, &answer);
    if (f->node == NULL) {
        return ctl_answer_report(&answer);
    }
    const share_answer *share = (const share_answer *)answer.message;
    enum ctl_exit code = keep(f, share, &f->current);
    code = code == CTL_DONE && share->pending_generation != 0 ? fetch_pending(f) : code;
    return code == CTL_DONE ? tell(f) : code;
}

enum ctl_exit ctl_recovery_fetch(const struct ctl_options *o, struct ctl_nodes *nodes) {
    AUTO(ctl_key_close) struct ctl_key key = { 0 };
    if (o->out == NULL) {
        ctl_complain("recovery fetch needs a directory for the share: --out DIR.");
        return CTL_USAGE;
    }
    struct fetching *f = calloc(1, sizeof(*f));
    if (f == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    f->options = o;
    f->nodes = nodes;
    f->key = &key;
    enum ctl_exit code = ctl_key_init(&key, o);
    code = code == CTL_DONE ? ctl_recovery_ask(o, nodes) : code;
    code = code == CTL_DONE ? fetch(f) : code;
    free(f);
    return code;
}
