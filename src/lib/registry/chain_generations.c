/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the KMSGenerations contract and the KMS app's versions (chain_generations.h). */
#include "registry/chain_generations.h"

#include "registry/chain_internal.h"

#define ENTRY_WORD_COUNT 3u
#define ENTRY_BYTES ((size_t)ENTRY_WORD_COUNT * ABI_WORD_BYTES)
/* The most versions that one call reads. */
#define VERSION_COUNT_MAX 512u

/* ---- Entries ---- */

static RC check_registry(struct chain *chain, const struct chain_reads *reads, size_t idx,
                         struct status *why) {
    const struct abi_word own = abi_word_of_wallet(&chain->cfg.kms_registry);
    struct span data = SPAN_EMPTY;
    struct abi_word word;
    TRY(chain_reads_data(chain, reads, idx, &data, why));
    struct rc rc = abi_decode_word(data, &word, why);
    if (rc.err != E_OK) {
        return chain_refuse(chain, rc, ABI_KMS_REGISTRY, why);
    }
    if (span_equal(data, (struct span){ own.bytes, sizeof(own.bytes) })) {
        return OK;
    }
    struct wallet other;
    char other_text[WALLET_TEXT_BYTES];
    char own_text[WALLET_TEXT_BYTES];
    memcpy(other.bytes, word.bytes + sizeof(word.bytes) - WALLET_BYTES, WALLET_BYTES);
    return FAIL(why, MALFORMED, "it belongs to KMSRegistry %s, but this node uses %s",
                wallet_format(&other, other_text),
                wallet_format(&chain->cfg.kms_registry, own_text));
}

/* An entry keeps its age only while it and all entries before it are unchanged. */
static void observe(struct chain_generations *seen, struct span entries, const struct head *head) {
    const size_t count = entries.len / ENTRY_BYTES;
    size_t same_count = 0;
    for (size_t i = 0; i < count; i++) {
        const uint8_t *at = entries.ptr + i * ENTRY_BYTES;
        struct generation_entry entry = { .number = (uint32_t)i + 1 };
        memcpy(entry.hash, at, ABI_WORD_BYTES);
        memcpy(entry.parent_hash, at + ABI_WORD_BYTES, ABI_WORD_BYTES);
        memcpy(entry.encrypted_parent, at + ENTRY_BYTES - ABI_WORD_BYTES, ABI_WORD_BYTES);
        const bool is_same = same_count == i && i < seen->latest.count &&
                             generation_entry_equal(&seen->latest.at[i], &entry);
        same_count += is_same ? 1 : 0;
        if (!is_same || head->number < seen->since[i].number) {
            seen->since[i] = *head;
        }
        seen->latest.at[i] = entry;
    }
    seen->latest.count = count;
    seen->confirmed_count = same_count < seen->confirmed_count ? same_count : seen->confirmed_count;
}

static RC read_latest(struct chain *chain, void *arg, struct status *why) {
    struct chain_generations *seen = arg;
    TRY(chain_refresh_head(chain, true, why));
    AUTO(chain_reads_close) struct chain_reads reads = { .block = chain->head };
    const struct chain_want registry = { .function = ABI_KMS_REGISTRY, .slot_count = 1 };
    const struct chain_want list = { .function = ABI_ENTRIES,
                                     .slot_count =
                                         1 + ENTRY_WORD_COUNT * (uint32_t)seen->latest.count };
    size_t registry_idx = 0;
    size_t list_idx = 0;
    struct span data = SPAN_EMPTY;
    struct span entries = SPAN_EMPTY;
    TRY(chain_reads_want(&reads, &registry, &registry_idx));
    TRY(chain_reads_want(&reads, &list, &list_idx));
    TRY(chain_reads_make(chain, &reads, why));
    TRY(check_registry(chain, &reads, registry_idx, why));
    TRY(chain_reads_data(chain, &reads, list_idx, &data, why));
    struct rc rc = abi_decode_list(data, ENTRY_BYTES, GENERATION_MAX, &entries, why);
    if (rc.err != E_OK) {
        return chain_refuse(chain, rc, ABI_ENTRIES, why);
    }
    observe(seen, entries, &chain->head);
    return OK;
}

RC chain_read_latest_generations(struct chain *chain, struct chain_generations *seen,
                                 struct status *why) {
    return chain_run(chain, read_latest, seen, why);
}

/* The contract only appends, so the confirmed entries are the first of those at the head. */
static RC read_confirmed_count(struct chain *chain, uint64_t *count, struct status *why) {
    AUTO(chain_reads_close) struct chain_reads reads = { 0 };
    TRY(chain_find_confirmed(chain, &reads.block, why));
    const struct chain_want want = { .function = ABI_COUNT, .slot_count = 1 };
    struct span data = SPAN_EMPTY;
    TRY(chain_read_one(chain, &reads, &want, &data, why));
    return abi_decode_number(data, count, why);
}

