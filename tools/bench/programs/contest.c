/* SPDX-License-Identifier: Apache-2.0 */
#include "contest.h"

#include <fnmatch.h>
#include <stdio.h>

#include "talk.h"

#define KEY_COUNT 1000

static const struct shape {
    uint32_t connection_count;
    uint32_t inflight;
} shapes[] = { { 1, 1 }, { 1, 64 }, { 50, 1 }, { 50, 16 } };

static const enum workload_kind kinds[] = { WORKLOAD_DERIVE, WORKLOAD_GET, WORKLOAD_PUT };

/* One side at one load. */
struct entry {
    const char *name;
    struct load_cfg load;
    struct workload work;
    struct load_result total;
    double cpu_us[BENCH_ROUNDS_MAX];
};

static void enter(struct entry *entry, const struct contest_side *side, const struct shape *shape,
                  enum workload_kind kind) {
    memset(entry, 0, sizeof(*entry));
    entry->name = side->name;
    entry->load = side->load;
    entry->load.connection_count = shape->connection_count;
    entry->load.inflight = shape->inflight;
    entry->work = (struct workload){
        .kind = kind, .wire = side->wire, .value_bytes = BENCH_VALUE_BYTES, .key_count = KEY_COUNT
    };
    if (side->wire == WORKLOAD_ECHO) {
        entry->work.value_bytes = talk_message_bytes(&entry->work);
    }
}

static RC take_turn(struct entry *entry, uint64_t round) {
    struct load_result *total = &entry->total;
    const uint64_t requests = total->requests;
    const uint64_t cpu_ns = total->server_cpu_ns;
    TRY(load_run(&entry->load, &entry->work, total));
    entry->cpu_us[round] =
        (double)(total->server_cpu_ns - cpu_ns) / 1000 / (double)(total->requests - requests);
    return OK;
}

static json_t *report(const struct entry *entry, const struct entry *first, uint64_t rounds) {
    const struct load_result *total = &entry->total;
    json_t *out = json_object();
    bench_report(out, total);
    (void)printf("  %-12s %10.0f %10.2f %8lu %8lu %8lu", entry->name, bench_rate(total),
                 bench_cpu_us(total), bench_histogram_percentile(&total->latency, 0.5),
                 bench_histogram_percentile(&total->latency, 0.99),
                 bench_histogram_percentile(&total->latency, 0.999));
    if (entry != first) {
        bench_report_ratios(out, first->cpu_us, entry->cpu_us, rounds);
    }
    (void)fputc('\n', stdout);
    return out;
}

static RC run_load(const struct bench *bench, const struct contest_side *sides,
                   const struct shape *shape, enum workload_kind kind, json_t *out) {
    static struct entry entries[CONTEST_SIDES_MAX];
    char name[48];
    (void)snprintf(name, sizeof(name), "%s_%ux%u", workload_name(kind), shape->connection_count,
                   shape->inflight);
    if ((sides[0].kind_mask >> kind & 1) == 0 || fnmatch(bench->cfg->loads, name, 0) != 0) {
        return OK;
    }
    size_t count = 0;
    for (size_t i = 0; i < CONTEST_SIDES_MAX; i++) {
        if ((sides[i].kind_mask >> kind & 1) != 0) {
            enter(&entries[count++], &sides[i], shape, kind);
        }
    }
    for (uint64_t round = 0; round < bench->cfg->rounds; round++) {
        for (size_t i = 0; i < count; i++) {
            TRY(take_turn(&entries[(round + i) % count], round));
        }
    }
    json_t *row = json_object();
    (void)printf("%s\n", name);
    for (size_t i = 0; i < count; i++) {
        (void)json_object_set_new(row, entries[i].name,
                                  report(&entries[i], &entries[0], bench->cfg->rounds));
    }
    (void)fflush(stdout);
    ENSURE(json_object_set_new(out, name, row) == 0, NOMEM);
    return OK;
}

RC contest_run(const struct bench *bench, const struct contest_side sides[static CONTEST_SIDES_MAX],
               json_t *out) {
    for (size_t i = 0; i < CONTEST_SIDES_MAX; i++) {
        if (sides[i].wire != WORKLOAD_ECHO && (sides[i].kind_mask & CONTEST_DATA) != 0) {
            TRY(bench_fill(sides[i].load, sides[i].wire, 0, KEY_COUNT));
        }
    }
    (void)printf("%25s %10s %8s %8s %8s   CPU of %s to it: median (rounds)\n", "calls/s", "cpu us",
                 "p50 us", "p99 us", "p99.9", sides[0].name);
    for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++) {
        for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++) {
            TRY(run_load(bench, sides, &shapes[i], kinds[k], out));
        }
    }
    return OK;
}
