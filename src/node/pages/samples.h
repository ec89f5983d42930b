/* SPDX-License-Identifier: Apache-2.0 */
/* The lines of a metric in Prometheus' text format. What appends to a body leaves it to the body's
 * `failed` whether there was room. Any thread. */
#pragma once

#include "base/histogram.h"
#include "http/text.h"

struct http_sample {
    const char *name; /* Without "nova_kms_". */
    const char *type;
    const char *help;
    uint64_t value;
};
/* The # HELP and # TYPE of a metric. */
void http_metric_head(struct http_text *body, const char *name, const char *type, const char *help);
/* Metrics of one value each, with their heads. */
void http_write_samples(struct http_text *body, const struct http_sample *samples, size_t count);

struct http_histogram {
    const char *name;  /* As above, and its head is written before. */
    const char *label; /* "method=\"x\"", or "". */
    const struct histogram_scale *scale;
    bool is_whole; /* The bounds are whole seconds, and written as such. */
};
void http_write_histogram(struct http_text *body, const struct http_histogram *as,
                          const struct histogram *h);