static RC read_generations(struct chain *chain, void *arg, struct status *why) {
    struct chain_generations *seen = arg;
    TRY(read_latest(chain, seen, why));
    seen->head_unix_ms = chain->head.timestamp_unix_s * 1000;
    while (seen->confirmed_count < seen->latest.count &&
           chain_is_confirmed(chain, &seen->since[seen->confirmed_count])) {
        seen->confirmed_count++;
    }
    uint64_t count = 0;
    seen->is_exact = seen->confirmed_count == seen->latest.count;
    if (!seen->is_exact && read_confirmed_count(chain, &count, why).err == E_OK &&
        count <= seen->latest.count) {
        seen->confirmed_count = (size_t)count;
        seen->is_exact = true;
    }
    seen->has_confirmed = seen->has_confirmed || seen->is_exact;
    if (!seen->has_confirmed) {
        return FAIL(
            why, UNAVAILABLE,
            "no confirmed block's state is available; its entries were first read at block %llu, "
            "and are confirmed %u blocks and %u s later",
            (unsigned long long)seen->since[seen->confirmed_count].number,
            chain->cfg.confirmation_count, chain->cfg.confirmation_s);
    }
    *why = (struct status){ 0 };
    return OK;
}

RC chain_read_generations(struct chain *chain, struct chain_generations *seen, struct status *why) {
    return chain_run(chain, read_generations, seen, why);
}

/* ---- Versions ---- */

static RC read_latest_version_id(struct chain *chain, struct chain_reads *reads, uint64_t *id,
                                 struct status *why) {
    const struct chain_want want = chain_want_app(chain->cfg.kms_app_id);
    struct span data = SPAN_EMPTY;
    struct abi_app app = { 0 };
    TRY(chain_read_one(chain, reads, &want, &data, why));
    struct rc rc = abi_decode_app(data, &app, why);
    *id = app.latest_version_id;
    return rc.err == E_OK ? OK : chain_refuse(chain, rc, ABI_GET_APP, why);
}

static RC note_version(struct chain *chain, struct chain_reads *reads, uint64_t id,
                       struct chain_versions *versions, struct status *why) {
    struct span data = SPAN_EMPTY;
    struct abi_version version = { 0 };
    const struct chain_want want = chain_want_version(chain->cfg.kms_app_id, id);
    TRY(chain_read_one(chain, reads, &want, &data, why));
    struct rc rc = abi_decode_version(data, &version, why);
    if (rc.err != E_OK) {
        return chain_refuse(chain, rc, ABI_GET_VERSION, why);
    }
    if (version.status != AUTH_VERSION_REVOKED &&
        versions->count < sizeof(versions->at) / sizeof(versions->at[0])) {
        versions->at[versions->count].id = version.id;
        versions->at[versions->count].is_enrolled = version.status == AUTH_VERSION_ENROLLED;
        versions->count++;
    }
    return OK;
}

/* Adds the versions that follow after_id, up to latest_id, as far as one call holds them. */
static RC want_versions(const struct chain *chain, uint64_t after_id, uint64_t latest_id,
                        struct chain_reads *reads) {
    for (uint64_t id = after_id; id < latest_id && id - after_id < VERSION_COUNT_MAX; id++) {
        size_t idx = 0;
        const struct chain_want want = chain_want_version(chain->cfg.kms_app_id, id + 1);
        TRY(chain_reads_want(reads, &want, &idx));
    }
    return OK;
}

static RC read_versions(struct chain *chain, void *arg, struct status *why) {
    struct chain_versions *versions = arg;
    versions->count = 0;
    TRY(chain_refresh_head(chain, false, why));
    AUTO(chain_reads_close) struct chain_reads reads = { .block = chain->head };
    TRY(want_versions(chain, 0, versions->latest_id, &reads));
    TRY(read_latest_version_id(chain, &reads, &versions->latest_id, why));
    for (uint64_t id = 0; id < versions->latest_id && versions->count < 2; id++) {
        if (id % VERSION_COUNT_MAX == 0) {
            TRY(want_versions(chain, id, versions->latest_id, &reads));
        }
        TRY(note_version(chain, &reads, id + 1, versions, why));
        if ((id + 1) % VERSION_COUNT_MAX == 0) {
            chain_reads_close(&reads);
            reads.block = chain->head;
        }
    }
    return OK;
}

RC chain_read_versions(struct chain *chain, struct chain_versions *versions, struct status *why) {
    return chain_run(chain, read_versions, versions, why);
}
