/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and parses the text file that accompanies a custodian's share (share_text.h). */
#include "formats/share_text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/secret.h"
#include "base/text.h"
#include "crypto/hkdf.h"

#define LINE_BYTES 256
#define TAG_PREFIX "text-tag: "
#define PARENT_PREFIX "parent-of-"

/* Older releases must not take a share of a later generation for one of generation 0. They do not know
 * these names of its digests, and so refuse its text. */
static const char *digest_prefix(bool is_rotated) {
    return is_rotated ? "generation-share" : "share";
}

const char *share_text_file_name(const struct share_text *text,
                                 char name[static SHARE_NAME_BYTES]) {
    char hash[HEX_TEXT_BYTES(4)];
    hex_encode((struct span){ text->generation_hash, 4 }, hash);
    if (text->generation == 0) {
        (void)snprintf(name, SHARE_NAME_BYTES, "share-%" PRIu32, text->number);
    } else {
        (void)snprintf(name, SHARE_NAME_BYTES, "share-%" PRIu32 "-generation-%" PRIu32 "-%s",
                       text->number, text->generation, hash);
    }
    return name;
}

/* ---- Writing ---- */

static RC print(struct writer *out, const char *format, ...) __attribute__((format(printf, 2, 3)));

static RC print(struct writer *out, const char *format, ...) {
    char line[LINE_BYTES];
    va_list args;
    va_start(args, format);
    int len = vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    ENSURE(len >= 0 && (size_t)len < sizeof(line), TOO_BIG);
    return write_span(out, (struct span){ (const uint8_t *)line, (size_t)len });
}

static RC write_approval(const struct share_text *text, struct writer *out) {
    char measurement[HEX_TEXT_BYTES(sizeof(text->measurement))];
    char tag[HEX_TEXT_BYTES(SHA256_BYTES)];
    if (text->needs_approval) {
        TRY(print(out, "approval: on\n"));
    }
    if (!share_text_has_measurement(text)) {
        return OK;
    }
    hex_encode((struct span){ text->measurement, sizeof(text->measurement) }, measurement);
    hex_encode((struct span){ text->measurement_tag, SHA256_BYTES }, tag);
    return print(out, "measurement: 0x%s\nmeasurement-tag: %s\n", measurement, tag);
}

static RC write_fields(const struct share_text *text, struct writer *out) {
    char wallet[WALLET_TEXT_BYTES];
    char hash[HEX_TEXT_BYTES(SHA256_BYTES)];
    hex_encode((struct span){ text->secret_hash, sizeof(text->secret_hash) }, hash);
    TRY(print(out, "chain: %" PRIu64 "\nKMSRegistry: %s\nsecret-keccak256: %s\n", text->chain_id,
              wallet_format(&text->kms_registry, wallet), hash));
    if (text->kms_app_id != 0) {
        TRY(print(out, "NovaAppRegistry: %s\napp-id: %" PRIu64 "\n",
                  wallet_format(&text->app_registry, wallet), text->kms_app_id));
    }
    if (text->generation != 0) {
        hex_encode((struct span){ text->generation_hash, GENERATION_HASH_BYTES }, hash);
        TRY(print(out, "KMSGenerations: %s\ngeneration: %" PRIu32 "\ngeneration-keccak256: %s\n",
                  wallet_format(&text->kms_generations, wallet), text->generation, hash));
    }
    TRY(print(out, "number: %" PRIu32 "\nneeded: %" PRIu32 "\ncount: %" PRIu32 "\n", text->number,
              text->needed, text->count));
    for (uint32_t i = 0; i < text->count; i++) {
        hex_encode((struct span){ text->digests[i], SHA256_BYTES }, hash);
        TRY(print(out, "%s-%" PRIu32 "-sha256: %s\n", digest_prefix(text->generation != 0), i + 1,
                  hash));
    }
    return OK;
}

