/* SPDX-License-Identifier: Apache-2.0 */
/* The request show and request sign commands. */
#include "novakmsctl/commands/request/request_command.h"

#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/request.h"

static void print_texts(FILE *out, const struct ctl_request *r) {
    for (size_t i = 0; i < ctl_request_count(r); i++) {
        ctl_request_print(out, r, i,
                          wallet_is_zero(&r->account.wallet) ? "The owner or a delegate"
                                                             : "The owner");
    }
}

/* Returns how many more people must sign a text. */
static size_t count_missing(const struct ctl_request *r, size_t idx) {
    if (r->account.kind == CTL_ACCOUNT_SAFE) {
        struct ctl_safe_tally tally;
        ctl_request_tally(r, idx, &tally);
        return tally.count < r->account.safe.threshold ? r->account.safe.threshold - tally.count
                                                       : 0;
    }
    struct ctl_signed joined;
    return ctl_request_join(r, idx, &joined).err == E_DENIED ? 1 : 0;
}

static enum ctl_exit print_state(const struct ctl_options *o, const struct ctl_request *r) {
    json_auto_t *texts = json_array();
    size_t missing_count = 0;
    for (size_t i = 0; i < ctl_request_count(r); i++) {
        const size_t count = count_missing(r, i);
        missing_count = count > missing_count ? count : missing_count;
        if (json_array_append_new(texts, json_pack("{s:s,s:o*}", "text", ctl_request_at(r, i),
                                                   "safe", ctl_request_safe_json(r, i))) != 0) {
            return ctl_json_print(NULL);
        }
    }
    if (o->json) {
        return ctl_json_print(json_pack("{s:O,s:o,s:I}", "texts", texts, "until",
                                        ctl_json_u64(r->until_unix_s), "missing_signers",
                                        (json_int_t)missing_count));
    }
    if (missing_count > 0) {
        printf("The request needs %zu more signer%s.\n", missing_count,
               missing_count == 1 ? "" : "s");
    } else {
        printf("The request is signed. Its author repeats their command with --submit instead of "
               "--request.\n");
    }
    return CTL_DONE;
}

enum ctl_exit ctl_request_command_show(const struct ctl_options *o) {
    AUTO(ctl_request_close) struct ctl_request r = { 0 };
    const enum ctl_exit code = ctl_request_read(&r, o->operands[0]);
    if (code == CTL_DONE && !o->json) {
        print_texts(stdout, &r);
    }
    return code == CTL_DONE ? print_state(o, &r) : code;
}

enum ctl_exit ctl_request_command_sign(const struct ctl_options *o) {
    AUTO(ctl_request_close) struct ctl_request r = { 0 };
    enum ctl_exit code = ctl_request_read(&r, o->operands[0]);
    if (code != CTL_DONE) {
        return code;
    }
    print_texts(stderr, &r);
    const bool signs = o->names_identity || o->sign_with[0] != NULL;
    if (signs && !o->yes && !ctl_input_confirm("Sign it?", "nothing was signed")) {
        return CTL_OTHER;
    }
    code = ctl_request_sign(
        &r, o, o->names_identity ? CTL_REQUEST_CHECK | CTL_REQUEST_USE_KEY : CTL_REQUEST_CHECK);
    if (code != CTL_DONE) {
        return code;
    }
    json_auto_t *content = ctl_request_json(&r);
    code = ctl_json_write_file(o, o->operands[0], content);
    return code == CTL_DONE ? print_state(o, &r) : code;
}
