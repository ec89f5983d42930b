/* SPDX-License-Identifier: Apache-2.0 */
/* Combines shares (shares.h). The newest generation comes first and opens its ancestors, so that a custodian with a
 * passphrase usually types it once. */
#include "novakmsctl/commands/exit/shares.h"

#include <stdlib.h>
#include <unistd.h>

#include "crypto/shamir.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/commands/recovery/share_file.h"

#define KEY_COUNT_MAX (CTL_OPERAND_COUNT_MAX / 2)
#define SHARE_COUNT_MAX 8192u
#define SHARE_BYTES ((size_t)GENERATION_SECRET_BYTES)

struct share {
    struct ctl_share_file
        file; /* Zero if the text is lost; another custodian's text then serves. */
    char path[PATH_MAX];
    const struct ctl_key *key;
    bool is_tried;
};

/* What the custodians have brought. */
struct meeting {
    struct ctl_key keys[KEY_COUNT_MAX];
    size_t key_count;
    struct share *shares[SHARE_COUNT_MAX];
    size_t count;
    bool is_full;
};

/* The decrypted shares of one generation and list of custodians. */
struct set {
    const struct share_text *text;
    uint8_t *bytes; /* For CUSTODIAN_COUNT_MAX shares. */
    struct shamir_share shares[CUSTODIAN_COUNT_MAX];
    uint32_t count;
    bool has_number[CUSTODIAN_COUNT_MAX + 1];
};

static void meeting_close(struct meeting **meeting) {
    struct meeting *m = *meeting;
    for (size_t i = 0; m != NULL && i < m->key_count; i++) {
        ctl_key_close(&m->keys[i]);
    }
    for (size_t i = 0; m != NULL && i < m->count; i++) {
        free(m->shares[i]);
    }
    free(m);
}

/* ---- Files ---- */

static struct share *add_share(struct meeting *m, const char *path) {
    struct share *share = m->count < SHARE_COUNT_MAX ? calloc(1, sizeof(*share)) : NULL;
    if (share == NULL) {
        m->is_full = true;
        return NULL;
    }
    text_copy(path, share->path, sizeof(share->path));
    share->key = &m->keys[m->key_count - 1];
    m->shares[m->count++] = share;
    return share;
}

static void visit_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct share *share = add_share(ctx, share_path);
    if (share != NULL) {
        share->file = *file;
    }
}

static void add_file(struct meeting *m, const char *path) {
    char text_path[PATH_MAX];
    struct status why = { 0 };
    const char *suffix = strrchr(path, '.');
    if (suffix == NULL || strcmp(suffix, ".age") != 0 || access(path, F_OK) != 0) {
        return;
    }
    struct share *share = add_share(m, path);
    text_copy(path, text_path, sizeof(text_path)); /* It fits, because access has accepted it. */
    memcpy(text_path + (suffix - path), ".txt", sizeof(".txt"));
    if (share != NULL && !ctl_share_file_read(text_path, &share->file, &why)) {
        ctl_warn("warning: %s %s.", text_path, why.text);
    }
}

static enum ctl_exit add_custodian(struct meeting *m, const struct ctl_options *o, size_t idx) {
    const char *path = o->operands[idx];
    const size_t count_before = m->count;
    struct ctl_key *key = &m->keys[m->key_count++];
    if (!ctl_share_is_folder(path)) {
        add_file(m, path);
    } else if (!ctl_share_folder_walk(path, m, visit_cb)) {
        return CTL_OTHER;
    }
    if (m->is_full) {
        return EXIT_FAIL(OTHER, "there are too many shares; name single files.");
    }
    if (m->count == count_before) { /* The operand may be a pasted key, so it is not shown. */
        return EXIT_FAIL(USAGE,
                         "operand %zu is neither a share's .age file nor a folder with shares and "
                         "their texts. Name each custodian's shares, and then their key.",
                         idx + 1);
    }
    /* --recipient stays the owner's. Decrypting does not use it. */
    struct ctl_options custodian = *o;
    custodian.where.identity = o->operands[idx + 1];
    return ctl_key_init(key, &custodian);
}

