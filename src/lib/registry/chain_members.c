/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks the instances of the KMS app. Every start of a node registers an instance, which stays
 * ACTIVE until somebody stops it on chain. There may be thousands, so each entry is read once
 * and cached. */
#include <stdlib.h>

#include "auth_base/rules.h"
#include "base/url.h"
#include "crypto/keccak.h"
#include "registry/chain_internal.h"

/* A rejected record is read again after this time. */
#define REFUSED_MS 600000u

static int compare_members(const void *a, const void *b) {
    const struct chain_member *const *x = a;
    const struct chain_member *const *y = b;
    return span_compare(wallet_span(&(*x)->question.wallet), wallet_span(&(*y)->question.wallet));
}

static int compare_to_wallet(const void *wallet, const void *member) {
    const struct chain_member *const *m = member;
    return span_compare(wallet_span(wallet), wallet_span(&(*m)->question.wallet));
}

void chain_members_close(struct chain *chain) {
    for (size_t i = 0; i < chain->member_count; i++) {
        free(chain->members[i]);
    }
    free(chain->members);
    free(chain->listed);
    chain->members = NULL;
    chain->listed = NULL;
    chain->member_count = 0;
}

void chain_members_begin(struct chain *chain) {
    size_t count = chain->member_count;
    for (size_t i = 0; i < count; i++) {
        chain->members[i]->is_done = chain->cfg.mono_ms() < chain->members[i]->again_at_ms;
        chain->members[i]->question.is_whole = false;
    }
    for (size_t i = 0; i < count && i < REGISTRY_WHOLE_COUNT; i++) {
        chain->members[(chain->member_turn + i) % count]->question.is_whole = true;
    }
    chain->member_turn += REGISTRY_WHOLE_COUNT;
}

/* ---- The list ---- */

/* Frees the departed members, except for up to spared_max. Returns how many it has spared. */
static size_t drop_departed(struct chain *chain, size_t spared_max) {
    size_t kept = 0;
    size_t spared_count = 0;
    for (size_t i = 0; i < chain->member_count; i++) {
        struct chain_member *member = chain->members[i];
        if (member->is_departed && spared_count == spared_max) {
            free(member);
            continue;
        }
        spared_count += member->is_departed ? 1 : 0;
        chain->members[kept] = member;
        kept++;
    }
    chain->member_count = kept;
    return spared_count;
}

/* Walks the list backwards. The registry appends, so later entries are newer, except for those
 * moved into the place of a removed entry. */
static RC add_newcomers(struct chain *chain, const struct wallet *wallets, size_t count) {
    size_t known_count = chain->member_count;
    size_t new_count = chain->cfg.members_only ? CHAIN_NEW_COUNT_MEMBERS_ONLY : CHAIN_NEW_COUNT;
    for (size_t i = count; i > 0; i--) {
        bool is_known =
            known_count > 0 && bsearch(&wallets[i - 1], chain->members, known_count,
                                       sizeof(struct chain_member *), compare_to_wallet) != NULL;
        if (is_known) {
            continue;
        }
        if (chain->member_count - known_count == new_count ||
            chain->member_count == CHAIN_ACTIVE_COUNT_MAX) {
            break;
        }
        struct chain_member *member = calloc(1, sizeof(*member));
        ENSURE(member != NULL, NOMEM);
        member->question.wallet = wallets[i - 1];
        chain->members[chain->member_count] = member;
        chain->member_count++;
    }
    return OK;
}

static void free_wallets(struct wallet **wallets) {
    free(*wallets);
}

RC chain_members_sync(struct chain *chain, struct chain_reads *reads, size_t list_idx,
                      struct registry_listing *out) {
    TRY(chain_list(chain, reads, list_idx, &out->why));
    const struct chain_read *list = &reads->at[list_idx];
    size_t capacity = list->data.len / ABI_WORD_BYTES;
    AUTO(free_wallets) struct wallet *wallets = calloc(capacity + 1, sizeof(*wallets));
    struct chain_member **members =
        realloc(chain->members, (chain->member_count + capacity + 1) * sizeof(*members));
    size_t count = 0;
    ENSURE(members != NULL, NOMEM);
    chain->members = members;
    ENSURE(wallets != NULL, NOMEM);
    for (size_t i = 0; i < chain->member_count; i++) {
        members[i]->is_departed = !chain_list_has(list, &members[i]->question.wallet);
    }
    /* A departed member's entry is read once more, so that its stop is remembered. */
    const size_t departed_count =
        drop_departed(chain, chain->cfg.stops == NULL ? 0 : CHAIN_NEW_COUNT);
    /* In the registry's order; chain_list sorted its copy. */
    TRY(abi_decode_wallets(list->data, wallets, capacity, &count, &out->why));
    struct rc rc = add_newcomers(chain, wallets, count);
    qsort(chain->members, chain->member_count, sizeof(*members), compare_members);
    out->unread_count = list->wallet_count + departed_count - chain->member_count;
    return rc;
}

/* ---- Entries ---- */

