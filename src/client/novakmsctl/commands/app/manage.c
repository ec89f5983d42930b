/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that create an application on AppRegistry, serve or suspend it, set its delay, and transfer it; and the
 * command that appoints the cluster's registrar. */
#include <inttypes.h>

#include "base/clock.h"
#include "base/text.h"
#include "crypto/eth.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/target.h"
#include "novakmsctl/common/output.h"

/* ---- create ---- */

static enum ctl_exit is_created_cb(struct ctl_target *t, void *ctx, bool *is_done) {
    struct ctl_search *search = ctx;
    CTL_TRY(ctl_record_search(&t->o, search));
    *is_done = search->found_id != 0;
    return CTL_DONE;
}

static void tell_binding(const struct ctl_target *t) {
    AUTO(app_file_close) struct app_file file = { 0 };
    struct status why = { 0 };
    char owner[WALLET_TEXT_BYTES];
    const bool has_file = app_file_read(CTL_APP_DEFAULT_PATH, &file, &why).err == E_OK;
    const char *command = "init --new";
    if (has_file) {
        command = file.is_bound ? "init --like " CTL_APP_DEFAULT_PATH " --app NEW_FILE"
                                : "pin --app " CTL_APP_DEFAULT_PATH;
    }
    printf("Next: bind an application file. ROLE_ARN is the IAM role of your parent instances, and "
           "MEASUREMENT\n"
           "that of the nodes' code, from a source that you trust.\n");
    ctl_target_put_command(t, "%s --app-id %" PRIu64 " --owner %s", command, t->o.app_id,
                           wallet_format(&t->o.app.owner, owner));
    printf(" --origin kms.origin --measurement \"$MEASUREMENT\" --role \"$ROLE_ARN\"\n");
}

enum ctl_exit ctl_app_create(const struct ctl_options *o) {
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    char delay[CTL_DURATION_TEXT_BYTES];
    CTL_TRY(ctl_target_open_id(o, 0, &t));
    /* At an old block, the next id could be that of the owner's previous application. */
    CTL_TRY(ctl_target_require_fresh(&t));
    const uint64_t expected_id = t.record.app_count + 1;
    struct ctl_search search = { .owner = o->app.owner, .next_id = expected_id };
    ctl_target_prepare(&t, "createApp(uint256)",
                       "Create an application, whose grants take effect after a delay of %s.",
                       ctl_duration_text(o->app.delay.span_s, delay));
    t.tx.from = o->app.owner;
    t.tx.args[0] = abi_word_of_number(o->app.delay.span_s);
    CTL_TRY(ctl_target_offer(&t, &search, is_created_cb));
    t.o.app_id = t.is_sent ? search.found_id : expected_id;
    if (o->json) {
        return ctl_target_print_json(&t, t.is_sent
                                             ? json_object()
                                             : json_pack("{s:n,s:o}", "app_id", "expected_app_id",
                                                         ctl_json_u64(expected_id)));
    }
    if (t.is_sent) {
        printf("The application's id is %" PRIu64 ".\n", t.o.app_id);
    } else {
        printf("The id will be %" PRIu64 ", unless somebody creates an application first. The next "
               "command checks that\n"
               "it is yours. The receipt has the id too, as the second topic of its log.\n",
               t.o.app_id);
    }
    ctl_tell_unserved(t.o.app_id);
    tell_binding(&t);
    return CTL_DONE;
}

/* ---- serve and suspend ---- */

static enum ctl_exit is_served_cb(struct ctl_target *t, void *ctx, bool *is_done) {
    *is_done = t->record.is_served == *(const bool *)ctx;
    return CTL_DONE;
}

static enum ctl_exit set_served(const struct ctl_options *o, bool is_served) {
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    char owner[WALLET_TEXT_BYTES];
    uint64_t id = 0;
    if (!cli_parse_u64(o->operands[0], &id)) {
        ctl_complain("ID must be an application's id, such as 2.");
        return CTL_USAGE;
    }
    CTL_TRY(ctl_target_open_id(o, id, &t));
    if (t.record.is_served != is_served) {
        ctl_target_prepare(&t, "setAppServed(uint256,bool)", "%s application %" PRIu64 " of %s.%s",
                           is_served ? "Serve" : "Suspend", id,
                           wallet_format(&t.record.owner, owner),
                           is_served ? "" : " Nodes then refuse all its calls.");
        t.tx.sender = "the cluster's operator";
        t.tx.from = t.record.operator_wallet;
        t.tx.args[1] = abi_word_of_number(is_served ? 1 : 0);
    }
    CTL_TRY(ctl_target_offer(&t, &is_served, is_served_cb));
    if (o->json) {
        return ctl_target_print_json(&t, json_object());
    }
    if (t.tx.function == NULL) {
        printf("Application %" PRIu64 " is %s, so no transaction is due.\n", id,
               is_served ? "served" : "not served");
    } else if (is_served && !t.is_sent) {
        printf("Only the operator's account can send it. If that is not yours, ask the operator to "
               "run this command.\n");
    } else if (!is_served) {
        printf("Its keys, data and grants stay. To serve it again:\n");
        ctl_target_put_command(&t, "serve %" PRIu64, id);
        printf("\n");
    }
    return CTL_DONE;
}

