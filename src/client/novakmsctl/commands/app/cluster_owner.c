/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and shows a cluster's owner and registrar (cluster_owner.h). */
#include "novakmsctl/commands/app/cluster_owner.h"

#include "novakmsctl/commands/app/record.h"
#include "novakmsctl/common/output.h"

static const char *const kind_names[] = {
    [CTL_ACCOUNT_UNKNOWN] = "unknown",
    [CTL_ACCOUNT_KEY] = "key",
    [CTL_ACCOUNT_CONTRACT] = "contract",
    [CTL_ACCOUNT_SAFE] = "safe",
};

enum ctl_exit ctl_cluster_owner_read(const struct ctl_options *o, struct ctl_cluster_owner *out) {
    AUTO(ctl_record_close) struct ctl_record record = { 0 };
    struct ctl_options registry = *o;
    struct status why = { 0 };
    registry.app_id = 0;
    CTL_TRY(ctl_record_read(&registry, &record));
    *out = (struct ctl_cluster_owner){ .account = { .wallet = record.operator_wallet,
                                                    .chain_id = o->cluster.file->chain_id },
                                       .registrar = record.registrar };
    /* The owner's own code runs in this read, and must not be able to keep a pin from moving. */
    const struct rc rc = ctl_account_read(&out->account, o, &o->cluster.file->kms_registry, &why);
    ctl_account_close(&out->account);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_warn("warning: the account of the cluster's owner could not be examined: %s.",
                 why.text);
    }
    if (out->account.kind != CTL_ACCOUNT_SAFE) {
        out->account.safe = (struct ctl_safe){ 0 };
    }
    return CTL_DONE;
}

void ctl_cluster_owner_print(const struct ctl_cluster_owner *owner) {
    const struct ctl_account *account = &owner->account;
    char text[WALLET_TEXT_BYTES];
    printf("The cluster's owner is %s, ", wallet_format(&account->wallet, text));
    if (account->kind == CTL_ACCOUNT_SAFE) {
        printf("which describes itself as a Safe\nthat needs %zu of these %zu signers:\n",
               account->safe.threshold, account->safe.owner_count);
    } else {
        printf("%s.\n", account->kind == CTL_ACCOUNT_KEY ? "a single key"
                                                         : "which is not recognized as a Safe");
    }
    for (size_t i = 0; i < account->safe.owner_count; i++) {
        printf("  %s\n", wallet_format(&account->safe.owners[i], text));
    }
    if (!wallet_is_zero(&owner->registrar)) {
        printf("Its registrar, who can register and stop nodes, is %s.\n",
               wallet_format(&owner->registrar, text));
    }
    printf("The owner can suspend your application, and rewind its data. Ask the custodians "
           "whether that\n"
           "account is theirs. If it is not, they cannot replace the operator.\n");
}

json_t *ctl_cluster_owner_json(const struct ctl_cluster_owner *owner) {
    const struct ctl_account *account = &owner->account;
    json_auto_t *signers = json_array();
    for (size_t i = 0; i < account->safe.owner_count; i++) {
        if (json_array_append_new(signers, ctl_json_wallet(account->safe.owners[i].bytes)) != 0) {
            return NULL;
        }
    }
    return json_pack(
        "{s:o,s:s,s:o,s:O,s:o}", "address", ctl_json_wallet(account->wallet.bytes), "kind",
        kind_names[account->kind], "threshold",
        account->kind == CTL_ACCOUNT_SAFE ? ctl_json_u64(account->safe.threshold) : json_null(),
        "signers", signers, "registrar",
        wallet_is_zero(&owner->registrar) ? json_null() : ctl_json_wallet(owner->registrar.bytes));
}
