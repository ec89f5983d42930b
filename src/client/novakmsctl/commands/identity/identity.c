/* SPDX-License-Identifier: Apache-2.0 */
/* The commands whoami and identity. */
#include "novakmsctl/commands/identity/identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"

enum ctl_exit ctl_whoami(const struct ctl_options *o, struct novakms *client) {
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_whoami(client, NULL, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    const struct novakms_caller *c = &result->caller;
    if (o->json) {
        return ctl_json_print(json_pack(
            "{s:o,s:o,s:o,s:o,s:b}", "wallet", ctl_json_wallet(c->wallet), "app_id",
            ctl_json_u64(c->app_id), "version_id", ctl_json_u64(c->version_id), "instance_id",
            ctl_json_u64(c->instance_id), "is_kms_member", (int)c->is_kms_member));
    }
    char wallet[NOVAKMS_WALLET_TEXT_BYTES];
    printf("wallet      %s\napp         %" PRIu64 "\nversion     %" PRIu64 "\ninstance    %" PRIu64
           "\nkms member  %s\n",
           ctl_wallet_text(c->wallet, wallet), c->app_id, c->version_id, c->instance_id,
           c->is_kms_member ? "yes" : "no");
    return CTL_DONE;
}

enum ctl_exit ctl_identity(const struct ctl_options *o) {
    char wallet[NOVAKMS_WALLET_TEXT_BYTES] = "";
    char error[NOVAKMS_TEXT_BYTES] = "";
    bool is_new = strcmp(o->operands[0], "new") == 0;
    enum novakms_code code = is_new ? novakms_identity_new(o->operands[1], wallet, error)
                                    : novakms_identity_show(o->operands[1], wallet, error);
    if (code != NOVAKMS_OK) {
        struct novakms_result failed = { .code = code };
        memcpy(failed.text, error, sizeof(failed.text));
        return ctl_report(&failed);
    }
    ctl_tell_warning(error);
    if (o->json) {
        return ctl_json_print(
            json_pack("{s:s,s:o}", "wallet", wallet, "file", ctl_json_text(o->operands[1])));
    }
    printf("%s\n", wallet);
    return CTL_DONE;
}