enum ctl_exit ctl_app_serve(const struct ctl_options *o) {
    return set_served(o, true);
}

enum ctl_exit ctl_app_suspend(const struct ctl_options *o) {
    return set_served(o, false);
}

/* ---- delay ---- */

bool ctl_parse_delay(const char *text, void *field) {
    uint64_t delay_ms = 0;
    const bool is_valid = text_is(text_setting(text), "0") ||
                          cli_parse_duration(text, (uint64_t)CTL_DELAY_S_MAX * 1000, &delay_ms);
    *(uint64_t *)field = delay_ms / 1000;
    return is_valid && delay_ms % 1000 == 0;
}

/* Sending a scheduled change again would postpone it. */
static bool has_delay(const struct ctl_record *record, uint64_t delay_s) {
    return delay_s == (record->next_delay_unix_s != 0 ? record->next_delay_s : record->delay_s);
}

static enum ctl_exit has_delay_cb(struct ctl_target *t, void *ctx, bool *is_done) {
    *is_done = has_delay(&t->record, *(const uint64_t *)ctx);
    return CTL_DONE;
}

enum ctl_exit ctl_app_delay(const struct ctl_options *o) {
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    char texts[2][CTL_DURATION_TEXT_BYTES];
    char date[CLOCK_TEXT_BYTES];
    uint64_t delay_s = 0;
    if (!ctl_parse_delay(o->operands[0], &delay_s)) {
        ctl_complain("TIME must be " CTL_DELAY_RULE ".");
        return CTL_USAGE;
    }
    CTL_TRY(ctl_target_open(o, CTL_TARGET_CHANGES, &t));
    const char *wanted = ctl_duration_text(delay_s, texts[0]);
    const char *present = ctl_duration_text(t.record.delay_s, texts[1]);
    if (!has_delay(&t.record, delay_s)) {
        ctl_target_prepare(&t, "setDelay(uint256,uint256)",
                           "Set the delay of application %" PRIu64 "'s future grants to %s.",
                           t.o.app_id, wanted);
        t.tx.args[1] = abi_word_of_number(delay_s);
    }
    CTL_TRY(ctl_target_offer(&t, &delay_s, has_delay_cb));
    if (o->json) {
        return ctl_target_print_json(&t, json_object());
    }
    if (has_delay(&t.record, delay_s) && t.record.next_delay_unix_s != 0) {
        printf("The delay becomes %s at %s. No further transaction is due.\n", wanted,
               clock_text(t.record.next_delay_unix_s, date));
    } else if (t.tx.function == NULL) {
        printf("The delay is %s, so no transaction is due.\n", wanted);
    } else if (delay_s < t.record.delay_s) {
        printf("The shorter delay applies only %s after the transaction.\n", present);
    } else {
        printf("It applies at once, also to a security fix. Shortening it again takes %s.\n",
               wanted);
    }
    return CTL_DONE;
}

/* ---- transfer ---- */

static enum ctl_exit is_offered_cb(struct ctl_target *t, void *ctx, bool *is_done) {
    *is_done = wallet_equal(&t->record.pending_owner, ctx);
    return CTL_DONE;
}

static enum ctl_exit is_owned_cb(struct ctl_target *t, void *ctx, bool *is_done) {
    *is_done = wallet_equal(&t->record.owner, ctx);
    return CTL_DONE;
}

static enum ctl_exit read_account(const char *operand, struct wallet *out) {
    const struct span text = text_setting(operand);
    if (text_is(text, "none")) {
        return CTL_DONE;
    }
    if (text_read_wallet(text, out).err != E_OK || wallet_is_zero(out)) {
        ctl_complain("ACCOUNT must be 0x and 40 hex digits, not all zero; or none.");
        return CTL_USAGE;
    }
    if (eth_has_wrong_checksum(text)) {
        ctl_complain("the account's address has a wrong checksum, so it is mistyped.");
        return CTL_USAGE;
    }
    return CTL_DONE;
}

