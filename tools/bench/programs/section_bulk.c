/* SPDX-License-Identifier: Apache-2.0 */
/* How long so many bytes take over bare TLS: what a transfer can be held against. */
#include <stdio.h>

#include "sections.h"

RC section_bulk(struct bench *bench, json_t *out) {
    char bytes[24];
    uint64_t took_us = 0;
    struct server_process bare = { 0 };
    (void)snprintf(bytes, sizeof(bytes), "%lu", bench->cfg->bytes);
    TRY(process_start_helper(&bare, "novakms-bare", bytes, &took_us, sizeof(took_us)));
    (void)process_stop(&bare); /* It has said all. */
    double seconds = (double)took_us / 1e6;
    double mib = (double)bench->cfg->bytes / (1024 * 1024);
    (void)printf("bare TLS, one way: %.1f MiB in %.3f s, %.1f MiB/s\n", mib, seconds,
                 mib / seconds);
    (void)json_object_set_new(out, "seconds", json_real(seconds));
    (void)json_object_set_new(out, "mib_per_second", json_real(mib / seconds));
    return OK;
}
