/* SPDX-License-Identifier: Apache-2.0 */
/* Opens an application on AppRegistry, and offers a transaction for it (target.h). */
#include "novakmsctl/commands/app/target.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text.h"
#include "novakmsctl/commands/app/show.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/program.h"
#include "novakmsctl/trust/recognize.h"
#include "registry/deployment.h"

#define EFFECT_WAIT_MS 120000u
#define EFFECT_WAIT_AFTER_FAILURE_MS 6000u
#define EFFECT_POLL_MS 500L
#define RECEIPT_BYTES_MAX ((size_t)1024 * 1024)

/* ---- Opening ---- */

static enum ctl_exit require_genuine(const struct ctl_options *o) {
    struct ctl_recognition registry;
    if (o->cluster.file == NULL || o->where.rpc_url == NULL) {
        ctl_complain("%s needs to read the chain: --cluster FILE%s.", o->command->name,
                     o->cluster.file == NULL ? "" : ", or --rpc-url URL");
        return CTL_USAGE;
    }
    ctl_recognize(o, o->cluster.file, &registry);
    if (registry.kind == CTL_REGISTRY_OTHER) {
        ctl_complain("%s. Only AppRegistry has grants; on the Nova platform, manage the "
                     "application with the platform's tools.",
                     registry.text);
        return CTL_PERMISSION;
    }
    registry.is_refused = registry.kind != CTL_REGISTRY_GENUINE;
    return registry.is_refused ? ctl_recognition_report(&registry) : CTL_DONE;
}

enum ctl_exit ctl_target_require_fresh(const struct ctl_target *target) {
    if (target->record.is_old) {
        ctl_complain("the present state is unknown, because the RPC server is behind, or the chain "
                     "has halted. Repeat the command with another --rpc-url, or later.");
        return CTL_UNAVAILABLE;
    }
    return CTL_DONE;
}

static enum ctl_exit read_target(struct ctl_target *t) {
    const uint64_t id = t->o.app_id;
    CTL_TRY(require_genuine(&t->o));
    if (id == DEPLOYMENT_KMS_APP_ID) {
        ctl_complain("app 1 is the KMS itself, which has no grants. Applications' ids start at 2.");
        return CTL_USAGE;
    }
    CTL_TRY(ctl_record_read(&t->o, &t->record));
    if (t->record.is_old) {
        char date[CLOCK_TEXT_BYTES];
        ctl_warn("warning: the RPC server's newest block is from %s, so later changes are missing.",
                 clock_text(t->record.block_unix_s, date));
    }
    if (id != 0 && !t->record.exists) {
        CTL_TRY(ctl_target_require_fresh(t));
        ctl_complain("the registry has no application %" PRIu64 ". Check the id, or send the "
                     "transaction of `novakmsctl app create` first.",
                     id);
        return CTL_NOT_FOUND;
    }
    return CTL_DONE;
}

enum ctl_exit ctl_target_open_id(const struct ctl_options *o, uint64_t app_id,
                                 struct ctl_target *out) {
    *out = (struct ctl_target){ .o = *o };
    out->o.app_id = app_id;
    return read_target(out);
}

static enum ctl_exit open_file(struct ctl_target *out) {
    const struct ctl_options *o = &out->o;
    if (o->app.path == NULL && access(CTL_APP_DEFAULT_PATH, F_OK) != 0) {
        ctl_complain("%s needs the application: --app FILE, or --app-id N with --cluster FILE.",
                     o->command->name);
        return CTL_USAGE;
    }
    CTL_TRY(ctl_document_read(o, &out->doc));
    if (!out->doc.file.is_bound) {
        ctl_complain("%s is for development only. Bind it with `novakmsctl app pin`, or name the "
                     "application with --app FILE.",
                     out->doc.path);
        return CTL_USAGE;
    }
    return ctl_app_aim(&out->doc.file, &out->o);
}

enum ctl_exit ctl_target_open(const struct ctl_options *o, enum ctl_target_use use,
                              struct ctl_target *out) {
    const bool changes = use != CTL_TARGET_READS;
    const bool needs_file = o->cluster.file == NULL || use == CTL_TARGET_CHANGES_BY_FILE;
    *out = (struct ctl_target){ .o = *o };
    if (o->app_id == 0 ? changes : needs_file) {
        CTL_TRY(ctl_app_choose(o, changes ? CTL_APP_WRITES : CTL_APP_READS, &out->o.app.path));
    }
    if (o->app_id == 0 || out->o.app.path != NULL) {
        CTL_TRY(open_file(out));
    }
    if (changes) {
        ctl_app_announce(out->doc.path, out->o.app_id);
    }
    return read_target(out);
}

void ctl_target_close(struct ctl_target *target) {
    ctl_document_close(&target->doc);
    ctl_record_close(&target->record);
}

/* ---- Former owners ---- */

static bool is_trusted(const struct ctl_options *o, const struct wallet *account) {
    for (size_t i = 0; i < o->app.trusted.count; i++) {
        if (wallet_equal(&o->app.trusted.at[i], account)) {
            return true;
        }
    }
    return false;
}

