/* SPDX-License-Identifier: Apache-2.0 */
/* The command `exit kit`. It decides which secret each generation has, and refuses a kit that lacks one unnoticed:
 * the custodians may never meet again. */
#include <inttypes.h>

#include "base/hex.h"
#include "base/text.h"
#include "formats/key_record.h"
#include "novakmsctl/commands/exit/records.h"
#include "novakmsctl/commands/exit/shares.h"

/* As in the names of shares. */
#define SHORT_HASH_BYTES 4

struct making {
    const struct ctl_options *o;
    struct app_file app;
    struct exit_backup backup;
    struct exit_generations generations;
    struct kit_secrets secrets;
    struct kit kit;
};

static void making_close(struct making *m) {
    app_file_close(&m->app);
    exit_backup_close(&m->backup);
    exit_generations_close(&m->generations);
    kit_close(&m->kit);
}

static const char *short_hash(const uint8_t *hash,
                              char text[static HEX_TEXT_BYTES(SHORT_HASH_BYTES)]) {
    hex_encode((struct span){ hash, SHORT_HASH_BYTES }, text);
    return text;
}

static enum ctl_exit report_too_few(const struct exit_generations *all) {
    char hash[HEX_TEXT_BYTES(SHORT_HASH_BYTES)];
    for (size_t i = 0; i < all->count; i++) {
        const struct exit_generation *g = &all->at[i];
        if (!g->has_secret) {
            ctl_warn("warning: too few shares of generation %" PRIu32 " (%s): %" PRIu32
                     " of the %" PRIu32 " needed.",
                     g->number, short_hash(g->hash, hash), g->share_count, g->threshold);
        }
    }
    if (exit_generations_find(all, all->cluster.secret_hash) == NULL) {
        return EXIT_FAIL(
            OTHER, "too few shares, so no kit was made. Add another custodian's shares and key.");
    }
    return CTL_DONE;
}

static enum ctl_exit check_pin(struct making *m) {
    bool has_other = false;
    for (size_t i = 0; m->app.is_bound && i < m->generations.count; i++) {
        struct exit_generation *g = &m->generations.at[i];
        struct wallet signer = { 0 };
        if (!g->has_secret || g->number != m->app.signer_generation) {
            continue;
        }
        CTL_TRY(exit_must(kit_signer(g->secret, g->number, &signer)));
        if (wallet_equal(&signer, &m->app.signer)) {
            g->was_used = true;
            return CTL_DONE;
        }
        has_other = true;
    }
    return has_other ? EXIT_FAIL(OTHER,
                                 "the shares do not yield the signer of %s. They are of another "
                                 "cluster or branch.",
                                 m->o->app.path)
                     : CTL_DONE;
}

/* Of two secrets with one number, only one was on chain. The other would yield wrong addresses. */
static enum ctl_exit choose_secret(struct making *m, const struct exit_generation *g) {
    char hashes[2][HEX_TEXT_BYTES(SHORT_HASH_BYTES)];
    const struct exit_generation *rival = NULL;
    for (size_t i = 0; i < m->generations.count; i++) {
        const struct exit_generation *other = &m->generations.at[i];
        if (other == g || other->number != g->number) {
            continue;
        }
        if (other->was_used && !g->was_used) {
            return CTL_DONE;
        }
        rival = other->was_used == g->was_used ? other : rival;
    }
    if (rival != NULL) {
        return EXIT_FAIL(OTHER,
                         "two secrets claim generation %" PRIu32
                         ": %s and %s. Add --app or a later backup, or leave out the shares that "
                         "your record of rotations lacks.",
                         g->number, short_hash(g->hash, hashes[0]),
                         short_hash(rival->hash, hashes[1]));
    }
    if (g->number > 0 && !g->was_used) {
        ctl_warn("warning: nothing confirms that the cluster used generation %" PRIu32
                 " (%s). Compare it with your record of rotations.",
                 g->number, short_hash(g->hash, hashes[0]));
    }
    m->secrets.at[g->number] = g->secret;
    return CTL_DONE;
}

static enum ctl_exit choose_secrets(struct making *m) {
    for (size_t i = 0; i < m->generations.count; i++) {
        if (m->generations.at[i].has_secret) {
            CTL_TRY(choose_secret(m, &m->generations.at[i]));
        }
    }
    return CTL_DONE;
}

