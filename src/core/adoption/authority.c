/* SPDX-License-Identifier: Apache-2.0 */
/* What a generation vouches for (authority.h). */
#include "adoption/authority.h"

bool adoption_has_authority(const struct adoption_standing *standing,
                            const uint8_t hash[static GENERATION_HASH_BYTES]) {
    return standing->has_authority && generation_hash_equal(standing->newest, hash);
}

bool adoption_accepts_file(const struct adoption_standing *standing,
                           const uint8_t hash[static GENERATION_HASH_BYTES], bool is_accepted) {
    return is_accepted || adoption_has_authority(standing, hash);
}

/* A lost version had this generation or any later one. The record's times prove nothing: it may have been created
 * again, or rotated only part of the way, since the loss. */
bool adoption_may_reuse_version(const struct adoption_history *history, uint32_t generation) {
    return history->has_loss && history->highest_generation > generation;
}

/* Whoever knows an ancestor that is later than the record's generation can also forge the record's own version, so
 * this accepts no further forger. An older or a detached generation would. */
bool adoption_accepts_lost_version(const struct adoption_history *history,
                                   uint32_t record_generation, uint32_t generation) {
    return history->has_loss && generation > record_generation && generation <= GENERATION_MAX &&
           history->is_ancestor[generation];
}
