/* SPDX-License-Identifier: Apache-2.0 */
/* One named key and its backups in the authority scenario: what features/named_keys, features/backup and
 * state/history.c do around core/adoption. A key is the pair of a version and a secret. */
#include "authority.h"
#include "replica/voters.h"

#define KEY SPAN_LIT("key")
#define LOSS SPAN_LIT("lost")

bool authority_has_loss(const struct authority_node *n) {
    return replica_has_lost_majority(n->replica) || authority_get(n, LOSS).len > 0;
}

/* ---- The record ---- */

static struct span span_of(const struct authority_key *key) {
    return (struct span){ (const uint8_t *)key, sizeof(*key) };
}

static struct authority_key read_local(const struct authority_node *n) {
    const struct span value = authority_get(n, KEY);
    struct authority_key key = { 0 };
    if (value.len == sizeof(key)) {
        memcpy(&key, value.ptr, sizeof(key));
    }
    return key;
}

static bool read_latest(struct authority_node *n, struct authority_key *out) {
    if (!authority_serves_data(n) ||
        replica_agreement(n->replica, n->store) != REPLICA_AGREEMENT_ON || !authority_prove(n)) {
        return false;
    }
    *out = read_local(n);
    authority_check_key(n, out);
    return true;
}

/* The first phase of a conditional write, which stores nothing unless a majority responds. */
static bool begin_change(struct authority_node *n, struct authority_key *out) {
    struct status why;
    if (!authority_serves_data(n) || !replica_can_agree(n->replica, &why)) {
        return false;
    }
    const struct store_stamp stamp = authority_put(n, SPAN_LIT("ballot"), SPAN_LIT("1"));
    return authority_await_quorum(n, &stamp) && read_latest(n, out);
}

static bool commit(struct authority_node *n, const struct authority_key *key) {
    const struct store_stamp stamp = authority_put(n, KEY, span_of(key));
    return authority_await_quorum(n, &stamp);
}

static const struct authority_secret *secret_of(const struct authority_node *n,
                                                uint32_t generation) {
    const uint8_t *hash = rotation_hash(n->rotations[n->root->id], generation);
    return hash == NULL ? NULL : authority_find(n->world, hash);
}

static void read_history(const struct authority_node *n, struct adoption_history *out) {
    rotation_history(n->rotations[n->root->id], n->world->now_ms, authority_has_loss(n), out);
}

/* ---- Calls ---- */

bool authority_rotate_key(struct authority_node *n) {
    struct authority_key key;
    struct adoption_history history;
    if (!begin_change(n, &key)) {
        return false;
    }
    if (key.newest_version == AUTHORITY_VERSION_MAX) {
        return commit(n, &key);
    }
    const uint32_t version = key.newest_version + 1U;
    const uint32_t previous = key.generations[key.newest_version];
    const struct authority_secret *s = authority_newest(n);
    read_history(n, &history);
    if (adoption_may_reuse_version(&history, previous)) {
        /* The caller confirms, with the generation that its own records show. */
        const struct authority_secret *had = n->root->versions[version].secret;
        s = had != NULL ? had : s;
        authority_note(n, TALLY_AUTHORITY_CONFIRMATION_ASKED, version);
        if (!authority_uses(n, s) || s->entry.number < previous) {
            return commit(n, &key);
        }
    }
    key.newest_version++;
    key.generations[version] = (uint8_t)(s->entry.number > previous ? s->entry.number : previous);
    s = secret_of(n, key.generations[version]);
    if (s == NULL || !commit(n, &key)) {
        return false;
    }
    authority_note(n, TALLY_AUTHORITY_KEY_ROTATED, version);
    authority_check_version(n, version, s, previous);
    return true;
}

void authority_disable_key(struct authority_node *n) {
    struct authority_key key;
    if (!begin_change(n, &key) || key.newest_version == 0) {
        return;
    }
    key.lowest_enabled_version = (uint8_t)(key.newest_version + 1);
    if (commit(n, &key) && !authority_is_deceived(n)) {
        n->root->disables[key.newest_version] =
            (struct authority_promise){ n->root, authority_lineage(n), authority_has_loss(n) };
        authority_note(n, TALLY_AUTHORITY_KEY_DISABLED, key.newest_version);
    }
}

