/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the list of custodians, who each hold a share of the master secret (custodians.h). */
#include "keys/custodians.h"

#include <ctype.h>

#include "base/hex.h"
#include "base/text.h"

#define RECIPIENT_START "age1"
/* A word that starts with "age1" and has this many characters is meant to be a recipient. */
#define RECIPIENT_LIKE_LEN 20

/* Removes the first word from a line, and returns it. */
static struct span take_word(struct span *line) {
    size_t len = 0;
    while (len < line->len && line->ptr[len] != ' ' && line->ptr[len] != '\t') {
        len++;
    }
    const struct span word = { line->ptr, len };
    *line = text_trim((struct span){ line->ptr + len, line->len - len });
    return word;
}

static RC read_needed(struct span text, struct custodians *out, struct status *why) {
    uint64_t needed = 0;
    if (out->needed != 0) {
        return FAIL(why, MALFORMED, "repeats the \"needed\" line");
    }
    if (bytes_parse_decimal(text, CUSTODIAN_COUNT_MAX, &needed).err != E_OK || needed < 2) {
        return FAIL(why, MALFORMED, "must be \"needed N\", with N from 2 to %u",
                    CUSTODIAN_COUNT_MAX);
    }
    out->needed = (uint32_t)needed;
    return OK;
}

static RC read_switch(struct span text, const char *name, bool *out, struct status *why) {
    *out = text_is(text, "on");
    if (!*out && !text_is(text, "off")) {
        return FAIL(why, MALFORMED, "must be \"%s on\" or \"%s off\"", name, name);
    }
    return OK;
}

static RC read_reviewed(struct span text, struct rotation_review *out, struct status *why) {
    uint64_t number = 0;
    if (bytes_parse_decimal(text, GENERATION_MAX, &number).err != E_OK) {
        return FAIL(why, MALFORMED, "must be \"reviewed N\", with N from 0 to %u", GENERATION_MAX);
    }
    out->last_entry = (uint32_t)number;
    return OK;
}

static RC read_detached(struct span text, struct rotation_review *out, struct status *why) {
    uint8_t hash[GENERATION_HASH_BYTES];
    if (hex_decode(text, hash, sizeof(hash)).err != E_OK) {
        return FAIL(why, MALFORMED, "must be \"detached 0xHASH\", with 64 hex digits");
    }
    for (uint32_t i = 0; i < out->detached_count; i++) {
        if (generation_hash_equal(out->detached[i], hash)) {
            return FAIL(why, MALFORMED, "repeats the hash of an earlier line");
        }
    }
    if (out->detached_count == ROTATION_DETACHED_COUNT_MAX) {
        return FAIL(why, MALFORMED, "exceeds the limit of %u detached generations",
                    ROTATION_DETACHED_COUNT_MAX);
    }
    memcpy(out->detached[out->detached_count++], hash, sizeof(hash));
    return OK;
}

uint32_t custodians_find(const struct custodians *custodians,
                         const struct age_recipient *recipient) {
    for (uint32_t i = 0; i < custodians->count; i++) {
        if (span_equal((struct span){ custodians->at[i].recipient.key, AGE_KEY_BYTES },
                       (struct span){ recipient->key, AGE_KEY_BYTES })) {
            return i + 1;
        }
    }
    return 0;
}

static bool is_name(struct span name) {
    for (size_t i = 0; i < name.len; i++) {
        if (name.ptr[i] < ' ' || name.ptr[i] == 0x7f) {
            return false;
        }
    }
    return name.len < CUSTODIAN_NAME_BYTES && span_is_utf8(name);
}

/* Cuts text after the next word that looks like a recipient, even a mistyped one. */
static bool next_recipient(struct span *text, struct span *word) {
    while ((*text = text_find(*text, RECIPIENT_START)).len > 0) {
        *word = (struct span){ text->ptr, 0 };
        while (word->len < text->len && isalnum(text->ptr[word->len])) {
            word->len++;
        }
        *text = (struct span){ text->ptr + word->len, text->len - word->len };
        if (word->len >= RECIPIENT_LIKE_LEN) {
            return true;
        }
    }
    return false;
}

static RC refuse_recipient(struct span word, struct status *why) {
    if (age_has_post_quantum_key(word)) {
        return FAIL(why, MALFORMED,
                    "has a post-quantum age key, which is not supported; its owner must make an "
                    "X25519 key, with age-keygen and without -pq");
    }
    const struct span start = SPAN_LIT(RECIPIENT_START);
    /* The data of Bech32 has no "1", so a second one ends the name of a plugin. */
    bool is_plugin =
        span_has_prefix(word, start) && word.len >= AGE_RECIPIENT_TEXT_BYTES &&
        memchr(word.ptr + start.len, '1', word.len - start.len) != NULL &&
        text_find((struct span){ word.ptr + 1, word.len - 1 }, RECIPIENT_START).len == 0;
    if (is_plugin || span_has_prefix(word, SPAN_LIT("ssh-"))) {
        return FAIL(why, MALFORMED,
                    "has %s; shares are encrypted only to X25519 keys, as age-keygen makes them",
                    is_plugin ? "the recipient of an age plugin" : "an SSH key");
    }
    return FAIL(
        why, MALFORMED,
        "must begin with \"needed\" or an age recipient, \"age1...\" as age-keygen prints it");
}

