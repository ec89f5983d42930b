/* SPDX-License-Identifier: Apache-2.0 */
/* The app check command, which compares an application file with its cluster. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "base/text.h"
#include "libnovakms/app/app_notes.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/hosts.h"
#include "novakmsctl/commands/app/like.h"
#include "novakmsctl/commands/app/plan.h"
#include "novakmsctl/commands/app/show.h"
#include "novakmsctl/commands/app/signers.h"
#include "novakmsctl/common/key_records.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"
#include "novakmsctl/trust/trust.h"

#define MESSAGE_BYTES 640

struct check {
    struct ctl_document doc;
    struct ctl_signers signers;
    struct wallet owner; /* Zero unless the grants were compared. */
    size_t grant_count;  /* Those in effect for the file's hosts. */
    json_t *problems;    /* Objects with a message, and perhaps a corrected line. */
    bool lacks_memory;
    bool has_records;
    size_t matched_count; /* The file's keys that have a record. */
    char *plan;           /* Owned. */
};

/* A ctl_call_fn has no argument for it. */
static struct check *running;

static void check_close(struct check *c) {
    ctl_document_close(&c->doc);
    json_decref(c->problems);
    free(c->plan);
    running = NULL;
}

/* corrected may be NULL. */
__attribute__((format(printf, 3, 4))) static void
add_problem(struct check *c, const struct app_key *corrected, const char *format, ...) {
    char message[MESSAGE_BYTES];
    char line[APP_KEY_LINE_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(message, sizeof(message), format, args);
    va_end(args);
    json_t *problem = json_pack("{s:s,s:s?}", "message", message, "line",
                                corrected == NULL ? NULL : app_key_format(corrected, line));
    c->lacks_memory = json_array_append_new(c->problems, problem) != 0 || c->lacks_memory;
}

/* ---- Records ---- */

static void compare_key(struct check *c, const struct app_key *key, const struct app_key *record) {
    struct app_key corrected;
    app_key_correct(key, record, &corrected);
    const uint32_t conflict = app_key_find_conflict(key, record, key->retired_version);
    if (conflict != 0 && key->note.is_kept) {
        ctl_warn("warning: the file keeps %s, although the cluster's record has another key.",
                 key->name);
    } else if (conflict != 0) {
        add_problem(c, &corrected,
                    "version %" PRIu32
                    " of %s is another key in the cluster's record. " APP_KEEP_ADVICE
                    "replace line %zu with:",
                    conflict, key->name, key->name, key->line);
    } else if (key->is_public != record->is_public) {
        add_problem(c, &corrected,
                    "%s is %s in the cluster, which cannot change. Replace line %zu with:",
                    key->name, record->is_public ? "public" : "not public", key->line);
    } else if (record->newest_version > key->newest_version) {
        add_problem(c, &corrected,
                    "the cluster has version %" PRIu32
                    " of %s, which the file lacks. Use the newest "
                    "file, or replace line %zu with:",
                    record->newest_version, key->name, key->line);
    }
    if (key->current_version != 0 && key->current_version <= record->retired_version) {
        add_problem(c, NULL,
                    "the current version %" PRIu32 " of %s is disabled in the cluster. Activate a "
                    "later version, or have the owner run `novakmsctl key enable`.",
                    key->current_version, key->name);
    }
}

static enum ctl_exit compare_record(void *ctx, const Novakms__V1__KeyInfo *info) {
    struct check *c = ctx;
    struct app_key record;
    struct status why = { 0 };
    if (app_key_of_record(info, &record, &why).err != E_OK) {
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    const struct app_key *key = app_file_find(&c->doc.file, span_str(record.name));
    c->matched_count += key != NULL ? 1 : 0;
    if (key != NULL && app_key_replaces(key, &record, info)) {
        record.is_per_user = key->is_per_user;
        add_problem(
            c, &record,
            "%s existed before the file declared it as new, and the file would change "
            "it. " APP_KEEP_ADVICE
            "make the file with novakmsctl app init --from. Or set added=0 in the key's note and, "
            "with the version in use as current, replace line %zu with:",
            key->name, key->name, key->line);
    } else if (key != NULL) {
        compare_key(c, key, &record);
    } else if (record.current_version != 0) {
        add_problem(
            c, &record,
            "the cluster has a key %s, which the file lacks. Disable it with `novakmsctl key "
            "disable` if it is unused, or add this line with the version in use as current:",
            record.name);
    }
    return CTL_DONE;
}

static enum ctl_exit compare_records(const struct ctl_options *o, struct novakms *client) {
    struct ctl_owner owner = { .o = o, .client = client, .claim.operation = &owner_op_list_keys };
    enum ctl_exit code = CTL_DONE;
    if (running->doc.file.format == APP_FILE_FORMAT_ATTESTED) {
        ctl_require_pinned_signer(client, &running->doc.file);
    }
    if (!ctl_owner_sign(&owner, &code)) {
        return code;
    }
    running->has_records = true;
    return ctl_records_walk(client, &owner, running, compare_record);
}

/* ---- Grants ---- */

static enum ctl_exit compare_grants(const struct ctl_options *o, struct check *c) {
    const struct app_hosts *hosts = &c->doc.file.hosts;
    AUTO(ctl_target_close) struct ctl_target target = { 0 };
    const struct ctl_record *record = &target.record;
    char text[WALLET_TEXT_BYTES];
    bool is_pending = false;
    CTL_TRY(ctl_target_open_id(o, o->app_id, &target));
    c->owner = record->owner;
    if (!wallet_is_zero(&o->app.owner) && !wallet_equal(&o->app.owner, &record->owner)) {
        add_problem(c, NULL, "the application belongs to %s, not to --owner.",
                    wallet_format(&record->owner, text));
    }
    if (!record->is_served) {
        add_problem(c, NULL,
                    "the application is not served. Ask the operator to run `novakmsctl app serve "
                    "%" PRIu64 "`.",
                    o->app_id);
    }
    for (size_t i = 0; i < record->grant_count; i++) {
        const struct ctl_grant *grant = &record->grants[i];
        const bool is_any = span_is_zero((struct span){ grant->terms.host, GRANT_HASH_BYTES });
        const bool fits = is_any == hosts->is_any && ctl_hosts_name(hosts, &grant->terms) != NULL;
        c->grant_count += fits && grant->state == CTL_GRANT_ACTIVE ? 1 : 0;
        is_pending = is_pending || (fits && grant->state == CTL_GRANT_PENDING);
        if (!fits && ctl_grant_is_current(grant)) {
            ctl_warn("warning: grant %" PRIu64 " is for other hosts than the file's; see "
                     "`novakmsctl app grants`.",
                     grant->number);
        }
    }
    if (c->grant_count == 0) {
        add_problem(c, NULL, "no grant for the file's hosts is in effect. %s",
                    is_pending ? "`novakmsctl app grants` shows when a pending one will be."
                               : "Allow the image with `novakmsctl app allow`.");
    }
    return CTL_DONE;
}

/* ---- The report ---- */

static json_t *old_keys_json(const struct check *c) {
    json_auto_t *names = json_array();
    for (size_t i = 0; i < c->doc.file.key_count; i++) {
        const struct app_key *key = &c->doc.file.keys[i];
        if (ctl_plan_last_old_version(key, c->signers.newest) != 0 &&
            json_array_append_new(names, json_string(key->name)) != 0) {
            return NULL;
        }
    }
    return json_incref(names);
}

static json_t *steps_json(const char *plan) {
    json_auto_t *steps = json_array();
    struct span rest = span_str(plan);
    struct span line = SPAN_EMPTY;
    while (text_next_line(&rest, &line)) {
        char *copy = strndup((const char *)line.ptr, line.len);
        json_t *step = copy == NULL ? NULL : ctl_json_text(copy);
        free(copy);
        if (json_array_append_new(steps, step) != 0) {
            return NULL;
        }
    }
    return json_incref(steps);
}

/* failure is NULL if the check has passed. */
static enum ctl_exit print_json(const struct check *c, const char *failure) {
    const struct app_file *file = &c->doc.file;
    json_t *error = failure == NULL
                        ? NULL
                        : json_pack("{s:s,s:s,s:i,s:b}", "code", "FAILED_PRECONDITION", "message",
                                    failure, "retry_after_ms", 0, "maybe_executed", 0);
    return ctl_json_print(json_pack(
        "{s:o,s:I,s:I,s:I,s:b,s:b,s:O,s:o,s:o,s:o*}", "file", ctl_json_text(c->doc.path),
        "signer_generation", (json_int_t)file->signer_generation, "newest_generation",
        (json_int_t)c->signers.newest, "derive_generation", (json_int_t)file->derive_generation,
        "chain_compared", (int)c->signers.is_on_chain, "records_compared", (int)c->has_records,
        "problems", c->problems, "keys_to_move", old_keys_json(c), "steps", steps_json(c->plan),
        "error", error));
}

static void print_summary(const struct ctl_options *o, const struct check *c) {
    const struct app_file *file = &c->doc.file;
    if (!file->is_bound) {
        printf("cluster  none: the file is valid, but for development only, until `novakmsctl app "
               "pin`\n");
        return;
    }
    printf("cluster  %s\n", c->signers.is_on_chain ? "matches the file and the chain"
                                                   : "for development; no chain was read");
    if (o->cluster.names_rpc_url) {
        printf("chain    as the cluster file's RPC server reports it; name your own with "
               "--rpc-url\n");
    }
    printf("signer   reported by %zu node%s%s; %s\n", c->signers.node_count,
           c->signers.node_count == 1 ? "" : "s",
           ctl_trust_is_chosen(o->trust) ? " with an accepted measurement" : " in the registry",
           file->signer_generation == c->signers.newest ? "it is the newest" : "it is retired");
    if (!wallet_is_zero(&c->owner)) {
        char owner[WALLET_TEXT_BYTES];
        printf("owner    %s\ngrants   %zu in effect for the file's hosts; no image was compared\n",
               wallet_format(&c->owner, owner), c->grant_count);
    }
    if (c->has_records) {
        printf("records  compared; %zu of the file's %zu keys have one%s\n", c->matched_count,
               file->key_count,
               c->matched_count < file->key_count ? ", and the agent creates the others" : "");
    } else {
        printf(
            "records  none compared: that needs the owner's key, with --identity or --sign-with\n");
    }
}

static void print_problems(const struct check *c) {
    for (size_t i = 0; i < json_array_size(c->problems); i++) {
        const json_t *problem = json_array_get(c->problems, i);
        const char *line = json_string_value(json_object_get(problem, "line"));
        printf("problem  %s\n", json_string_value(json_object_get(problem, "message")));
        if (line != NULL) {
            printf("         %s\n", line);
        }
    }
}

static void print_plan(const struct check *c) {
    const struct app_file *file = &c->doc.file;
    const char *heading = "\nThese keys come from retired generations of the master secret:\n";
    char range[CTL_RANGE_TEXT_BYTES];
    for (size_t i = 0; i < file->key_count; i++) {
        const struct app_key *key = &file->keys[i];
        const uint32_t last = ctl_plan_last_old_version(key, c->signers.newest);
        if (last != 0) {
            printf("%s  %s, %s\n", heading, key->name,
                   ctl_range_text(key->retired_version + 1, last, range));
            heading = "";
        }
    }
    if (c->plan[0] != '\0') {
        printf("\nTo move to generation %" PRIu32 ", take these steps in order:\n",
               c->signers.newest);
    }
    struct span rest = span_str(c->plan);
    struct span line = SPAN_EMPTY;
    while (text_next_line(&rest, &line)) {
        printf("  %.*s\n", (int)line.len, (const char *)line.ptr);
    }
    if (heading[0] == '\0') {
        printf("After a leak, add --strict, so that the check fails until all steps are done. It "
               "lets\n"
               "a wallet keep its former versions, to which somebody may still pay.\n");
    }
    if (file->derive_generation < c->signers.newest) {
        printf("\nDerived keys stay in generation %" PRIu32
               ": no command changes them. Replace any that you use\n"
               "with named keys, or name generation %" PRIu32 " in the calls.\n",
               file->derive_generation, c->signers.newest);
    }
}

static enum ctl_exit report(const struct ctl_options *o, struct check *c) {
    size_t len = 0;
    FILE *plan = open_memstream(&c->plan, &len);
    if (plan != NULL) {
        ctl_plan_write(plan, o, &c->doc, &c->signers);
    }
    if (plan == NULL || fclose(plan) != 0 || c->lacks_memory) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    char failure[64];
    const size_t count = json_array_size(c->problems);
    (void)snprintf(failure, sizeof(failure), "the check found %zu problem%s.", count,
                   count == 1 ? "" : "s");
    enum ctl_exit code = CTL_DONE;
    if (o->json) {
        code = print_json(c, count == 0 ? NULL : failure);
    } else {
        print_summary(o, c);
        print_problems(c);
        print_plan(c);
        code = ctl_finish(CTL_DONE); /* The report precedes the error message. */
    }
    if (count > 0) {
        ctl_complain("%s", failure);
    }
    return count > 0 ? CTL_OTHER : code;
}

/* ---- The command ---- */

/* An application keeps a former wallet to collect late payments. Any other old version lets the attacker forge what the
 * application accepts. */
static bool is_exposed(const struct app_key *key, uint32_t newest) {
    const uint32_t last = ctl_plan_last_old_version(key, newest);
    const bool is_wallet = key->type == NAMED_KEY_SECP256K1 || key->type == NAMED_KEY_ED25519 ||
                           (key->type == NAMED_KEY_P256 && key->is_per_user);
    return last != 0 && (!is_wallet || last >= key->current_version);
}

static enum ctl_exit compare_model(const struct ctl_options *o, struct check *c) {
    AUTO(app_file_close) struct app_file model = { 0 };
    const enum ctl_exit code = ctl_like_read(o, &model);
    for (size_t i = 0; code == CTL_DONE && i < model.key_count; i++) {
        const struct app_key *key = &model.keys[i];
        const char *difference =
            ctl_like_difference(app_file_find(&c->doc.file, span_str(key->name)), key);
        if (difference != NULL) {
            add_problem(c, NULL, "the other file's key %s %s.", key->name, difference);
        }
    }
    return code;
}

static enum ctl_exit compare_cluster(struct ctl_options *o, struct check *c) {
    const struct app_file *file = &c->doc.file;
    /* A check that names a cluster guards a deployment, in which such a file would not start. */
    if (!file->is_bound && o->where.rpc_url == NULL && o->where.server == NULL &&
        o->where.registry == NULL) {
        return CTL_DONE;
    }
    if (!file->is_bound) {
        ctl_complain("%s is valid, but for development only. Bind it with `novakmsctl app pin "
                     "--cluster FILE --app-id N --measurement 0x...`. Until then, run the check "
                     "without a cluster or RPC server.",
                     c->doc.path);
        return CTL_OTHER;
    }
    CTL_TRY(ctl_app_aim(file, o));
    CTL_TRY(ctl_signers_ask(o, NULL, &c->signers));
    CTL_TRY(ctl_signers_match(&c->signers, file));
    if (c->signers.old_count == c->signers.node_count) {
        add_problem(c, NULL,
                    "no node can prove the signer. The cluster needs release 0.4.0 or later.");
    }
    if (file->signer_generation < c->signers.newest) {
        add_problem(c, NULL,
                    "the master secret was rotated. The file pins generation %" PRIu32
                    ", which no longer protects the application.",
                    file->signer_generation);
    }
    for (size_t i = 0; i < file->key_count && o->app.is_strict; i++) {
        if (is_exposed(&file->keys[i], c->signers.newest)) {
            add_problem(c, NULL, "%s has a version of a retired generation.", file->keys[i].name);
        }
    }
    const bool attests = file->format == APP_FILE_FORMAT_ATTESTED && c->signers.is_on_chain;
    if (attests && c->signers.attesting_count == 0) {
        add_problem(c, NULL,
                    "no node can verify the application's attestation. Ask the operator to upgrade "
                    "the cluster to release 0.5.0 or later.");
    } else if (attests && c->signers.attesting_count < c->signers.node_count) {
        ctl_warn("warning: the application can use only %zu of the %zu nodes. The others need "
                 "release 0.5.0 or later.",
                 c->signers.attesting_count, c->signers.node_count);
    }
    return attests || !wallet_is_zero(&o->app.owner) ? compare_grants(o, c) : CTL_DONE;
}

enum ctl_exit ctl_app_check(const struct ctl_options *o) {
    AUTO(check_close) struct check c = { .problems = json_array() };
    struct ctl_options aimed = *o;
    CTL_TRY(ctl_document_read(o, &c.doc));
    if (o->app.like != NULL) {
        CTL_TRY(compare_model(o, &c));
    }
    CTL_TRY(compare_cluster(&aimed, &c));
    /* The environment's identity is an application's. Writing a request must not hide a problem. */
    const bool is_owner =
        o->names_identity || o->where.dev_dir != NULL || ctl_has_signing_option(o);
    if (is_owner && c.doc.file.is_bound &&
        (!ctl_signs_later(o) || json_array_size(c.problems) == 0)) {
        running = &c;
        CTL_TRY(ctl_run_call(&aimed, compare_records, CTL_IDENTITY_SIGNS));
        if (!c.has_records) {
            return CTL_DONE;
        }
    }
    return report(o, &c);
}