/* gfcombine takes the number of a share from the end of its file's name. */
static RC write_manual(const struct share_text *text, const char *file, struct writer *out) {
    TRY(print(out,
              "\nTo recover the cluster, with two independent RPC servers of the chain:\n\n"
              "    novakmsctl recovery give %s.age --identity KEY-FILE --chain-rpc URL "
              "--chain-rpc URL\n",
              file));
    TRY(print(out, "\nThat command sends the share only to the cluster named above. Never edit or "
                   "replace this file\nbecause somebody asks you to.\n"));
    TRY(print(out,
              "\nWith any %" PRIu32 " of the %" PRIu32 " shares, and Debian's packages age and "
              "libgfshare-bin, on a computer\nwithout network:\n\n",
              text->needed, text->count));
    TRY(print(out, "    age -d -i KEY-FILE -o share.%03" PRIu32 " %s.age\n", text->number, file));
    TRY(print(out, "    sha256sum share.%03" PRIu32 "        must be what stands above\n",
              text->number));
    return print(out, "    gfcombine -o secret share.*   the 32 bytes of the master secret\n");
}

/* The program repeats generation_unwrap. It reads the entries in their order, so the newest is first. */
static RC write_lineage(const struct share_text *text, const char *file,
                        const struct generation_list *lineage, struct writer *out) {
    TRY(print(out,
              "\nThat is generation %" PRIu32 " of the secret. With Debian's package perl, this "
              "prints it and all older\ngenerations in hex, from the lines at the end of this "
              "file:\n\n",
              text->generation));
    TRY(write_span(
        out,
        SPAN_LIT("    perl -MDigest::SHA=hmac_sha256 -ne '\n"
                 "        BEGIN { open F, \"<\", \"secret\" and read(F, $key, 33) == 32 or die }\n"
                 "        $root = $1 if /^\\s*secret-keccak256: (\\w+)/;\n"
                 "        ($n, $hash, $parent) = /^\\s*" PARENT_PREFIX
                 "(\\d+): (\\w+) (\\w+)/ or next;\n"
                 "        print \"generation $n is \", unpack(\"H*\", $key), \"\\n\";\n"
                 "        $key = hmac_sha256($key, \"nova-kms:generation:1\");\n"
                 "        $key = hmac_sha256(pack(\"N H* C\", $n, $hash, 1), $key) ^ pack(\"H*\", "
                 "$parent);\n"
                 "        $last = $hash;\n"
                 "        END { $last eq $root or die \"the last lines are missing\\n\";\n"
                 "              print \"generation 0 is \", unpack(\"H*\", $key), \"\\n\" }\n")));
    TRY(print(out,
              "    ' %s.txt\n\nEach line has the keccak256 of a generation's parent, and then "
              "the encrypted parent.\n\n",
              file));
    for (size_t i = lineage->count; i > 0; i--) {
        const struct generation_entry *entry = &lineage->at[i - 1];
        char hash[HEX_TEXT_BYTES(GENERATION_HASH_BYTES)];
        char parent[HEX_TEXT_BYTES(GENERATION_SECRET_BYTES)];
        hex_encode((struct span){ entry->parent_hash, GENERATION_HASH_BYTES }, hash);
        hex_encode((struct span){ entry->encrypted_parent, GENERATION_SECRET_BYTES }, parent);
        TRY(print(out, PARENT_PREFIX "%" PRIu32 ": %s %s\n", entry->number, hash, parent));
    }
    return OK;
}

RC share_text_write(const struct share_text *text, const char *custodian,
                    const struct generation_list *lineage, struct writer *out) {
    char file[SHARE_NAME_BYTES];
    (void)share_text_file_name(text, file);
    TRY(print(out, "Nova KMS: share %" PRIu32 " of a cluster's master secret%s%s\n\n", text->number,
              custodian[0] == '\0' ? "" : ", of ", custodian));
    TRY(print(out,
              "It is in %s.age, which only the key of its custodian opens.\n"
              "Whoever has %" PRIu32 " of these shares has all keys of the cluster.\n\n",
              file, text->needed));
    TRY(write_fields(text, out));
    TRY(write_approval(text, out));
    TRY(write_manual(text, file, out));
    return text->generation == 0 ? OK : write_lineage(text, file, lineage, out);
}

/* ---- Reading ---- */