/* An instance without a valid URL gets a unique hash, from its wallet. */
static uint64_t hash_url(const struct auth_instance *instance) {
    char url[URL_NORMAL_BYTES];
    uint8_t hash[KECCAK256_BYTES];
    uint64_t out = 0;
    bool is_url = url_normalize(instance->url, url).err == E_OK;
    keccak256(is_url ? span_str(url) : wallet_span(&instance->wallet), hash);
    memcpy(&out, hash, sizeof(out));
    return out;
}

RC chain_members_adopt(struct chain *chain, const struct chain_read *list,
                       const struct registry_question *question) {
    const struct auth_facts *facts = &question->facts;
    bool is_listed = question->rc.err == E_OK && facts->found &&
                     facts->instance.app_id == chain->cfg.kms_app_id &&
                     chain_list_has(list, &question->wallet);
    bool is_known = chain->member_count > 0 &&
                    bsearch(&question->wallet, chain->members, chain->member_count,
                            sizeof(struct chain_member *), compare_to_wallet) != NULL;
    if (!is_listed || is_known) {
        return OK;
    }
    struct chain_member **members =
        realloc(chain->members, (chain->member_count + 1) * sizeof(*members));
    ENSURE(members != NULL, NOMEM);
    chain->members = members;
    struct chain_member *member = calloc(1, sizeof(*member));
    ENSURE(member != NULL, NOMEM);
    member->question = *question;
    member->is_done = true;
    member->url_hash = hash_url(&facts->instance);
    members[chain->member_count] = member;
    chain->member_count++;
    qsort(members, chain->member_count, sizeof(*members), compare_members);
    return OK;
}

RC chain_members_answer(struct chain *chain, struct chain_reads *reads) {
    for (size_t i = 0; i < chain->member_count; i++) {
        struct chain_member *member = chain->members[i];
        if (member->is_done) {
            continue;
        }
        TRY(chain_answer(chain, reads, &member->question, &member->is_done));
        if (member->is_done && member->question.rc.err != E_OK) {
            member->again_at_ms = chain->cfg.mono_ms() + REFUSED_MS;
        } else if (member->is_done && (member->url_hash == 0 || member->question.is_whole)) {
            member->url_hash = hash_url(&member->question.facts.instance);
        }
    }
    return OK;
}

/* ---- Selecting the members ---- */

static bool is_usable(const struct chain_member *member) {
    return member->question.rc.err == E_OK && member->question.facts.instance.zk_verified;
}

static bool is_permitted(const struct chain *chain, const struct chain_member *member) {
    return auth_judge(&member->question.facts, AUTH_PEER, chain->cfg.kms_app_id) ==
           AUTH_VERDICT_PERMITTED;
}

/* Groups instances by URL, with the most recently registered first. */
static int compare_urls(const void *a, const void *b) {
    const struct chain_member *x = *(const struct chain_member *const *)a;
    const struct chain_member *y = *(const struct chain_member *const *)b;
    const struct auth_instance *x_entry = &x->question.facts.instance;
    const struct auth_instance *y_entry = &y->question.facts.instance;
    if (x->url_hash != y->url_hash) {
        return x->url_hash < y->url_hash ? -1 : 1;
    }
    if (x_entry->registered_unix_s != y_entry->registered_unix_s) {
        return x_entry->registered_unix_s > y_entry->registered_unix_s ? -1 : 1;
    }
    return (x_entry->id < y_entry->id) - (x_entry->id > y_entry->id);
}

static int compare_ids(const void *a, const void *b) {
    uint64_t x = (*(const struct auth_instance *const *)a)->id;
    uint64_t y = (*(const struct auth_instance *const *)b)->id;
    return (x > y) - (x < y);
}

/* Lists only the newest instance at each URL, so a node that restarted and registered again
 * counts once. */
static void list_latest(struct chain *chain, const struct chain_member **members, size_t count,
                        struct registry_listing *out) {
    qsort(members, count, sizeof(*members), compare_urls);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || members[i]->url_hash != members[i - 1]->url_hash) {
            chain->listed[out->count] = &members[i]->question.facts.instance;
            out->count++;
        }
    }
    qsort(chain->listed, out->count, sizeof(*chain->listed), compare_ids);
}

RC chain_members_list(struct chain *chain, struct registry_listing *out) {
    size_t count = 0;
    (void)drop_departed(chain, 0);
    const struct chain_member **members = calloc(chain->member_count + 1, sizeof(*members));
    free(chain->listed);
    chain->listed = calloc(chain->member_count + 1, sizeof(*chain->listed));
    if (members == NULL || chain->listed == NULL) {
        free(members);
        return ERR(NOMEM);
    }
    for (size_t i = 0; i < chain->member_count; i++) {
        const struct chain_member *member = chain->members[i];
        if (!is_usable(member)) {
            out->unusable_count++;
        } else if (is_permitted(chain, member)) {
            members[count] = member;
            count++;
        } else if (member->question.facts.version_status == AUTH_VERSION_REVOKED) {
            out->revoked_count++;
        }
    }
    out->at = chain->listed;
    list_latest(chain, members, count, out);
    free(members);
    return OK;
}
