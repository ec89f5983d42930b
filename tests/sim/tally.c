/* SPDX-License-Identifier: Apache-2.0 */
/* Sums and prints the counters of faults and events, and checks that each occurred often enough. */
#include "tally.h"

#include <inttypes.h>

static const struct {
    const char *text;
    unsigned floor;
} rows[] = {
#define TALLY_ROW(name, text, floor) { text, floor },
    TALLY_MAP(TALLY_ROW) TALLY_ROTATION_MAP(TALLY_ROW) TALLY_AUTHORITY_MAP(TALLY_ROW)
#undef TALLY_ROW
};

const char *tally_text(enum tally what) {
    return rows[what].text;
}

/* The rows of each scenario. A strict cluster shares all but the first few of the authority scenario. */
static const struct {
    size_t first;
    size_t end;
} ranges[] = {
    [SCENARIO_CLUSTER] = { 0, TALLY_ROTATE_PREPARED },
    [SCENARIO_ROTATION] = { TALLY_ROTATE_PREPARED, TALLY_AUTHORITY_WITHOUT_APPROVAL },
    [SCENARIO_AUTHORITY] = { TALLY_AUTHORITY_WITHOUT_APPROVAL, TALLY_COUNT },
    [SCENARIO_STRICT] = { TALLY_AUTHORITY_START_COLLECTOR, TALLY_COUNT },
};

void tally_add(struct tallies *sum, const struct tallies *part) {
    for (size_t i = 0; i < TALLY_COUNT; i++) {
        sum->times[i] += part->times[i];
        sum->seeds[i] += part->seeds[i];
    }
    sum->seed_count += part->seed_count;
    sum->event_count += part->event_count;
    sum->converge_ms_sum += part->converge_ms_sum;
    if (part->converge_ms_max > sum->converge_ms_max) {
        sum->converge_ms_max = part->converge_ms_max;
    }
    sum->trace_hash += part->trace_hash;
}

void tally_add_seed(struct tallies *sum, struct tallies *seed, uint64_t trace_hash) {
    for (size_t i = 0; i < TALLY_COUNT; i++) {
        seed->seeds[i] = seed->times[i] > 0 ? 1 : 0;
    }
    seed->seed_count = 1;
    seed->trace_hash = trace_hash;
    tally_add(sum, seed);
}

void tally_print(const struct tallies *t, enum scenario scenario, FILE *to) {
    (void)fprintf(to, "%12s %12s\n", "times", "in seeds");
    for (size_t i = ranges[scenario].first; i < ranges[scenario].end; i++) {
        (void)fprintf(to, "%12" PRIu64 " %12" PRIu64 "  %s\n", t->times[i], t->seeds[i],
                      rows[i].text);
    }
    uint64_t seed_count = t->seed_count == 0 ? 1 : t->seed_count;
    (void)fprintf(to, "%" PRIu64 " seeds, %" PRIu64 " events in each on average", t->seed_count,
                  t->event_count / seed_count);
    if (scenario == SCENARIO_CLUSTER) {
        (void)fprintf(to, "; converged after %" PRIu64 " ms on average, %" PRIu64 " ms at most",
                      t->converge_ms_sum / seed_count, t->converge_ms_max);
    }
    (void)fprintf(to, "\nhistories' checksum %016" PRIx64 "\n", t->trace_hash);
}

/* A third of what is expected, so that no change of the histories alone misses one. */
unsigned tally_missing(const struct tallies *t, enum scenario scenario, FILE *to) {
    unsigned missing = 0;
    for (size_t i = ranges[scenario].first; i < ranges[scenario].end && t->seed_count >= 1000;
         i++) {
        if (3 * 1000 * t->seeds[i] < rows[i].floor * t->seed_count ||
            (rows[i].floor > 0 && t->seeds[i] == 0)) {
            (void)fprintf(to, "happened in %" PRIu64 " seeds only: %s\n", t->seeds[i],
                          rows[i].text);
            missing++;
        }
    }
    return missing;
}