static enum ctl_exit find_cluster(const struct meeting *m, struct share_text *out) {
    const struct share *newest = NULL;
    for (size_t i = 0; i < m->count; i++) {
        const struct share *share = m->shares[i];
        if (share->file.text_len == 0) {
            continue;
        }
        if (newest != NULL &&
            !generation_hash_equal(share->file.fields.secret_hash, out->secret_hash)) {
            return EXIT_FAIL(USAGE, "%s and %s are shares of different clusters.", newest->path,
                             share->path);
        }
        if (newest == NULL || share->file.fields.generation > out->generation) {
            newest = share;
            *out = share->file.fields;
        }
    }
    return newest != NULL ? CTL_DONE : EXIT_FAIL(USAGE, "at least one share needs its .txt file.");
}

/* ---- Secrets ---- */

struct exit_generation *exit_generations_find(const struct exit_generations *generations,
                                              const uint8_t hash[static GENERATION_HASH_BYTES]) {
    for (size_t i = 0; i < generations->count; i++) {
        if (generations->at[i].has_secret && generation_hash_equal(generations->at[i].hash, hash)) {
            return &generations->at[i];
        }
    }
    return NULL;
}

/* Finds or adds a generation. */
static enum ctl_exit note(struct exit_generations *all, uint32_t number, const uint8_t *hash,
                          struct exit_generation **out) {
    size_t i = 0;
    while (i < all->count &&
           !(all->at[i].number == number && generation_hash_equal(all->at[i].hash, hash))) {
        i++;
    }
    if (i == EXIT_GENERATION_COUNT_MAX) {
        return EXIT_FAIL(OTHER, "the shares are of too many generations; name single files.");
    }
    all->count += i == all->count ? 1 : 0;
    all->at[i].number = number;
    memcpy(all->at[i].hash, hash, GENERATION_HASH_BYTES);
    *out = &all->at[i];
    return CTL_DONE;
}

/* Returns true if the lineage leads from the secret to generation 0. That also proves each entry's number. */
static bool leads_to_first(const struct ctl_share_file *file, const uint8_t *secret) {
    uint8_t at[GENERATION_SECRET_BYTES];
    uint8_t hash[KECCAK256_BYTES];
    bool ok = (file->lineage.count == 0) == (file->fields.generation == 0);
    memcpy(at, secret, sizeof(at));
    for (size_t left = file->lineage.count; ok && left > 0; left--) {
        ok = generation_unwrap(&file->lineage.at[left - 1], at, at).err == E_OK;
    }
    keccak256((struct span){ at, sizeof(at) }, hash);
    secret_wipe(at, sizeof(at));
    return ok && generation_hash_equal(hash, file->fields.secret_hash);
}

static enum ctl_exit add_ancestors(struct exit_generations *all,
                                   const struct generation_list *lineage,
                                   const struct exit_generation *child) {
    for (size_t left = lineage->count; left > 0; left--) {
        const struct generation_entry *entry = &lineage->at[left - 1];
        struct exit_generation *parent = NULL;
        CTL_TRY(
            note(all, left == 1 ? 0 : lineage->at[left - 2].number, entry->parent_hash, &parent));
        CTL_TRY(exit_must(generation_unwrap(entry, child->secret, parent->secret)));
        parent->has_secret = true;
        parent->was_used = true;
        child = parent;
    }
    return CTL_DONE;
}

static enum ctl_exit fail_text(const struct share *share) {
    return EXIT_FAIL(OTHER,
                     "the text of %s is damaged or was altered. Use another copy, or move the text "
                     "away and name the .age file.",
                     share->path);
}

