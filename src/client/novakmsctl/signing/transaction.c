/* SPDX-License-Identifier: Apache-2.0 */
/* Prints transactions, and writes them for a Safe's Transaction Builder (transaction.h). */
#include "novakmsctl/signing/transaction.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "crypto/eth.h"
#include "novakmsctl/common/keep.h"
#include "novakmsctl/common/output.h"

#define WORD_TEXT_BYTES (2 + HEX_TEXT_BYTES(ABI_WORD_BYTES))
#define BATCH_NAME "Nova KMS"

/* ---- Calldata ---- */

static size_t padded(size_t len) {
    return (len + ABI_WORD_BYTES - 1) / ABI_WORD_BYTES * ABI_WORD_BYTES;
}

static void append(struct ctl_call *call, struct span bytes) {
    ASSERT(padded(bytes.len) <= sizeof(call->data) - call->len);
    memset(call->data + call->len, 0, padded(bytes.len));
    memcpy(call->data + call->len, bytes.ptr, bytes.len);
    call->len += padded(bytes.len);
}

static void append_word(struct ctl_call *call, struct abi_word word) {
    append(call, (struct span){ word.bytes, ABI_WORD_BYTES });
}

void ctl_call_encode(struct ctl_call *call, const char *function, const struct ctl_argument *args,
                     size_t count) {
    size_t offset = count * ABI_WORD_BYTES;
    keccak256(span_str(function), call->data);
    call->len = ABI_SELECTOR_BYTES;
    for (size_t i = 0; i < count; i++) {
        const size_t len = args[i].bytes.len;
        append_word(call, len == 0 ? args[i].word : abi_word_of_number(offset));
        offset += len == 0 ? 0 : ABI_WORD_BYTES + padded(len);
    }
    for (size_t i = 0; i < count; i++) {
        if (args[i].bytes.len > 0) {
            append_word(call, abi_word_of_number(args[i].bytes.len));
            append(call, args[i].bytes);
        }
    }
}

/* ---- One transaction ---- */

static void print_hex(FILE *out, const uint8_t *bytes, size_t len) {
    for (size_t i = 0; i < len; i++) {
        (void)fprintf(out, "%02x", (unsigned)bytes[i]);
    }
}

static void print_word(FILE *out, uint64_t number) {
    (void)fprintf(out, "%064" PRIx64, number);
}

/* Returns the type of the argument after `type`, or the first one for the signature itself; NULL after the last. */
static const char *next_type(const char *type) {
    const char *at = strpbrk(type, "(,");
    return at == NULL || at[1] == ')' ? NULL : at + 1;
}

static void print_calls(FILE *out, const struct ctl_transaction *tx) {
    size_t offset = tx->call_count * ABI_WORD_BYTES;
    print_word(out, ABI_WORD_BYTES);
    print_word(out, tx->call_count);
    for (size_t i = 0; i < tx->call_count; i++) {
        print_word(out, offset);
        offset += ABI_WORD_BYTES + padded(tx->calls[i].len);
    }
    for (size_t i = 0; i < tx->call_count; i++) {
        static const uint8_t zeros[ABI_WORD_BYTES] = { 0 };
        const size_t len = tx->calls[i].len;
        print_word(out, len);
        print_hex(out, tx->calls[i].data, len);
        print_hex(out, zeros, padded(len) - len);
    }
}

static void print_data(FILE *out, const struct ctl_transaction *tx) {
    uint8_t hash[KECCAK256_BYTES];
    size_t count = 0;
    keccak256(span_str(tx->function), hash);
    (void)fputs("0x", out);
    print_hex(out, hash, ABI_SELECTOR_BYTES);
    if (tx->calls != NULL) {
        print_calls(out, tx);
        return;
    }
    for (const char *type = next_type(tx->function); type != NULL; type = next_type(type)) {
        ASSERT(count < CTL_TRANSACTION_ARG_COUNT_MAX);
        print_hex(out, tx->args[count++].bytes, ABI_WORD_BYTES);
    }
}