bool authority_decrypt(struct authority_node *n, uint32_t version,
                       const struct authority_secret *s) {
    struct authority_key key;
    struct adoption_history history;
    if (!read_latest(n, &key) || key.newest_version == 0 || version < key.lowest_enabled_version) {
        return false;
    }
    const uint32_t own =
        key.generations[version < key.newest_version ? version : key.newest_version];
    read_history(n, &history);
    const bool is_lost = version > key.newest_version &&
                         adoption_accepts_lost_version(&history, own, s->entry.number);
    if (secret_of(n, is_lost ? s->entry.number : own) != s) {
        return false;
    }
    /* The record names its own generation. After a loss, a lost version may have had a later genuine one. */
    if (s->entry.number != own && !authority_is_deceived(n) &&
        (s->is_foreign || s->entry.number < own || !authority_has_loss(n))) {
        authority_fail(n, "has let a ciphertext select a generation");
    }
    return true;
}

void authority_use_key(struct authority_node *n) {
    struct authority_key key;
    if (!read_latest(n, &key) || key.newest_version == 0) {
        return;
    }
    const struct authority_secret *s = secret_of(n, key.generations[key.newest_version]);
    struct authority_node *other = authority_pick(n->world, true);
    if (s != NULL && authority_decrypt(other, key.newest_version, s)) {
        authority_note(other, TALLY_AUTHORITY_DECRYPTED, key.newest_version);
    }
}

/* ---- Backups ---- */

void authority_backup(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct store_record record;
    if (!authority_serves_data(n) || authority_is_deceived(n) || n->taint != NULL ||
        store_get(n->store, AUTHORITY_APP_ID, KEY, 0, &record).err != E_OK) {
        return;
    }
    w->files[rng_below(&w->rng, AUTHORITY_FILE_COUNT_MAX)] =
        (struct authority_file){ authority_newest(n), read_local(n), record.stamp, false, false };
    authority_note(n, TALLY_AUTHORITY_BACKUP, 0);
}

static void end_hold(struct authority_node *n) {
    const struct adoption_data claim = { .source = ADOPTION_FROM_OWNER, .owner.names_wait = true };
    (void)authority_put(n, LOSS, SPAN_LIT("1"));
    ASSERT(replica_end_hold(n->replica, &claim));
}

bool authority_restore(struct authority_node *n, const struct authority_file *file) {
    struct adoption_standing standing;
    if (file->secret == NULL || !authority_is_ready(n) || !authority_uses(n, file->secret)) {
        return false;
    }
    authority_standing(n, n->root, &standing);
    if (n->world->requires_approval &&
        !adoption_accepts_file(&standing, file->secret->entry.hash, file->is_accepted)) {
        authority_note(n, TALLY_AUTHORITY_FILE_REFUSED, file->secret->id);
        return false;
    }
    n->taint = file->is_forged ? "has restored a forged file" : n->taint;
    if (!authority_is_held(n)) {
        (void)authority_put(n, SPAN_LIT("value"), SPAN_LIT("1"));
        return true;
    }
    const struct store_remote remote = { .app_id = AUTHORITY_APP_ID,
                                         .key = KEY,
                                         .ciphertext = span_of(&file->key),
                                         .stamp = file->stamp };
    struct store_merged merged;
    ASSERT(store_merge(n->store, &remote, authority_now(n->world).unix_ms, &merged).err == E_OK);
    end_hold(n);
    authority_note(n,
                   file->is_accepted ? TALLY_AUTHORITY_RESTORED_ACCEPTED : TALLY_AUTHORITY_RESTORED,
                   file->secret->id);
    return true;
}

void authority_resume(struct authority_node *n) {
    if (authority_is_ready(n) && authority_is_held(n)) {
        end_hold(n);
        authority_note(n, TALLY_AUTHORITY_RESUMED, 0);
    }
}