/* Until the acceptance, the former owner can add grants. So app pin and app allow check the history again. */
static enum ctl_exit accept_app(struct ctl_target *t, struct wallet *account) {
    CTL_TRY(ctl_target_require_fresh(t));
    CTL_TRY(ctl_target_require_own_grants(t, account, 0));
    ctl_target_prepare(t, "acceptApp(uint256)",
                       "Accept application %" PRIu64 ", with its grants and its delay.",
                       t->o.app_id);
    t->tx.sender = "the new owner";
    t->tx.from = *account;
    return ctl_target_offer(t, account, is_owned_cb);
}

static enum ctl_exit offer_app(struct ctl_target *t, struct wallet *account) {
    char text[WALLET_TEXT_BYTES];
    if (!wallet_equal(&t->record.pending_owner, account)) {
        const bool withdraws = wallet_is_zero(account);
        ctl_target_prepare(t, "transferApp(uint256,address)", "%s application %" PRIu64 " to %s.",
                           withdraws ? "Withdraw the offer of" : "Offer", t->o.app_id,
                           wallet_format(withdraws ? &t->record.pending_owner : account, text));
        t->tx.args[1] = abi_word_of_wallet(account);
    }
    return ctl_target_offer(t, account, is_offered_cb);
}

enum ctl_exit ctl_app_transfer(const struct ctl_options *o) {
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    struct wallet account = { 0 };
    char text[WALLET_TEXT_BYTES];
    CTL_TRY(read_account(o->operands[0], &account));
    CTL_TRY(ctl_target_open(o, CTL_TARGET_CHANGES, &t));
    if (wallet_equal(&t.record.owner, &account)) { /* It keeps the application. */
        account = (struct wallet){ 0 };
    }
    const bool accepts =
        !wallet_is_zero(&account) && wallet_equal(&t.record.pending_owner, &account);
    CTL_TRY(accepts ? accept_app(&t, &account) : offer_app(&t, &account));
    if (o->json) {
        return ctl_target_print_json(&t, json_object());
    }
    if (t.tx.function == NULL) {
        printf("%s owns the application and has offered it to nobody, so no transaction is due.\n",
               wallet_format(&t.record.owner, text));
    } else if (accepts) {
        printf("The former owner can add grants until the acceptance is on chain. Next, check:\n");
        ctl_target_put_command(&t, "grants");
        ctl_target_end_command(&t);
    } else if (!wallet_is_zero(&account)) {
        printf("Next: the new owner accepts, with the same command. Until then nothing changes.\n");
        ctl_target_put_command(&t, "transfer %s", wallet_format(&account, text));
        ctl_target_end_command(&t);
    }
    return CTL_DONE;
}

/* ---- registrar ---- */

static enum ctl_exit is_appointed_cb(struct ctl_target *t, void *ctx, bool *is_done) {
    *is_done = wallet_equal(&t->record.registrar, ctx);
    return CTL_DONE;
}

static void prepare_appointment(struct ctl_target *t, const struct wallet *account) {
    static const char function[] = "setRegistrar(address)";
    char texts[2][WALLET_TEXT_BYTES];
    const char *wanted = wallet_format(account, texts[0]);
    const char *present = wallet_format(&t->record.registrar, texts[1]);
    if (wallet_is_zero(account)) {
        ctl_target_prepare(t, function, "Dismiss the registrar %s.", present);
    } else if (wallet_is_zero(&t->record.registrar)) {
        ctl_target_prepare(t, function, "Appoint %s as the registrar.", wanted);
    } else {
        ctl_target_prepare(t, function, "Dismiss the registrar %s, and appoint %s.", present,
                           wanted);
    }
    t->tx.sender = "the cluster's owner";
    t->tx.from = t->record.operator_wallet;
    t->tx.args[0] = abi_word_of_wallet(account);
}

enum ctl_exit ctl_app_registrar(const struct ctl_options *o) {
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    struct wallet account = { 0 };
    char text[WALLET_TEXT_BYTES];
    CTL_TRY(read_account(o->operands[0], &account));
    CTL_TRY(ctl_target_open_id(o, 0, &t));
    const bool had_registrar = !wallet_is_zero(&t.record.registrar);
    if (!wallet_equal(&t.record.registrar, &account)) {
        prepare_appointment(&t, &account);
    }
    CTL_TRY(ctl_target_offer(&t, &account, is_appointed_cb));
    if (o->json) {
        return ctl_target_print_json(&t, json_pack("{s:n}", "app_id"));
    }
    if (t.tx.function == NULL) {
        printf("%s is the registrar, so no transaction is due.\n",
               had_registrar ? wallet_format(&account, text) : "Nobody");
        return CTL_DONE;
    }
    if (!wallet_is_zero(&account)) {
        printf("A registrar can register nodes of enrolled code, and stop any node, which can lose "
               "data.\n");
    }
    if (had_registrar) {
        printf("The former registrar's nodes stay registered. `novakmsctl doctor` lists them.\n");
    }
    return CTL_DONE;
}