bool ctl_grant_is_of_another(const struct ctl_options *o, const struct ctl_grant *grant,
                             const struct wallet *owner) {
    return grant->state != CTL_GRANT_CANCELLED && !wallet_equal(&grant->added_by, owner) &&
           !is_trusted(o, &grant->added_by);
}

enum ctl_exit ctl_target_require_own_grants(const struct ctl_target *target,
                                            const struct wallet *owner, size_t first) {
    for (size_t i = first; i < target->record.grant_count; i++) {
        const struct ctl_grant *grant = &target->record.grants[i];
        char account[WALLET_TEXT_BYTES];
        if (!ctl_grant_is_of_another(&target->o, grant, owner)) {
            continue;
        }
        ctl_complain("another account, %s, has added grant %" PRIu64 " to application %" PRIu64
                     ". Code that ever had access can keep the keys for ever, even future ones. "
                     "Make an application of your own with `novakmsctl app create`. Only if you "
                     "trust that account and all its code in `novakmsctl app grants`, add "
                     "--trust-owner with its address.",
                     wallet_format(&grant->added_by, account), grant->number, target->o.app_id);
        return CTL_PERMISSION;
    }
    return CTL_DONE;
}

/* ---- The transaction ---- */

void ctl_target_prepare(struct ctl_target *target, const char *function, const char *purpose, ...) {
    const struct ctl_cluster_file *cluster = target->o.cluster.file;
    target->tx = (struct ctl_transaction){ .sender = "the application's owner",
                                           .from = target->record.owner,
                                           .chain_id = cluster->chain_id,
                                           .to = cluster->app_registry,
                                           .function = function,
                                           .args = { abi_word_of_number(target->o.app_id) } };
    va_list args;
    va_start(args, purpose);
    (void)vsnprintf(target->tx.purpose, sizeof(target->tx.purpose), purpose, args);
    va_end(args);
}

void ctl_target_add_call(struct ctl_target *target, const char *function,
                         const uint8_t *const hashes[], size_t count, const char *purpose) {
    struct ctl_argument args[CTL_TRANSACTION_ARG_COUNT_MAX] = { { .word = abi_word_of_number(
                                                                      target->o.app_id) } };
    static struct ctl_call calls[CTL_GRANT_COUNT_MAX];
    const size_t idx = target->call_count++;
    ASSERT(idx < CTL_GRANT_COUNT_MAX);
    ASSERT(count < CTL_TRANSACTION_ARG_COUNT_MAX);
    /* A single call stays plain, so that a wallet can show its arguments. */
    ctl_target_prepare(target, function, "%s", purpose);
    for (size_t i = 0; i < count; i++) {
        memcpy(args[i + 1].word.bytes, hashes[i], ABI_WORD_BYTES);
        target->tx.args[i + 1] = args[i + 1].word;
    }
    ctl_call_encode(&calls[idx], function, args, count + 1);
    text_copy(purpose, calls[idx].purpose, sizeof(calls[idx].purpose));
    if (idx > 0) {
        ctl_target_prepare(target, CTL_MULTICALL, "Change the grants of application %" PRIu64 ":",
                           target->o.app_id);
        target->tx.calls = calls;
        target->tx.call_count = idx + 1;
    }
}

/* The program's output is dropped, because the chain is the better witness. */
static enum ctl_exit run_sender(const struct ctl_target *t) {
    char to[WALLET_TEXT_BYTES];
    json_auto_t *tx = ctl_transaction_json(&t->tx);
    json_auto_t *program = json_pack("s++", t->o.app.send_with, " ", wallet_format(&t->tx.to, to));
    struct writer receipt = { malloc(RECEIPT_BYTES_MAX), 0, RECEIPT_BYTES_MAX };
    enum ctl_exit code = CTL_OTHER;
    if (tx == NULL || program == NULL || receipt.ptr == NULL) {
        ctl_complain("--send-with is not UTF-8, or memory is exhausted.");
    } else {
        code = ctl_program_attempt("send-with", json_string_value(program),
                                   json_string_value(json_object_get(tx, "data")), &receipt);
    }
    free(receipt.ptr);
    return code;
}

/* Sets t->is_sent. Only a fresh, later block counts, because a backend that lags may show a former state that equals
 * the wanted one. */
static void await_effect(struct ctl_target *t, uint32_t wait_ms, void *ctx,
                         ctl_effect_fn effect_cb) {
    const uint64_t deadline_at_ms = clock_mono_ms() + wait_ms;
    const uint64_t former_block = t->record.block;
    while (ctl_record_read(&t->o, &t->record) == CTL_DONE) {
        const bool counts = t->record.block > former_block && !t->record.is_old;
        if ((counts && effect_cb(t, ctx, &t->is_sent) != CTL_DONE) || t->is_sent ||
            clock_mono_ms() >= deadline_at_ms) {
            return;
        }
        (void)nanosleep(&(struct timespec){ .tv_nsec = EFFECT_POLL_MS * 1000000 }, NULL);
    }
}

