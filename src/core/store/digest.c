/* SPDX-License-Identifier: Apache-2.0 */
/* Digests with which replicas compare their contents. All replicas must compute the same sums, so
 * the hash has a fixed key. Digests detect protocol bugs between nodes that trust each other; they
 * do not resist deliberate collisions. */
#include <endian.h>

#include "store/state.h"

/* A 64-bit bijection with full avalanche: two rounds of xor-shift and multiplication by odd
 * constants. */
static uint64_t mix(uint64_t x) {
    x = (x ^ x >> 32) * UINT64_C(0xd6e8feb86659fd93);
    x = (x ^ x >> 29) * UINT64_C(0xa0761d6478bd642f);
    return x ^ x >> 32;
}

struct store_digest digest_of(const struct record *r, const uint8_t *writer) {
    const struct siphash_key fixed = { UINT64_C(0x4e6f7661204b4d53), UINT64_C(0x6469676573742031) };
    uint64_t key_hash = siphash(&fixed, record_key(r));
    uint64_t halves[2] = { 0 };
    memcpy(halves, writer, STORE_WRITER_BYTES);
    uint64_t stamp_hash = mix(mix(mix(r->hlc) ^ be64toh(halves[0])) + be64toh(halves[1]));
    return (struct store_digest){ .low = mix(key_hash ^ stamp_hash),
                                  .high = mix(key_hash + 3 * stamp_hash) };
}

struct store_digest store_digest(const struct store *s, uint64_t app_id) {
    const struct app *app = app_find(s, app_id);
    struct store_digest none = { 0 };
    return app == NULL ? none : app->sums.digest;
}

struct store_digest store_digest_all(const struct store *s) {
    return s->sums.digest;
}

RC store_digests(const struct store *s, const struct store_digest_query *query,
                 struct store_app_digest *out, size_t *count) {
    *count = 0;
    const uint64_t *known =
        query->known == NULL ? NULL : writers_project(&s->writers, query->known);
    ENSURE(known == NULL || recent_reaches(s, known), AGAIN);
    const struct app *app = app_after(s, query->after_app_id);
    for (; app != NULL && *count < query->count_max; app = app->next) {
        out[(*count)++] =
            (struct store_app_digest){ .app_id = app->app_id, .digest = app->sums.digest };
    }
    if (known != NULL) {
        recent_take_back(s, known, out, *count);
    }
    return OK;
}

uint64_t store_version_hash(const struct store *s, const struct store_remote *r) {
    uint64_t parts[5] = { r->app_id, siphash(&s->app_key, r->key), r->stamp.hlc };
    memcpy(&parts[3], r->stamp.writer, STORE_WRITER_BYTES);
    uint64_t hash = siphash(&s->app_key, (struct span){ (const uint8_t *)parts, sizeof(parts) });
    return hash == 0 ? 1 : hash;
}