static RC read_custodian(struct span recipient, struct span name, struct custodians *out,
                         struct status *why) {
    struct custodian next = { 0 };
    struct span rest = name;
    struct span second = SPAN_EMPTY;
    if (age_recipient_read(recipient, &next.recipient).err != E_OK) {
        return refuse_recipient(recipient, why);
    }
    if (next_recipient(&rest, &second)) {
        return FAIL(why, MALFORMED, "has two recipients; put each custodian on a separate line");
    }
    if (custodians_find(out, &next.recipient) != 0) {
        return FAIL(why, MALFORMED, "repeats the recipient of an earlier line");
    }
    if (!is_name(name)) {
        return FAIL(why, MALFORMED, "must have a name of at most %d bytes of UTF-8",
                    CUSTODIAN_NAME_BYTES - 1);
    }
    if (out->count == CUSTODIAN_COUNT_MAX) {
        return FAIL(why, MALFORMED, "exceeds the limit of %u custodians", CUSTODIAN_COUNT_MAX);
    }
    TRY(span_copy(name, (uint8_t *)next.name, sizeof(next.name) - 1));
    out->at[out->count++] = next;
    return OK;
}

static RC read_line(struct span line, struct custodians *out, struct status *why) {
    if (text_has_age_key(line)) {
        return FAIL(
            why, MALFORMED,
            "has a private key; its owner must make a new key, and send only the public key");
    }
    if (line.len == 0 || line.ptr[0] == '#') {
        return OK;
    }
    const struct span word = take_word(&line);
    if (text_is(word, "approval")) {
        return read_switch(line, "approval", &out->requires_approval, why);
    }
    if (text_is(word, "strict")) {
        return read_switch(line, "strict", &out->is_strict, why);
    }
    if (text_is(word, "reviewed")) {
        return read_reviewed(line, &out->review, why);
    }
    if (text_is(word, "detached")) {
        return read_detached(line, &out->review, why);
    }
    return text_is(word, "needed") ? read_needed(line, out, why)
                                   : read_custodian(word, line, out, why);
}

/* age-keygen writes the public key as a comment. Pasted like that, it would be silently ignored. */
static RC check_comment(struct span line, struct custodians *listed, struct status *why) {
    struct span word = SPAN_EMPTY;
    while (next_recipient(&line, &word)) {
        if (age_has_post_quantum_key(word)) {
            return refuse_recipient(word, why);
        }
        struct age_recipient recipient;
        if (age_recipient_read(word, &recipient).err != E_OK ||
            custodians_find(listed, &recipient) == 0) {
            return FAIL(why, MALFORMED,
                        "is a comment with a recipient that is not on the list; write it as "
                        "\"age1... NAME\", or delete it");
        }
    }
    return OK;
}

/* A second line must not silently switch approval off. */
static RC check_approval(struct span line, struct custodians *listed, struct status *why) {
    if (text_is(take_word(&line), "approval") && text_is(line, "on") != listed->requires_approval) {
        return FAIL(why, MALFORMED, "contradicts a later \"approval\" line");
    }
    return OK;
}

static RC check_strict(struct span line, struct custodians *listed, struct status *why) {
    const struct span word = take_word(&line);
    if (text_is(word, "strict") && listed->is_strict && !listed->requires_approval) {
        return FAIL(why, MALFORMED, "needs the line \"approval on\"");
    }
    if ((text_is(word, "reviewed") || text_is(word, "detached")) && !listed->is_strict) {
        return FAIL(why, MALFORMED, "needs the line \"strict on\"");
    }
    return OK;
}

static RC check_once(struct span text, const char *name, struct status *why) {
    struct span line = SPAN_EMPTY;
    uint32_t count = 0;
    for (uint32_t number = 1; text_next_line(&text, &line); number++) {
        count += text_is(take_word(&line), name) ? 1 : 0;
        if (count > 1) {
            return FAIL(why, MALFORMED, "line %u repeats the \"%s\" line", number, name);
        }
    }
    return OK;
}

static RC each_line(struct span text, struct custodians *out, struct status *why,
                    struct rc (*line_cb)(struct span, struct custodians *, struct status *)) {
    struct span line = SPAN_EMPTY;
    for (uint32_t number = 1; text_next_line(&text, &line); number++) {
        struct rc rc = line_cb(line, out, why);
        if (rc.err != E_OK) {
            status_lead(why, "line %u ", number);
            return rc;
        }
    }
    return OK;
}

static RC read_lines(struct span text, struct custodians *out, struct status *why) {
    TRY(each_line(text, out, why, read_line));
    TRY(each_line(text, out, why, check_comment));
    TRY(each_line(text, out, why, check_approval));
    TRY(check_once(text, "strict", why));
    TRY(check_once(text, "reviewed", why));
    TRY(each_line(text, out, why, check_strict));
    if (out->requires_approval && out->count == 0) {
        return FAIL(why, MALFORMED, "\"approval on\" needs custodians, but none is listed");
    }
    if (out->needed > out->count) {
        return FAIL(why, MALFORMED, "the threshold is %u, but only %u custodians are listed",
                    out->needed, out->count);
    }
    if (out->needed == 0 && out->count > 0) {
        return FAIL(why, MALFORMED, "the line \"needed N\" with the threshold is missing");
    }
    return OK;
}

RC custodians_read(struct span text, struct custodians *out, struct status *why) {
    *out = (struct custodians){ 0 };
    struct span document = SPAN_EMPTY;
    const char *fault = NULL;
    if (text_read_document(text, &document, &fault).err != E_OK) {
        return FAIL(why, MALFORMED, "the text %s", fault);
    }
    struct rc rc = read_lines(document, out, why);
    if (rc.err != E_OK) {
        *out = (struct custodians){ 0 };
    }
    return rc;
}