static const char *argument_text(const char *type, const struct abi_word *word,
                                 char text[static WORD_TEXT_BYTES]) {
    const struct span bytes = { word->bytes, ABI_WORD_BYTES };
    uint64_t number = 0;
    struct status why;
    if (span_has_prefix(span_str(type), SPAN_LIT("address"))) {
        return ctl_wallet_text(word->bytes + ABI_WORD_BYTES - WALLET_BYTES, text);
    }
    if (span_has_prefix(span_str(type), SPAN_LIT("bool"))) {
        return span_is_zero(bytes) ? "false" : "true";
    }
    if (span_has_prefix(span_str(type), SPAN_LIT("uint")) &&
        abi_decode_number(bytes, &number, &why).err == E_OK) {
        (void)snprintf(text, WORD_TEXT_BYTES, "%" PRIu64, number);
        return text;
    }
    return ctl_hex_text(bytes, text);
}

/* Every argument is a number or hex, so no untrusted text reaches the shell. */
static void print_command(FILE *out, const struct ctl_transaction *tx) {
    char text[WORD_TEXT_BYTES];
    size_t count = 0;
    (void)fprintf(out, "cast send %s '%s'", wallet_format(&tx->to, text), tx->function);
    for (const char *type = next_type(tx->function); tx->calls == NULL && type != NULL;
         type = next_type(type)) {
        ASSERT(count < CTL_TRANSACTION_ARG_COUNT_MAX);
        (void)fprintf(out, " %s", argument_text(type, &tx->args[count++], text));
    }
    for (size_t i = 0; tx->calls != NULL && i < tx->call_count; i++) {
        (void)fputs(i == 0 ? " '[0x" : ",0x", out);
        print_hex(out, tx->calls[i].data, tx->calls[i].len);
        (void)fputs(i + 1 == tx->call_count ? "]'" : "", out);
    }
    if (tx->value_wei != 0) {
        (void)fprintf(out, " --value %" PRIu64, tx->value_wei);
    }
    (void)fprintf(out, " --chain %" PRIu64 " --rpc-url \"$RPC_URL\" --ledger", tx->chain_id);
}

void ctl_transaction_print(FILE *out, const struct ctl_transaction *tx) {
    char wallet[WALLET_TEXT_BYTES];
    ctl_print_text(out, tx->purpose);
    for (size_t i = 0; i < tx->call_count; i++) {
        (void)fputs("\n  - ", out);
        ctl_print_text(out, tx->calls[i].purpose);
    }
    (void)fprintf(out, "\n\n    from:  %s", tx->sender);
    if (!wallet_is_zero(&tx->from)) {
        (void)fprintf(out, " (%s)", wallet_format(&tx->from, wallet));
    }
    if (!wallet_is_zero(&tx->registrar)) {
        (void)fprintf(out, ", or the registrar (%s)", wallet_format(&tx->registrar, wallet));
    }
    (void)fprintf(out, "\n    to:    %s\n    value: %" PRIu64 "%s\n    data:  ",
                  wallet_format(&tx->to, wallet), tx->value_wei, tx->value_wei == 0 ? "" : " wei");
    print_data(out, tx);
    (void)fputs("\n\n    ", out);
    print_command(out, tx);
    (void)fputs("\n\n", out);
}

/* These return NULL if memory is exhausted. */

static json_t *printed(void (*print)(FILE *out, const struct ctl_transaction *tx),
                       const struct ctl_transaction *tx) {
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    if (out == NULL) {
        return NULL;
    }
    print(out, tx);
    json_t *string = fclose(out) == 0 ? json_string(text) : NULL;
    free(text);
    return string;
}

static json_t *wallet_json(const struct wallet *wallet) {
    return wallet_is_zero(wallet) ? json_null() : ctl_json_wallet(wallet->bytes);
}

static json_t *multicall_json(const struct ctl_transaction *tx) {
    json_auto_t *calls = json_array();
    for (size_t i = 0; i < tx->call_count; i++) {
        if (json_array_append_new(calls, ctl_json_text(tx->calls[i].purpose)) != 0) {
            return NULL;
        }
    }
    return json_pack("{s:o,s:O,s:o}", "value", json_sprintf("%" PRIu64, tx->value_wei), "calls",
                     calls, "registrar", wallet_json(&tx->registrar));
}