static enum ctl_exit choose_with_backup(struct making *m) {
    char text[HEX_TEXT_BYTES(SHORT_HASH_BYTES)];
    const struct backup_file *file = &m->backup.file;
    struct exit_generation *g = exit_generations_find(&m->generations, file->header.secret_hash);
    if (g == NULL) {
        return EXIT_FAIL(OTHER,
                         "the generation that encrypts %s is missing, or is another cluster's. Add "
                         "the shares with %s in their names, or use another backup.",
                         file->path, short_hash(file->header.secret_hash, text));
    }
    if (g->number < m->generations.cluster.generation) {
        ctl_warn("warning: %s is of the older generation %" PRIu32
                 ". Trust it only if you recorded its hash before the rotation.",
                 file->path, g->number);
    }
    g->was_used = true;
    CTL_TRY(choose_secrets(m));
    return exit_backup_copy(&m->backup, &m->secrets, g->number, &m->kit);
}

static uint32_t highest_generation(const struct making *m) {
    uint32_t highest = m->generations.cluster.generation;
    for (size_t i = 0; i < m->kit.record_count && m->kit.records[i].kind == KIT_KEY; i++) {
        struct key_record key = { 0 };
        if (key_record_read(m->kit.records[i].value, &key).err == E_OK &&
            key_record_newest_generation(&key) > highest) {
            highest = key_record_newest_generation(&key);
        }
    }
    return m->app.signer_generation > highest ? m->app.signer_generation : highest;
}

/* Derived keys leave no record, so every gap counts. */
static enum ctl_exit check_complete(const struct making *m) {
    const uint32_t highest = highest_generation(m);
    for (uint32_t i = 0; i <= highest; i++) {
        if (m->secrets.at[i] != NULL) {
            continue;
        }
        if (!m->o->exit.allows_missing) {
            return EXIT_FAIL(OTHER,
                             "generation %" PRIu32
                             " is missing, so no kit was made. Add its shares. If it was never "
                             "used, or they are lost, add --allow-missing.",
                             i);
        }
        ctl_warn("warning: generation %" PRIu32 " is missing, so the kit lacks its keys.", i);
    }
    return CTL_DONE;
}

static enum ctl_exit write_kit(struct making *m, const struct age_recipient *recipient) {
    char text[AGE_RECIPIENT_TEXT_BYTES];
    struct span file = SPAN_EMPTY;
    const struct rc rc = kit_encrypt(&m->kit, &m->secrets, recipient, &file);
    if (rc.err == E_INVALID) {
        return EXIT_FAIL(USAGE, "--recipient is not a usable public key.");
    }
    if (rc.err == E_TOO_BIG) {
        return EXIT_FAIL(OTHER, "the application's data exceeds the 2 GiB of a kit.");
    }
    CTL_TRY(exit_must(rc));
    CTL_TRY(exit_write(m->o, file));
    age_recipient_write(recipient, text);
    if (m->o->json) {
        return ctl_json_print(json_pack("{s:o,s:s,s:o}", "file", ctl_json_text(m->o->out),
                                        "recipient", text, "kit", exit_summary_json(&m->kit)));
    }
    printf("Wrote the kit for %s\n", text);
    exit_print_summary(&m->kit);
    return CTL_DONE;
}

enum ctl_exit exit_make(const struct ctl_options *o) {
    AUTO(making_close) struct making m = { .o = o };
    struct age_recipient recipient = { 0 };
    const bool has_backup = o->exit.backup_file != NULL;
    if (age_recipient_read(text_setting(o->recipient), &recipient).err != E_OK) {
        return EXIT_FAIL(
            USAGE,
            "--recipient must be the owner's X25519 age recipient: age1 and 58 more characters.");
    }
    CTL_TRY(exit_check_out(o));
    CTL_TRY(exit_read_app(o, &m.app));
    CTL_TRY(has_backup ? exit_backup_init(&m.backup, o) : CTL_DONE);
    CTL_TRY(exit_generations_init(&m.generations, o));
    CTL_TRY(report_too_few(&m.generations));
    CTL_TRY(check_pin(&m));
    kit_init(&m.kit);
    m.kit.app_id = o->app_id;
    m.kit.chain_id = m.generations.cluster.chain_id;
    m.kit.kms_registry = m.generations.cluster.kms_registry;
    CTL_TRY(has_backup ? choose_with_backup(&m) : choose_secrets(&m));
    CTL_TRY(check_complete(&m));
    return write_kit(&m, &recipient);
}
