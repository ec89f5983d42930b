/* SPDX-License-Identifier: Apache-2.0 */
/* The app check command, which compares an application file with its cluster. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/text.h"
#include "libnovakms/app/app_notes.h"
#include "novakmsctl/commands/app/access.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/like.h"
#include "novakmsctl/commands/app/plan.h"
#include "novakmsctl/commands/app/show.h"
#include "novakmsctl/commands/app/signers.h"
#include "novakmsctl/commands/app/target.h"
#include "novakmsctl/common/key_records.h"
#include "novakmsctl/common/losses.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"
#include "novakmsctl/trust/trust.h"
#include "registry/deployment.h"

#define MESSAGE_BYTES 640

struct check {
    struct ctl_document doc;
    struct ctl_signers signers;
    struct ctl_access access;
    json_t *problems; /* Objects with a message, and perhaps a corrected line. */
    json_t *losses;   /* NULL unless a node was asked. */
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
    json_decref(c->losses);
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
    } else if (conflict != 0 && named_key_is_imported(span_str(key->name))) {
        add_problem(c, NULL,
                    "the cluster knows %s with another type or generation. " APP_KEEP_ADVICE
                    "import the key under another name.",
                    key->name, key->name);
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
                    "the current version %" PRIu32 " of %s is disabled in the cluster. %s, "
                    "or have the owner run `novakmsctl key enable`.",
                    key->current_version, key->name,
                    named_key_is_imported(span_str(key->name)) ? "Retire it"
                                                               : "Activate a later version");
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
    const bool is_imported = named_key_is_imported(span_str(record.name));
    if (key != NULL && !is_imported && app_key_replaces(key, &record, info)) {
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
    } else if (record.current_version != 0 && is_imported) {
        add_problem(
            c, NULL,
            "the cluster has used a key %s, which the file lacks. Only an application file holds "
            "an imported key, so restore its line from an earlier file, or disable it with "
            "`novakmsctl key disable` if it is unused.",
            record.name);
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
    if (!ctl_owner_sign(&owner, &code)) {
        return code;
    }
    running->has_records = true;
    return ctl_records_walk(client, &owner, running, compare_record);
}

/* ---- Grants ---- */

static void problem_cb(void *ctx, const char *message) {
    add_problem(ctx, NULL, "%s", message);
}

static enum ctl_exit compare_grants(const struct ctl_options *o, struct check *c) {
    const struct app_file *file = &c->doc.file;
    const bool has_hosts = file->format == APP_FILE_FORMAT_ATTESTED;
    const bool has_chain = o->where.rpc_url != NULL;
    if (has_chain && !has_hosts && deployment_is_paired(&file->app_registry, &file->kms_registry)) {
        add_problem(
            c, NULL,
            "the file has no hosts, so no enclave can start with it on this registry. Run "
            "`novakmsctl app pin` with the same --app, and with --role ARN and --owner 0x...");
        return CTL_DONE;
    }
    c->access = (struct ctl_access){ .ctx = c, .problem_cb = problem_cb };
    const bool is_requested =
        !wallet_is_zero(&o->app.owner) || o->operand_count > 0 || o->app.delay.is_given;
    return (has_chain && has_hosts) || is_requested ? ctl_access_check(o, &c->doc, &c->access)
                                                    : CTL_DONE;
}

/* ---- Losses ---- */