/* Older texts, and those of development nodes, lack the fields from APP_REGISTRY on. */
enum field {
    CHAIN,
    REGISTRY,
    HASH,
    NUMBER,
    NEEDED,
    COUNT,
    APP_REGISTRY,
    APP_ID,
    GENERATIONS,
    GENERATION,
    GENERATION_HASH,
    APPROVAL,
    MEASUREMENT,
    MEASUREMENT_TAG,
    FIELD_COUNT
};
_Static_assert(FIELD_COUNT + CUSTODIAN_COUNT_MAX <= 32, "struct reading has a bit for each");
static const char *const names[FIELD_COUNT] = {
    "chain",          "KMSRegistry",    "secret-keccak256",     "number",
    "needed",         "count",          "NovaAppRegistry",      "app-id",
    "KMSGenerations", "generation",     "generation-keccak256", "approval",
    "measurement",    "measurement-tag"
};

static RC read_count(struct span value, uint32_t *out) {
    uint64_t number = 0;
    TRY(bytes_parse_decimal(value, CUSTODIAN_COUNT_MAX, &number));
    *out = (uint32_t)number;
    return OK;
}

static RC read_generation(struct span value, uint32_t *out) {
    uint64_t number = 0;
    TRY(bytes_parse_decimal(value, GENERATION_MAX, &number));
    ENSURE(number != 0, MALFORMED);
    *out = (uint32_t)number;
    return OK;
}

static RC read_field(enum field field, struct span value, struct share_text *out) {
    switch (field) {
    case CHAIN:
        return bytes_parse_decimal(value, UINT64_MAX, &out->chain_id);
    case REGISTRY:
        return text_read_wallet(value, &out->kms_registry);
    case HASH:
        return hex_decode(value, out->secret_hash, sizeof(out->secret_hash));
    case NUMBER:
        return read_count(value, &out->number);
    case NEEDED:
        return read_count(value, &out->needed);
    case COUNT:
        return read_count(value, &out->count);
    case APP_REGISTRY:
        return text_read_wallet(value, &out->app_registry);
    case APP_ID:
        TRY(bytes_parse_decimal(value, UINT64_MAX, &out->kms_app_id));
        return out->kms_app_id != 0 ? OK : ERR(MALFORMED);
    case GENERATIONS:
        return text_read_wallet(value, &out->kms_generations);
    case GENERATION:
        return read_generation(value, &out->generation);
    case GENERATION_HASH:
        return hex_decode(value, out->generation_hash, sizeof(out->generation_hash));
    case APPROVAL:
        out->needs_approval = true;
        return text_is(value, "on") ? OK : ERR(MALFORMED);
    case MEASUREMENT:
        ENSURE(span_has_prefix(value, SPAN_LIT("0x")), MALFORMED);
        return hex_decode((struct span){ value.ptr + 2, value.len - 2 }, out->measurement,
                          sizeof(out->measurement));
    case MEASUREMENT_TAG:
        return hex_decode(value, out->measurement_tag, sizeof(out->measurement_tag));
    case FIELD_COUNT:
        break;
    }
    return ERR(INVALID);
}

/* Returns 2 for "share-2-sha256", and 0 for a name of another form. */
static uint32_t digest_number(struct span name, bool is_rotated) {
    for (uint32_t i = 1; i <= CUSTODIAN_COUNT_MAX; i++) {
        char wanted[48];
        (void)snprintf(wanted, sizeof(wanted), "%s-%" PRIu32 "-sha256", digest_prefix(is_rotated),
                       i);
        if (text_is(name, wanted)) {
            return i;
        }
    }
    return 0;
}

/* Parser state. `seen` has one bit per field, followed by one per digest. */
struct reading {
    struct share_text *out;
    uint32_t seen;
    struct status *why;
    struct generation_list *lineage; /* May be NULL. */
    struct generation_entry
        child; /* The last line of the lineage. Its number is 0 before the first. */
};

static RC note(struct reading *r, uint32_t bit, struct rc rc, struct span name) {
    if (rc.err != E_OK || (r->seen >> bit & 1U) != 0) {
        return FAIL(r->why, MALFORMED, "text: its \"%.*s\" %s", (int)name.len,
                    (const char *)name.ptr, rc.err != E_OK ? "cannot be read" : "appears twice");
    }
    r->seen |= 1U << bit;
    return OK;
}