json_t *ctl_transaction_json(const struct ctl_transaction *tx) {
    json_auto_t *object = json_pack(
        "{s:o,s:s,s:o,s:o,s:o,s:s,s:o,s:o}", "purpose", ctl_json_text(tx->purpose), "sender",
        tx->sender, "from", wallet_json(&tx->from), "chain_id", ctl_json_u64(tx->chain_id), "to",
        ctl_json_wallet(tx->to.bytes), "function", tx->function, "data", printed(print_data, tx),
        "command", printed(print_command, tx));
    if (tx->calls != NULL && json_object_update_new(object, multicall_json(tx)) != 0) {
        return NULL;
    }
    return json_incref(object);
}

/* ---- A batch for the Transaction Builder ---- */

/* The Transaction Builder warns of a file without this checksum. It hashes each object as its sorted keys
 * and then its values, with the batch's name as null. Returns NULL if memory is exhausted. */
static json_t *checksum_of(const json_t *batch) {
    const json_t *list = json_object_get(batch, "transactions");
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    if (out == NULL) {
        return NULL;
    }
    (void)fprintf(out,
                  "{[\"chainId\",\"createdAt\",\"meta\",\"transactions\",\"version\"]\"%s\","
                  "%" JSON_INTEGER_FORMAT ",{[\"description\",\"name\"]",
                  json_string_value(json_object_get(batch, "chainId")),
                  json_integer_value(json_object_get(batch, "createdAt")));
    (void)json_dumpf(json_object_get(json_object_get(batch, "meta"), "description"), out,
                     JSON_ENCODE_ANY);
    (void)fprintf(out, ",null,},[");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *tx = json_array_get(list, i);
        (void)fprintf(out, "%s{[\"data\",\"to\",\"value\"]\"%s\",\"%s\",\"%s\",}",
                      i == 0 ? "" : ",", json_string_value(json_object_get(tx, "data")),
                      json_string_value(json_object_get(tx, "to")),
                      json_string_value(json_object_get(tx, "value")));
    }
    (void)fprintf(out, "],\"1.0\",}");
    json_t *checksum = NULL;
    if (fclose(out) == 0) {
        uint8_t hash[KECCAK256_BYTES];
        char hex[WORD_TEXT_BYTES];
        keccak256((struct span){ (const uint8_t *)text, len }, hash);
        checksum = json_string(ctl_hex_text((struct span){ hash, sizeof(hash) }, hex));
    }
    free(text);
    return checksum;
}

static void describe(json_t **description, const char *purpose) {
    char escaped[sizeof(struct ctl_call)];
    json_t *longer = json_pack("s++", json_string_value(*description),
                               json_string_length(*description) == 0 ? "" : " ",
                               text_escape(span_str(purpose), escaped, sizeof(escaped)));
    json_decref(*description);
    *description = longer;
}

/* Returns NULL if memory is exhausted. */
static json_t *batch_json(const struct ctl_transaction *txs, size_t count) {
    json_auto_t *list = json_array();
    json_auto_t *description = json_string(count == 0 ? "No transaction is due." : "");
    for (size_t i = 0; i < count; i++) {
        char to[WALLET_TEXT_BYTES];
        json_t *tx = json_pack("{s:s,s:o,s:o}", "to", eth_format_checksummed(&txs[i].to, to),
                               "value", json_sprintf("%" PRIu64, txs[i].value_wei), "data",
                               printed(print_data, &txs[i]));
        if (json_array_append_new(list, tx) != 0) {
            return NULL;
        }
        describe(&description, txs[i].purpose);
        for (size_t k = 0; k < txs[i].call_count; k++) {
            describe(&description, txs[i].calls[k].purpose);
        }
    }
    json_auto_t *batch = json_pack("{s:s,s:o,s:I,s:{s:s,s:O},s:O}", "version", "1.0", "chainId",
                                   json_sprintf("%" PRIu64, count == 0 ? 0 : txs[0].chain_id),
                                   "createdAt", (json_int_t)clock_unix_ms(), "meta", "name",
                                   BATCH_NAME, "description", description, "transactions", list);
    if (batch == NULL ||
        json_object_set_new(json_object_get(batch, "meta"), "checksum", checksum_of(batch)) != 0) {
        return NULL;
    }
    return json_incref(batch);
}

