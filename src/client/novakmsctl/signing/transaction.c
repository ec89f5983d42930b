/* SPDX-License-Identifier: Apache-2.0 */
/* Prints transactions, and writes them for a Safe's Transaction Builder (transaction.h). */
#include "novakmsctl/signing/transaction.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "crypto/eth.h"
#include "novakmsctl/common/output.h"

#define WORD_TEXT_BYTES (2 + HEX_TEXT_BYTES(ABI_WORD_BYTES))
#define DATA_BYTES (ABI_SELECTOR_BYTES + CTL_TRANSACTION_ARG_COUNT_MAX * ABI_WORD_BYTES)
#define BATCH_NAME "Nova KMS"

/* ---- One transaction ---- */

struct encoded {
    char data[2 + HEX_TEXT_BYTES(DATA_BYTES)];
    char command[640];
};

static const char *argument_text(const char *type, const struct abi_word *word,
                                 char text[static WORD_TEXT_BYTES]) {
    const struct span bytes = { word->bytes, ABI_WORD_BYTES };
    uint64_t number = 0;
    struct status why;
    if (span_has_prefix(span_str(type), SPAN_LIT("address"))) {
        return ctl_wallet_text(word->bytes + ABI_WORD_BYTES - WALLET_BYTES, text);
    }
    if (span_has_prefix(span_str(type), SPAN_LIT("uint")) &&
        abi_decode_number(bytes, &number, &why).err == E_OK) {
        (void)snprintf(text, WORD_TEXT_BYTES, "%" PRIu64, number);
        return text;
    }
    return ctl_hex_text(bytes, text);
}

static void encode(const struct ctl_transaction *tx, struct encoded *out) {
    uint8_t data[DATA_BYTES];
    char arguments[CTL_TRANSACTION_ARG_COUNT_MAX * WORD_TEXT_BYTES + 1] = "";
    char text[WORD_TEXT_BYTES];
    size_t count = 0;
    keccak256(span_str(tx->function), data);
    for (const char *at = strchr(tx->function, '('); at != NULL && at[1] != ')';
         at = strchr(at + 1, ',')) {
        ASSERT(count < CTL_TRANSACTION_ARG_COUNT_MAX);
        const size_t len = strlen(arguments);
        memcpy(data + ABI_SELECTOR_BYTES + count * ABI_WORD_BYTES, tx->args[count].bytes,
               ABI_WORD_BYTES);
        arguments[len] = ' ';
        (void)argument_text(at + 1, &tx->args[count++], arguments + len + 1);
    }
    (void)ctl_hex_text((struct span){ data, ABI_SELECTOR_BYTES + count * ABI_WORD_BYTES },
                       out->data);
    const int len =
        snprintf(out->command, sizeof(out->command),
                 "cast send %s '%s'%s --chain %" PRIu64 " --rpc-url \"$RPC_URL\" --ledger",
                 wallet_format(&tx->to, text), tx->function, arguments, tx->chain_id);
    ASSERT(len > 0 && (size_t)len < sizeof(out->command));
}

void ctl_transaction_print(FILE *out, const struct ctl_transaction *tx) {
    struct encoded encoded;
    char wallet[WALLET_TEXT_BYTES];
    encode(tx, &encoded);
    ctl_print_text(out, tx->purpose);
    (void)fprintf(out, "\n\n    from:  %s", tx->sender);
    if (!wallet_is_zero(&tx->from)) {
        (void)fprintf(out, " (%s)", wallet_format(&tx->from, wallet));
    }
    (void)fprintf(out, "\n    to:    %s\n    value: 0\n    data:  %s\n\n    %s\n\n",
                  wallet_format(&tx->to, wallet), encoded.data, encoded.command);
}

json_t *ctl_transaction_json(const struct ctl_transaction *tx) {
    struct encoded encoded;
    encode(tx, &encoded);
    return json_pack("{s:o,s:s,s:o,s:o,s:o,s:s,s:s,s:s}", "purpose", ctl_json_text(tx->purpose),
                     "sender", tx->sender, "from",
                     wallet_is_zero(&tx->from) ? json_null() : ctl_json_wallet(tx->from.bytes),
                     "chain_id", ctl_json_u64(tx->chain_id), "to", ctl_json_wallet(tx->to.bytes),
                     "function", tx->function, "data", encoded.data, "command", encoded.command);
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
        (void)fprintf(out, "%s{[\"data\",\"to\",\"value\"]\"%s\",\"%s\",\"0\",}", i == 0 ? "" : ",",
                      json_string_value(json_object_get(tx, "data")),
                      json_string_value(json_object_get(tx, "to")));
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

/* Returns NULL if memory is exhausted. */
static json_t *batch_json(const struct ctl_transaction *txs, size_t count) {
    json_auto_t *list = json_array();
    json_auto_t *description = json_string(count == 0 ? "No transaction is due." : "");
    for (size_t i = 0; i < count && description != NULL; i++) {
        struct encoded encoded;
        char to[WALLET_TEXT_BYTES];
        char purpose[sizeof(txs[i].purpose)];
        encode(&txs[i], &encoded);
        json_t *tx = json_pack("{s:s,s:s,s:s}", "to", eth_format_checksummed(&txs[i].to, to),
                               "value", "0", "data", encoded.data);
        if (json_array_append_new(list, tx) != 0) {
            return NULL;
        }
        json_t *longer = json_pack("s++", json_string_value(description), i == 0 ? "" : " ",
                                   text_escape(span_str(txs[i].purpose), purpose, sizeof(purpose)));
        json_decref(description);
        description = longer;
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

enum content { NO_CONTENT, TRANSACTIONS, OTHER_CONTENT };

/* An empty file or batch, a pipe and a device have no content that could be lost. */
static enum content content_of(const char *option) {
    char buffer[PATH_MAX];
    const char *path = ctl_path(option, buffer);
    struct stat file;
    if (stat(path, &file) != 0 || !S_ISREG(file.st_mode) || file.st_size == 0) {
        return NO_CONTENT;
    }
    json_auto_t *batch = json_load_file(path, 0, NULL);
    const char *name = json_string_value(json_object_get(json_object_get(batch, "meta"), "name"));
    if (name == NULL || strcmp(name, BATCH_NAME) != 0) {
        return OTHER_CONTENT;
    }
    return json_array_size(json_object_get(batch, "transactions")) > 0 ? TRANSACTIONS : NO_CONTENT;
}

enum ctl_exit ctl_transactions_write(const struct ctl_options *o, const struct ctl_transaction *txs,
                                     size_t count) {
    const enum content content = o->safe_file == NULL ? NO_CONTENT : content_of(o->safe_file);
    if (content == OTHER_CONTENT) {
        ctl_complain("%s is not an earlier batch, so it is not replaced; give --safe-file another "
                     "name.",
                     o->safe_file);
        return CTL_OTHER;
    }
    if (o->safe_file == NULL || (count == 0 && content == NO_CONTENT)) {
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
    const enum ctl_exit code = ctl_json_write_file(o, o->safe_file, batch);
    if (code == CTL_DONE && count == 0) {
        ctl_warn("no transaction is due, so %s is now an empty batch.", o->safe_file);
    } else if (code == CTL_DONE) {
        ctl_warn("wrote %zu transaction%s to %s; load it into the Safe's Transaction Builder.",
                 count, count == 1 ? "" : "s", o->safe_file);
    }
    return code;
}