/* A program can fail after it has sent the transaction, so its exit status decides only how long to wait. */
static enum ctl_exit send_and_confirm(struct ctl_target *t, void *ctx, ctl_effect_fn effect_cb) {
    char from[WALLET_TEXT_BYTES];
    uint32_t wait_ms = t->o.where.timeout_ms != 0 ? t->o.where.timeout_ms : EFFECT_WAIT_MS;
    const enum ctl_exit code = run_sender(t);
    if (code != CTL_DONE && code != CTL_OUTCOME_UNKNOWN) {
        return code;
    }
    if (code != CTL_DONE && wait_ms > EFFECT_WAIT_AFTER_FAILURE_MS) {
        wait_ms = EFFECT_WAIT_AFTER_FAILURE_MS;
    }
    await_effect(t, wait_ms, ctx, effect_cb);
    if (t->is_sent) {
        return CTL_DONE;
    }
    ctl_complain(
        "the program of --send-with %s, but the chain does not show the change yet. Look for its "
        "transaction before you repeat the command. Only %s, %s, can send it, on chain %" PRIu64
        ". If that is not your account, ask them to run this command.",
        code == CTL_DONE ? "has succeeded" : "may have sent the transaction", t->tx.sender,
        wallet_format(&t->tx.from, from), t->tx.chain_id);
    return CTL_OUTCOME_UNKNOWN;
}

enum ctl_exit ctl_target_offer(struct ctl_target *target, void *ctx, ctl_effect_fn effect_cb) {
    const struct ctl_options *o = &target->o;
    if (target->tx.function == NULL) {
        CTL_TRY(ctl_target_require_fresh(target));
        return ctl_transactions_write(o, NULL, 0);
    }
    CTL_TRY(ctl_record_simulate(o, &target->tx));
    CTL_TRY(ctl_transactions_write(o, &target->tx, 1));
    if (!o->json) {
        ctl_transaction_print(stdout, &target->tx);
    }
    if (o->app.send_with == NULL) {
        return CTL_DONE;
    }
    (void)fflush(stdout); /* The user compares it with what the wallet shows. */
    CTL_TRY(send_and_confirm(target, ctx, effect_cb));
    if (!o->json) {
        printf("The transaction was sent, and the chain shows the change.\n");
    }
    return CTL_DONE;
}

/* ---- Output ---- */

enum ctl_exit ctl_target_print_json(const struct ctl_target *target, json_t *more) {
    json_t *list = target->tx.function == NULL
                       ? json_array()
                       : json_pack("[o]", ctl_transaction_json(&target->tx));
    json_auto_t *all = json_pack("{s:o,s:o,s:b}", "app_id", ctl_json_u64(target->o.app_id),
                                 "transactions", list, "is_sent", (int)target->is_sent);
    return ctl_json_print(json_object_update_new(all, more) == 0 ? json_incref(all) : NULL);
}

static bool is_inherited(const char *variable, const char *value) {
    const char *inherited = text_variable(variable);
    return value == NULL || (inherited != NULL && strcmp(inherited, value) == 0);
}

void ctl_target_put_command(const struct ctl_target *target, const char *format, ...) {
    const struct ctl_options *o = &target->o;
    va_list args;
    va_start(args, format);
    printf("    novakmsctl app ");
    (void)vprintf(format, args);
    va_end(args);
    if (!is_inherited("NOVAKMS_CLUSTER", o->cluster.path)) {
        ctl_app_put_option(stdout, "cluster", o->cluster.path);
    }
    /* The URL may contain an API key. */
    if (!o->cluster.names_rpc_url && !is_inherited("NOVAKMS_RPC_URL", o->where.rpc_url)) {
        printf(" --rpc-url \"$RPC_URL\"");
    }
}

void ctl_target_end_command(const struct ctl_target *target) {
    ctl_app_put_option(stdout, "app", target->doc.path);
    printf(" --app-id %" PRIu64 "\n", target->o.app_id);
}

void ctl_tell_unserved(uint64_t app_id) {
    printf("Nodes refuse the application until the cluster's operator serves it. Ask them to run:\n"
           "    novakmsctl app serve %" PRIu64 "\n",
           app_id);
}

const char *ctl_duration_text(uint64_t span_s, char text[static CTL_DURATION_TEXT_BYTES]) {
    static const struct {
        char name;
        uint64_t span_s;
    } units[] = { { 'd', 86400 }, { 'h', 3600 }, { 'm', 60 }, { 's', 1 } };
    size_t i = 0;
    while (units[i].span_s > 1 && (span_s == 0 || span_s % units[i].span_s != 0)) {
        i++;
    }
    (void)snprintf(text, CTL_DURATION_TEXT_BYTES, "%" PRIu64 "%c", span_s / units[i].span_s,
                   units[i].name);
    return text;
}

const char *ctl_grant_hash_text(const uint8_t *hash, char text[static CTL_GRANT_HASH_TEXT_BYTES]) {
    return ctl_hex_text((struct span){ hash, GRANT_HASH_BYTES }, text);
}