/* An entry's own hash is on the line before it, or in the fields. */
static RC read_parent(struct reading *r, struct span number, struct span value) {
    const bool is_first = r->child.number == 0;
    struct generation_entry entry = { 0 };
    struct span hash = SPAN_EMPTY;
    TRY(read_generation(number, &entry.number));
    ENSURE(is_first ? entry.number == r->out->generation : entry.number < r->child.number,
           MALFORMED);
    ENSURE(text_next(&value, &hash), MALFORMED);
    TRY(hex_decode(hash, entry.parent_hash, sizeof(entry.parent_hash)));
    TRY(hex_decode(text_trim(value), entry.encrypted_parent, sizeof(entry.encrypted_parent)));
    memcpy(entry.hash, is_first ? r->out->generation_hash : r->child.parent_hash,
           sizeof(entry.hash));
    r->child = entry;
    if (r->lineage != NULL) { /* The numbers decrease, so the entries fit. */
        memmove(&r->lineage->at[1], &r->lineage->at[0], r->lineage->count * sizeof(entry));
        r->lineage->at[0] = entry;
        r->lineage->count++;
    }
    return OK;
}

static RC read_line(struct reading *r, struct span line) {
    const uint8_t *colon = line.len == 0 ? NULL : memchr(line.ptr, ':', line.len);
    if (colon == NULL) {
        return OK;
    }
    size_t len = (size_t)(colon - line.ptr);
    const struct span name = text_trim((struct span){ line.ptr, len });
    const struct span value = text_trim((struct span){ colon + 1, line.len - len - 1 });
    for (uint32_t i = 0; i < FIELD_COUNT; i++) {
        if (text_is(name, names[i])) {
            return note(r, i, read_field((enum field)i, value, r->out), name);
        }
    }
    const size_t prefix_len = sizeof(PARENT_PREFIX) - 1;
    if (span_has_prefix(name, SPAN_LIT(PARENT_PREFIX))) {
        const struct span child = { name.ptr + prefix_len, name.len - prefix_len };
        return read_parent(r, child, value).err == E_OK
                   ? OK
                   : FAIL(r->why, MALFORMED,
                          "text: a line \"" PARENT_PREFIX "N\" is damaged or out of order");
    }
    uint32_t number = digest_number(name, r->out->generation != 0);
    if (number == 0) {
        return OK;
    }
    return note(r, FIELD_COUNT + number - 1,
                hex_decode(value, r->out->digests[number - 1], SHA256_BYTES), name);
}

/* Returns the group of fields from `first` to `last` if the text has any of them. */
static uint32_t begun_group(uint32_t seen, enum field first, enum field last) {
    const uint32_t group = (2U << last) - (1U << first);
    return (seen & group) != 0 ? group : 0;
}

static RC check(const struct reading *r) {
    const struct share_text *t = r->out;
    const uint32_t required = ((1U << APP_REGISTRY) - 1) |
                              begun_group(r->seen, APP_REGISTRY, APP_ID) |
                              begun_group(r->seen, GENERATIONS, GENERATION_HASH);
    for (uint32_t i = 0; i < FIELD_COUNT; i++) {
        if (((required & ~r->seen) >> i & 1U) != 0) {
            return FAIL(r->why, MALFORMED, "text: has no line \"%s: ...\"", names[i]);
        }
    }
    uint32_t digests = r->seen >> FIELD_COUNT;
    if (t->number < 1 || t->number > t->count || t->needed < 2 || t->needed > t->count ||
        digests != (1U << t->count) - 1) {
        return FAIL(r->why, MALFORMED, "text: its numbers are inconsistent");
    }
    return OK;
}

RC share_text_read(struct span in, struct share_text *out, struct status *why) {
    return share_text_read_lineage(in, out, NULL, why);
}

