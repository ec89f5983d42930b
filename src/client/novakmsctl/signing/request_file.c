/* SPDX-License-Identifier: Apache-2.0 */
/* Converts a request to and from its file (request.h). */
#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/text.h"
#include "formats/permission.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/shared_options.h"
#include "novakmsctl/signing/request.h"

#define FORMAT "novakms-request-1"
#define FILE_BYTES_MAX ((size_t)1024 * 1024)
#define SIGNATURE_COUNT_MAX 256u
/* How far the author's clock may be ahead of a signer's. */
#define SKEW_S 300u

static const char *const kinds[] = { [CTL_ACCOUNT_UNKNOWN] = "unknown",
                                     [CTL_ACCOUNT_KEY] = "key",
                                     [CTL_ACCOUNT_CONTRACT] = "contract",
                                     [CTL_ACCOUNT_SAFE] = "safe" };
#define KIND_COUNT (sizeof(kinds) / sizeof(kinds[0]))

json_t *ctl_request_json(const struct ctl_request *r) {
    json_auto_t *safe = ctl_request_safe_json(r, 0);
    if (safe == NULL && r->account.kind == CTL_ACCOUNT_SAFE) {
        return NULL;
    }
    return json_pack("{s:s,s:{s:s,s:o,s:O*,s:O*},s:I,s:I,s:O}", "format", FORMAT, "signer", "kind",
                     kinds[r->account.kind], "address", ctl_json_wallet(r->account.wallet.bytes),
                     "threshold", json_object_get(safe, "threshold"), "owners",
                     json_object_get(safe, "owners"), "issued", (json_int_t)r->issued_unix_ms,
                     "until", (json_int_t)r->until_unix_s, "texts", r->items);
}

/* A node would accept a postdated text later, when it overrides the changes made meanwhile. DENIED. */
static RC check_dates(const struct ctl_request *r, struct span operation, const char *details) {
    static const char label[] = ":issued=";
    const uint64_t latest_unix_s = clock_unix_ms() / 1000 + SKEW_S;
    const bool is_permission = span_equal(operation, SPAN_LIT("BackupPermission")) ||
                               span_equal(operation, SPAN_LIT("AppPermission")) ||
                               span_equal(operation, SPAN_LIT("ClusterPermission"));
    ENSURE(r->until_unix_s <= latest_unix_s + (is_permission ? PERMISSION_S_MAX : PASS_S_MAX),
           DENIED);
    for (const char *at = strstr(details, label); at != NULL; at = strstr(at + 1, label)) {
        ENSURE(strtoull(at + strlen(label), NULL, 10) / 1000 <= latest_unix_s, DENIED);
    }
    return OK;
}

/* Accepts only NovaKMS:OPERATION:VERSION:CHAIN:KMSREGISTRY:..., so that a file cannot obtain a signature of a
 * transaction's hash, of a login, or of a TLS key. */
static RC check_text(const struct ctl_request *r, const char *text, uint64_t *chain_id) {
    struct span fields[5];
    struct wallet registry;
    char until[24];
    for (const char *c = text; *c != '\0'; c++) {
        ENSURE(*c > ' ' && *c <= '~', MALFORMED);
    }
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        fields[i] = (struct span){ (const uint8_t *)text, strcspn(text, ":") };
        ENSURE(text[fields[i].len] == ':', MALFORMED);
        text += fields[i].len + 1;
    }
    ENSURE(span_equal(fields[0], SPAN_LIT("NovaKMS")), MALFORMED);
    TRY(bytes_parse_decimal(fields[3], UINT64_MAX, chain_id));
    TRY(wallet_parse(fields[4], &registry));
    const char *last = strrchr(text, ':');
    (void)snprintf(until, sizeof(until), "%" PRIu64, r->until_unix_s);
    if (span_equal(fields[1], SPAN_LIT("Resume"))) { /* The only text without an expiry. */
        return r->until_unix_s == 0 ? OK : ERR(MALFORMED);
    }
    ENSURE(r->until_unix_s != 0 && strcmp(last == NULL ? text : last + 1, until) == 0, MALFORMED);
    return check_dates(r, fields[1], text);
}

static RC read_item(struct ctl_request *r, json_t *item) {
    const char *text = NULL;
    json_t *list = NULL;
    uint64_t chain_id = 0;
    struct ctl_signed signature;
    ENSURE(json_unpack(item, "{s:s,s:o}", "text", &text, "signatures", &list) == 0, MALFORMED);
    TRY(check_text(r, text, &chain_id));
    ENSURE(chain_id != 0 && (r->account.chain_id == 0 || r->account.chain_id == chain_id),
           MALFORMED);
    r->account.chain_id = chain_id;
    ENSURE(json_is_array(list) && json_array_size(list) <= SIGNATURE_COUNT_MAX, MALFORMED);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *hex = json_string_value(json_array_get(list, i));
        ENSURE(hex != NULL && ctl_signed_parse(span_str(hex), &signature), MALFORMED);
    }
    return OK;
}