static enum ctl_exit check_losses(const struct ctl_options *o, struct check *c) {
    const uint64_t accepted_unix_ms = o->app.losses_before_unix_ms;
    uint64_t last_unix_ms = 0;
    bool is_dated = true;
    char date[CLOCK_TEXT_BYTES];
    const bool is_strict = o->app.is_strict && c->doc.file.format == APP_FILE_FORMAT_ATTESTED;
    const bool is_required = accepted_unix_ms != 0 || o->operand_count > 0 || is_strict;
    CTL_TRY(ctl_losses_read(o, is_required, &c->losses));
    if (!is_required) {
        return CTL_DONE;
    }
    for (size_t i = 0; i < json_array_size(c->losses); i++) {
        const uint64_t unix_ms =
            (uint64_t)json_integer_value(json_object_get(json_array_get(c->losses, i), "unix_ms"));
        is_dated = is_dated && unix_ms != 0;
        last_unix_ms = unix_ms > last_unix_ms ? unix_ms : last_unix_ms;
    }
    if (!is_dated) {
        add_problem(c, NULL,
                    "the cluster may have lost data, and cannot date that yet. Check again later.");
    } else if (last_unix_ms != 0 && last_unix_ms >= accepted_unix_ms) {
        (void)clock_text(last_unix_ms / 1000 + 1, date);
        date[strlen("2026-01-15")] = 'T';
        add_problem(c, NULL,
                    "the cluster has lost data. Compare the application's values, secrets and "
                    "disabled keys with your own records, and then add --losses-before %s",
                    date);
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
        "{s:o,s:I,s:o,s:I,s:b,s:b,s:O,s:O?,s:o,s:o,s:o*}", "file", ctl_json_text(c->doc.path),
        "signer_generation", (json_int_t)file->signer_generation, "newest_generation",
        c->access.may_be_stolen ? json_null() : json_integer(c->signers.newest),
        "derive_generation", (json_int_t)file->derive_generation, "chain_compared",
        (int)c->signers.is_on_chain, "records_compared", (int)c->has_records, "problems",
        c->problems, "losses", c->losses, "keys_to_move", old_keys_json(c), "steps",
        steps_json(c->plan), "error", error));
}

static void print_cluster(const struct ctl_options *o, const struct check *c) {
    const struct app_file *file = &c->doc.file;
    if (c->access.may_be_stolen) {
        printf("cluster  not checked until the problems on chain are resolved\n");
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
}

static void print_summary(const struct ctl_options *o, const struct check *c) {
    const struct app_file *file = &c->doc.file;
    if (!file->is_bound) {
        printf("cluster  none: the file is valid, but for development only, until `novakmsctl app "
               "pin`\n");
        return;
    }
    print_cluster(o, c);
    if (!wallet_is_zero(&c->access.owner)) {
        char owner[WALLET_TEXT_BYTES];
        printf("owner    %s\ngrants   %zu in effect for the file's hosts; %s\n",
               wallet_format(&c->access.owner, owner), c->access.grant_count,
               o->operand_count == 0 ? "no image was compared" : "compared with the images");
        char delay[CTL_DURATION_TEXT_BYTES];
        printf("delay    %s\n", ctl_duration_text(c->access.delay_s, delay));
    }
    if (c->has_records) {
        printf("records  compared; %zu of the file's %zu keys have one%s\n", c->matched_count,
               file->key_count,
               c->matched_count < file->key_count ? ", and the agent creates the others" : "");
    } else if (!c->access.may_be_stolen) {
        printf(
            "records  none compared: that needs the owner's key, with --identity or --sign-with\n");
    }
    printf("app      %" PRIu64 ", from ", file->app_id);
    ctl_print_text(stdout, c->doc.path);
    for (size_t i = 0; i < json_array_size(c->losses); i++) {
        printf("\nloss     ");
        ctl_print_text(stdout,
                       json_string_value(json_object_get(json_array_get(c->losses, i), "message")));
    }
    printf("\n");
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
        const char *difference = ctl_like_difference(&c->doc.file, key);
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
        o->where.registry == NULL && o->operand_count == 0) {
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
    CTL_TRY(compare_grants(o, c));
    if (c->access.may_be_stolen) { /* No failure of a node must take the place of this report. */
        return CTL_DONE;
    }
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
    return c->signers.old_count < c->signers.node_count ? check_losses(o, c) : CTL_DONE;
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
    if (is_owner && c.doc.file.is_bound && !c.access.may_be_stolen &&
        (!ctl_signs_later(o) || json_array_size(c.problems) == 0)) {
        running = &c;
        CTL_TRY(ctl_run_call(&aimed, compare_records, CTL_IDENTITY_SIGNS));
        if (!c.has_records) {
            return CTL_DONE;
        }
    }
    return report(o, &c);
}