RC share_text_read_lineage(struct span in, struct share_text *out, struct generation_list *lineage,
                           struct status *why) {
    *out = (struct share_text){ 0 };
    if (lineage != NULL) {
        lineage->count = 0;
    }
    const char *fault = NULL;
    struct span text = SPAN_EMPTY;
    if (in.len > SHARE_TEXT_BYTES_MAX || text_read_document(in, &text, &fault).err != E_OK) {
        return FAIL(why, MALFORMED, "text: %s", fault == NULL ? "is too long" : fault);
    }
    struct reading r = { .out = out, .why = why, .lineage = lineage };
    struct span line = SPAN_EMPTY;
    while (text_next_line(&text, &line)) {
        TRY(read_line(&r, line));
    }
    if (!share_text_has_measurement(out)) {
        memset(out->measurement_tag, 0, sizeof(out->measurement_tag));
    }
    return check(&r);
}

bool share_text_same_list(const struct share_text *a, const struct share_text *b) {
    return a->needed == b->needed && a->count == b->count && a->generation == b->generation &&
           generation_hash_equal(a->generation_hash, b->generation_hash) &&
           span_equal((struct span){ (const uint8_t *)a->digests, sizeof(a->digests) },
                      (struct span){ (const uint8_t *)b->digests, sizeof(b->digests) });
}

bool share_text_names(const struct share_text *text, uint32_t number, struct span share) {
    uint8_t digest[SHA256_BYTES];
    return number >= 1 && number <= text->count && sha256(share, digest).err == E_OK &&
           span_equal((struct span){ digest, sizeof(digest) },
                      (struct span){ text->digests[number - 1], SHA256_BYTES });
}

/* ---- Tags ---- */

RC share_text_tag(const struct share_text *text, struct span share,
                  uint8_t out[static SHA256_BYTES]) {
    const struct hkdf in = { SPAN_LIT("nova-kms:share-measurement:1"),
                             share,
                             { text->measurement, sizeof(text->measurement) } };
    return hkdf(&in, out, SHA256_BYTES);
}

static void mac_line(struct hmac *mac, struct span line) {
    hmac_add(mac, line);
    hmac_add(mac, SPAN_LIT("\n"));
}

/* Computes the tag over the lines as the parser sees them, except for the first line with a tag, whose value
 * goes to *stated. That stays empty if there is no such line. */
static void mac_text(struct span text, struct span share, uint8_t tag[static SHA256_BYTES],
                     struct span *stated) {
    const struct span prefix = SPAN_LIT(TAG_PREFIX);
    struct span line = SPAN_EMPTY;
    struct hmac mac;
    hmac_start(&mac, share);
    mac_line(&mac, SPAN_LIT("nova-kms:share-text:1"));
    while (text_next_line(&text, &line)) {
        if (stated->len == 0 && span_has_prefix(line, prefix)) {
            *stated = (struct span){ line.ptr + prefix.len, line.len - prefix.len };
        } else if (line.len > 0) {
            mac_line(&mac, line);
        }
    }
    hmac_finish(&mac, tag);
}

RC share_text_append_tag(struct span share, struct writer *out) {
    uint8_t tag[SHA256_BYTES];
    char hex[HEX_TEXT_BYTES(SHA256_BYTES)];
    struct span stated = SPAN_EMPTY;
    mac_text(writer_span(out), share, tag, &stated);
    hex_encode((struct span){ tag, sizeof(tag) }, hex);
    return print(out, "\n" TAG_PREFIX "%s\n", hex);
}

RC share_text_prove(struct span in, const struct share_text *text, struct span share,
                    struct share_proof *out) {
    uint8_t tag[SHA256_BYTES];
    uint8_t stated_tag[SHA256_BYTES];
    struct span stated = SPAN_EMPTY;
    struct span document = SPAN_EMPTY;
    const char *fault = NULL;
    *out = (struct share_proof){ 0 };
    TRY(text_read_document(in, &document, &fault));
    mac_text(document, share, tag, &stated);
    out->is_whole = hex_decode(stated, stated_tag, sizeof(stated_tag)).err == E_OK &&
                    secret_equal(tag, stated_tag, sizeof(tag));
    TRY(share_text_tag(text, share, tag));
    out->has_measurement =
        share_text_has_measurement(text) && secret_equal(tag, text->measurement_tag, sizeof(tag));
    out->is_altered = (stated.len > 0 && !out->is_whole) ||
                      (share_text_has_measurement(text) && !out->has_measurement);
    return OK;
}
