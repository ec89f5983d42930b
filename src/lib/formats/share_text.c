/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and parses the text file that accompanies a custodian's share (share_text.h). */
#include "formats/share_text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/text.h"

#define LINE_BYTES 256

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
    TRY(print(out, "number: %" PRIu32 "\nneeded: %" PRIu32 "\ncount: %" PRIu32 "\n", text->number,
              text->needed, text->count));
    for (uint32_t i = 0; i < text->count; i++) {
        hex_encode((struct span){ text->digests[i], SHA256_BYTES }, hash);
        TRY(print(out, "share-%" PRIu32 "-sha256: %s\n", i + 1, hash));
    }
    return OK;
}

/* gfcombine takes the number of a share from the end of its file's name. */
static RC write_manual(const struct share_text *text, struct writer *out) {
    TRY(print(out,
              "\nTo recover the cluster, with two independent RPC servers of the chain:\n\n"
              "    novakmsctl recovery give share-%" PRIu32
              ".age --identity KEY-FILE --chain-rpc URL "
              "--chain-rpc URL\n",
              text->number));
    TRY(print(out, "\nThat command sends the share only to the cluster named above. Never edit or "
                   "replace this file\nbecause somebody asks you to.\n"));
    TRY(print(out,
              "\nWith any %" PRIu32 " of the %" PRIu32 " shares, and Debian's packages age and "
              "libgfshare-bin, on a computer\nwithout network:\n\n",
              text->needed, text->count));
    TRY(print(out, "    age -d -i KEY-FILE -o share.%03" PRIu32 " share-%" PRIu32 ".age\n",
              text->number, text->number));
    TRY(print(out, "    sha256sum share.%03" PRIu32 "        must be what stands above\n",
              text->number));
    return print(out, "    gfcombine -o secret share.*   the 32 bytes of the master secret\n");
}

RC share_text_write(const struct share_text *text, const char *custodian, struct writer *out) {
    TRY(print(out, "Nova KMS: share %" PRIu32 " of a cluster's master secret%s%s\n\n", text->number,
              custodian[0] == '\0' ? "" : ", of ", custodian));
    TRY(print(out,
              "It is in share-%" PRIu32 ".age, which only the key of its custodian opens.\n"
              "Whoever has %" PRIu32 " of these shares has all keys of the cluster.\n\n",
              text->number, text->needed));
    TRY(write_fields(text, out));
    return write_manual(text, out);
}

/* ---- Reading ---- */

/* Older texts, and those of development nodes, lack the fields from APP_REGISTRY on. */
enum field { CHAIN, REGISTRY, HASH, NUMBER, NEEDED, COUNT, APP_REGISTRY, APP_ID, FIELD_COUNT };
static const char *const names[FIELD_COUNT] = {
    "chain",  "KMSRegistry", "secret-keccak256", "number",
    "needed", "count",       "NovaAppRegistry",  "app-id"
};

static RC read_count(struct span value, uint32_t *out) {
    uint64_t number = 0;
    TRY(bytes_parse_decimal(value, CUSTODIAN_COUNT_MAX, &number));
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
    case FIELD_COUNT:
        break;
    }
    return ERR(INVALID);
}

/* Returns 2 for "share-2-sha256", and 0 for a name of another form. */
static uint32_t digest_number(struct span name) {
    for (uint32_t i = 1; i <= CUSTODIAN_COUNT_MAX; i++) {
        char wanted[32];
        (void)snprintf(wanted, sizeof(wanted), "share-%" PRIu32 "-sha256", i);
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
};

static RC note(struct reading *r, uint32_t bit, struct rc rc, struct span name) {
    if (rc.err != E_OK || (r->seen >> bit & 1U) != 0) {
        return FAIL(r->why, MALFORMED, "text: its \"%.*s\" %s", (int)name.len,
                    (const char *)name.ptr, rc.err != E_OK ? "cannot be read" : "appears twice");
    }
    r->seen |= 1U << bit;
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
    uint32_t number = digest_number(name);
    if (number == 0) {
        return OK;
    }
    return note(r, FIELD_COUNT + number - 1,
                hex_decode(value, r->out->digests[number - 1], SHA256_BYTES), name);
}

static RC check(const struct reading *r) {
    const struct share_text *t = r->out;
    bool names_app = (r->seen & (1U << APP_REGISTRY | 1U << APP_ID)) != 0;
    uint32_t required_count = names_app ? FIELD_COUNT : APP_REGISTRY;
    for (uint32_t i = 0; i < required_count; i++) {
        if ((r->seen >> i & 1U) == 0) {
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
    *out = (struct share_text){ 0 };
    const char *fault = NULL;
    struct span text = SPAN_EMPTY;
    if (in.len > SHARE_TEXT_BYTES_MAX || text_read_document(in, &text, &fault).err != E_OK) {
        return FAIL(why, MALFORMED, "text: %s", fault == NULL ? "is too long" : fault);
    }
    struct reading r = { out, 0, why };
    struct span line = SPAN_EMPTY;
    while (text_next_line(&text, &line)) {
        TRY(read_line(&r, line));
    }
    return check(&r);
}

bool share_text_same_list(const struct share_text *a, const struct share_text *b) {
    return a->needed == b->needed && a->count == b->count &&
           span_equal((struct span){ (const uint8_t *)a->digests, sizeof(a->digests) },
                      (struct span){ (const uint8_t *)b->digests, sizeof(b->digests) });
}

bool share_text_names(const struct share_text *text, uint32_t number, struct span share) {
    uint8_t digest[SHA256_BYTES];
    return number >= 1 && number <= text->count && sha256(share, digest).err == E_OK &&
           span_equal((struct span){ digest, sizeof(digest) },
                      (struct span){ text->digests[number - 1], SHA256_BYTES });
}