static RC read_wallet(const json_t *value, struct wallet *out) {
    const char *text = json_string_value(value);
    ENSURE(text != NULL, MALFORMED);
    return wallet_parse(span_str(text), out);
}

static RC read_account(struct ctl_account *account, const json_t *signer) {
    const char *kind = json_string_value(json_object_get(signer, "kind"));
    const json_t *owners = json_object_get(signer, "owners");
    struct ctl_safe *safe = &account->safe;
    ENSURE(kind != NULL && ctl_name_index(kind, kinds, KIND_COUNT) < KIND_COUNT, MALFORMED);
    account->kind = (enum ctl_account_kind)ctl_name_index(kind, kinds, KIND_COUNT);
    TRY(read_wallet(json_object_get(signer, "address"), &account->wallet));
    if (account->kind != CTL_ACCOUNT_SAFE) {
        return OK;
    }
    ENSURE(json_array_size(owners) <= CTL_SAFE_OWNER_COUNT_MAX, TOO_BIG);
    safe->threshold = (size_t)json_integer_value(json_object_get(signer, "threshold"));
    safe->owner_count = json_array_size(owners);
    for (size_t i = 0; i < safe->owner_count; i++) {
        TRY(read_wallet(json_array_get(owners, i), &safe->owners[i]));
    }
    ENSURE(ctl_safe_complete(safe, account->chain_id, &account->wallet), MALFORMED);
    return OK;
}

static RC parse(struct ctl_request *r, struct span text, json_error_t *error) {
    const char *format = "";
    json_int_t issued = 0;
    json_int_t until = 0;
    json_auto_t *root = json_loadb((const char *)text.ptr, text.len, JSON_REJECT_DUPLICATES, error);
    ENSURE(json_unpack(root, "{s:s,s:I,s:I}", "format", &format, "issued", &issued, "until",
                       &until) == 0,
           MALFORMED);
    ENSURE(strcmp(format, FORMAT) == 0 && issued >= 0 && until >= 0 && until <= UINT32_MAX,
           MALFORMED);
    r->issued_unix_ms = (uint64_t)issued;
    r->until_unix_s = (uint64_t)until;
    r->items = json_incref(json_object_get(root, "texts"));
    ENSURE(ctl_request_count(r) > 0 && ctl_request_count(r) <= CTL_OPERAND_COUNT_MAX, MALFORMED);
    for (size_t i = 0; i < ctl_request_count(r); i++) {
        TRY(read_item(r, json_array_get(r->items, i)));
    }
    return read_account(&r->account, json_object_get(root, "signer"));
}

enum ctl_exit ctl_request_read(struct ctl_request *r, const char *path) {
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    if (!ctl_input_init(&input, path, "a request", FILE_BYTES_MAX)) {
        return CTL_USAGE;
    }
    const char *why = "";
    struct span text = SPAN_EMPTY;
    if (text_read_document((struct span){ input.bytes, input.len }, &text, &why).err != E_OK) {
        ctl_complain("%s %s.", input.name, why);
        return CTL_USAGE;
    }
    char date[CLOCK_TEXT_BYTES];
    char now[CLOCK_TEXT_BYTES];
    json_error_t error = { 0 };
    const enum err verdict = parse(r, text, &error).err;
    (void)clock_text(clock_unix_ms() / 1000, now);
    if (verdict == E_DENIED) {
        ctl_complain("%s is dated in the future or expires too late. It was made on %s, and this "
                     "machine's clock shows %s. Correct the clock that is wrong. If both are "
                     "right, the file was altered.",
                     input.name, clock_text(r->issued_unix_ms / 1000, date), now);
        return CTL_USAGE;
    }
    if (verdict != E_OK && error.line > 0) {
        ctl_complain("%s is damaged in line %d, or is not a file that --request has written. Mail "
                     "and chat programs wrap long lines, so send a request as an attachment.",
                     input.name, error.line);
        return CTL_USAGE;
    }
    if (verdict != E_OK) {
        ctl_complain("%s is damaged, or is not a file that --request has written.", input.name);
        return CTL_USAGE;
    }
    if (r->until_unix_s != 0 && r->until_unix_s < clock_unix_ms() / 1000) {
        ctl_complain("%s expired on %s; make a new request. This machine's clock shows %s.",
                     input.name, clock_text(r->until_unix_s, date), now);
        return CTL_PERMISSION;
    }
    return CTL_DONE;
}