/* ---- The batch's file ---- */

/* Owned until the process exits. A guide replaces its own steps without a copy. */
static json_t *last_written;

/* Returns a borrowed text, which is empty if the batch lacks the member. */
static const char *meta_of(const json_t *batch, const char *name) {
    const char *text = json_string_value(json_object_get(json_object_get(batch, "meta"), name));
    return text == NULL ? "" : text;
}

static bool is_empty(const json_t *batch) {
    return json_array_size(json_object_get(batch, "transactions")) == 0;
}

static bool has_same_effect(const json_t *a, const json_t *b) {
    return json_equal(json_object_get(a, "transactions"), json_object_get(b, "transactions")) &&
           json_equal(json_object_get(a, "chainId"), json_object_get(b, "chainId"));
}

/* The caller owns *out. It stays NULL for an empty file, a pipe or a device, which have nothing to lose. */
static enum ctl_exit read_earlier(const char *path, json_t **out) {
    struct stat file;
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode) || file.st_size == 0) {
        return CTL_DONE;
    }
    *out = json_load_file(path, 0, NULL);
    if (strcmp(meta_of(*out, "name"), BATCH_NAME) != 0) {
        ctl_complain("%s is not an earlier batch, so it is not replaced; give --safe-file another "
                     "name.",
                     path);
        return CTL_OTHER;
    }
    return CTL_DONE;
}

/* The file does not show whether the Safe has executed it. So refusing would stop every second command, and appending
 * could repeat a transaction. */
static enum ctl_exit keep_earlier(const char *path, const json_t *earlier, const json_t *batch) {
    char kept[PATH_MAX];
    if (is_empty(earlier) || has_same_effect(earlier, batch) ||
        has_same_effect(earlier, last_written)) {
        return CTL_DONE;
    }
    if (ctl_keep_copy(path, kept).err != E_OK) {
        ctl_complain("%s has an earlier batch, which could not be copied: %s. Give --safe-file "
                     "another name.",
                     path, strerror(errno));
        return CTL_OTHER;
    }
    ctl_warn("warning: this replaces the earlier batch in %s, which is kept as %s. If the Safe has "
             "not executed it, repeat its command with another --safe-file, which gets what is "
             "still due. It was: %s",
             path, kept, meta_of(earlier, "description"));
    return CTL_DONE;
}

enum ctl_exit ctl_transactions_write(const struct ctl_options *o, const struct ctl_transaction *txs,
                                     size_t count) {
    char buffer[PATH_MAX];
    json_auto_t *earlier = NULL;
    if (o->safe_file == NULL) {
        return CTL_DONE;
    }
    const char *path = ctl_path(o->safe_file, buffer);
    CTL_TRY(read_earlier(path, &earlier));
    if (count == 0 && is_empty(earlier)) {
        return CTL_DONE;
    }
    for (size_t i = 1; i < count; i++) {
        if (txs[i].chain_id != txs[0].chain_id || !wallet_equal(&txs[i].from, &txs[0].from)) {
            ctl_complain("these transactions have different senders, so one Safe cannot send them; "
                         "leave out --safe-file.");
            return CTL_OTHER;
        }
    }
    json_auto_t *batch = batch_json(txs, count);
    CTL_TRY(keep_earlier(path, earlier, batch));
    CTL_TRY(ctl_json_write_file(o, o->safe_file, batch));
    json_decref(last_written);
    last_written = json_incref(batch);
    if (count == 0) {
        ctl_warn("this command offers no transaction, so %s is now an empty batch.", o->safe_file);
    } else {
        ctl_warn("wrote %zu transaction%s to %s; load it into the Safe's Transaction Builder.",
                 count, count == 1 ? "" : "s", o->safe_file);
    }
    return CTL_DONE;
}
