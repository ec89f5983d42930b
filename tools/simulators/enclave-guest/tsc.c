/* SPDX-License-Identifier: Apache-2.0 */
/* Prints the frequency of the host's time stamp counter in kHz. An emulated guest reads the host's
 * counter, and tools/simulators/enclave tells its kernel this frequency. A kernel that measures it on a busy
 * host gets it wrong, and its clock then runs many times too slow. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"

#define INTERVAL_US 300000
#define ATTEMPT_COUNT 100

struct sample {
    uint64_t ticks;
    uint64_t at_us;
};

/* Reads both clocks several times, and keeps the attempt that was interrupted least. */
static struct sample take_sample(void) {
    struct sample best = { 0 };
    uint64_t best_ticks = UINT64_MAX;
    for (int i = 0; i < ATTEMPT_COUNT; i++) {
        uint64_t before = __builtin_ia32_rdtsc();
        uint64_t at_us = clock_mono_us();
        uint64_t ticks = __builtin_ia32_rdtsc() - before;
        if (ticks < best_ticks) {
            best_ticks = ticks;
            best = (struct sample){ .ticks = before, .at_us = at_us };
        }
    }
    return best;
}

int main(void) {
    struct sample first = take_sample();
    (void)usleep(INTERVAL_US);
    struct sample last = take_sample();
    uint64_t khz = (last.ticks - first.ticks) * 1000 / (last.at_us - first.at_us);
    return printf("%" PRIu64 "\n", khz) > 0 ? 0 : 1;
}