/* A share that does not open is reported and left out, because the others may suffice. */
static enum ctl_exit add_to_set(struct set *set, struct share *share) {
    AUTO(secret_close) struct secret buffer = { 0 };
    struct span encrypted = SPAN_EMPTY;
    uint8_t *bytes = set->bytes + set->count * SHARE_BYTES;
    if (ctl_read_secret(share->path, &buffer, &encrypted) != CTL_DONE ||
        !ctl_key_open(share->key, encrypted, share->path, bytes)) {
        return CTL_DONE;
    }
    if (share->file.text_len > 0 && !ctl_share_file_prove(&share->file, bytes)) {
        ctl_warn("warning: %s is not the share that its text describes.", share->path);
    } else if (share->file.proof.is_altered) {
        return fail_text(share);
    }
    for (uint32_t number = 1; number <= set->text->count; number++) {
        if (!set->has_number[number] &&
            share_text_names(set->text, number, (struct span){ bytes, SHARE_BYTES })) {
            set->has_number[number] = true;
            set->shares[set->count++] = (struct shamir_share){ (uint8_t)number, bytes };
            break;
        }
    }
    return CTL_DONE;
}

/* Combines the shares that belong with `first`. */
static enum ctl_exit combine(struct meeting *m, const struct share *first,
                             struct exit_generations *all) {
    const struct share_text *text = &first->file.fields;
    struct exit_generation *generation = NULL;
    AUTO(secret_close) struct secret memory = { 0 };
    CTL_TRY(note(all, text->generation, share_text_secret(text), &generation));
    if (generation->has_secret) {
        return CTL_DONE;
    }
    if (!ctl_lock(&memory, CUSTODIAN_COUNT_MAX * SHARE_BYTES)) {
        return CTL_OTHER;
    }
    struct set set = { .text = text, .bytes = memory.ptr };
    for (size_t i = 0; i < m->count && set.count < text->needed; i++) {
        struct share *share = m->shares[i];
        if (share->file.text_len == 0 || share_text_same_list(text, &share->file.fields)) {
            share->is_tried = true;
            CTL_TRY(add_to_set(&set, share));
        }
    }
    if (set.count >= generation->share_count) {
        generation->share_count = set.count;
        generation->threshold = text->needed;
    }
    if (set.count < text->needed) {
        return CTL_DONE;
    }
    shamir_join(set.shares, set.count, SHARE_BYTES, generation->secret);
    generation->has_secret = leads_to_first(&first->file, generation->secret);
    return generation->has_secret ? add_ancestors(all, &first->file.lineage, generation)
                                  : fail_text(first);
}

static enum ctl_exit combine_generation(struct meeting *m, uint32_t number,
                                        struct exit_generations *all) {
    for (size_t i = 0; i < m->count; i++) {
        const struct share *share = m->shares[i];
        if (share->file.text_len > 0 && !share->is_tried &&
            share->file.fields.generation == number) {
            CTL_TRY(combine(m, share, all));
        }
    }
    return CTL_DONE;
}

enum ctl_exit exit_generations_init(struct exit_generations *out, const struct ctl_options *o) {
    if (!ctl_lock(&out->memory, EXIT_GENERATION_COUNT_MAX * sizeof(*out->at))) {
        return CTL_OTHER;
    }
    out->at = (struct exit_generation *)(void *)out->memory.ptr;
    AUTO(meeting_close) struct meeting *m = calloc(1, sizeof(*m));
    if (m == NULL) {
        return EXIT_FAIL(OTHER, "out of memory.");
    }
    for (size_t i = 0; i + 1 < o->operand_count; i += 2) {
        CTL_TRY(add_custodian(m, o, i));
    }
    CTL_TRY(find_cluster(m, &out->cluster));
    for (uint32_t left = KIT_GENERATION_COUNT; left > 0; left--) {
        CTL_TRY(combine_generation(m, left - 1, out));
    }
    return CTL_DONE;
}

void exit_generations_close(struct exit_generations *generations) {
    secret_close(&generations->memory);
    *generations = (struct exit_generations){ 0 };
}
