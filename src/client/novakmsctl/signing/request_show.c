/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a request to the people who sign it (request.h). */
#include "base/clock.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/request.h"

const char *ctl_request_argument(const struct ctl_request *r, size_t idx,
                                 char hash[static CTL_HASH_TEXT_BYTES]) {
    uint8_t bytes[KECCAK256_BYTES];
    if (r->account.kind != CTL_ACCOUNT_SAFE) {
        return ctl_request_at(r, idx);
    }
    ctl_safe_hash(&r->account.safe, ctl_request_at(r, idx), bytes);
    return ctl_hex_text((struct span){ bytes, sizeof(bytes) }, hash);
}

static void print_safe(FILE *out, const struct ctl_request *r, size_t idx) {
    const struct ctl_safe *safe = &r->account.safe;
    struct ctl_safe_tally tally;
    char text[CTL_HASH_TEXT_BYTES];
    ctl_request_tally(r, idx, &tally);
    (void)fprintf(out,
                  "The signer is a Safe, and the Safe message hash is\n\n    %s\n\n%zu of these "
                  "owners must sign:\n\n",
                  ctl_request_argument(r, idx, text), safe->threshold);
    for (size_t i = 0; i < safe->owner_count; i++) {
        (void)fprintf(out, "    %s%s\n", wallet_format(&safe->owners[i], text),
                      tally.has_signed[i] ? "  has signed" : "");
    }
    (void)fputc('\n', out);
}

void ctl_request_print(FILE *out, const struct ctl_request *r, size_t idx, const char *role) {
    (void)fputs(role, out);
    if (!wallet_is_zero(&r->account.wallet)) {
        char wallet[WALLET_TEXT_BYTES];
        (void)fprintf(out, " (%s)", wallet_format(&r->account.wallet, wallet));
    }
    (void)fprintf(out, " signs this text:\n\n    %s\n\n", ctl_request_at(r, idx));
    if (r->until_unix_s != 0) {
        char date[CLOCK_TEXT_BYTES];
        (void)fprintf(out, "It expires on %s.\n", clock_text(r->until_unix_s, date));
    }
    if (r->account.kind == CTL_ACCOUNT_SAFE) {
        print_safe(out, r, idx);
    }
}

json_t *ctl_request_safe_json(const struct ctl_request *r, size_t idx) {
    const struct ctl_safe *safe = &r->account.safe;
    struct ctl_safe_tally tally;
    char hash[CTL_HASH_TEXT_BYTES];
    if (r->account.kind != CTL_ACCOUNT_SAFE) {
        return NULL;
    }
    json_auto_t *owners = json_array();
    json_auto_t *signed_by = json_array();
    ctl_request_tally(r, idx, &tally);
    for (size_t i = 0; i < safe->owner_count; i++) {
        json_auto_t *owner = ctl_json_wallet(safe->owners[i].bytes);
        if (json_array_append(owners, owner) != 0 ||
            (tally.has_signed[i] && json_array_append(signed_by, owner) != 0)) {
            return NULL;
        }
    }
    return json_pack("{s:o,s:s,s:I,s:O,s:O}", "address", ctl_json_wallet(r->account.wallet.bytes),
                     "message_hash", ctl_request_argument(r, idx, hash), "threshold",
                     (json_int_t)safe->threshold, "owners", owners, "signed_by", signed_by);
}
