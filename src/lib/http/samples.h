/* SPDX-License-Identifier: Apache-2.0 */
/* Writes metrics in Prometheus's text format. If the body is full, these functions set its
 * `failed` flag. Any thread. */
#pragma once

#include "base/histogram.h"
#include "http/text.h"

struct http_sample {
    const char *name; /* Without "nova_kms_". */
    const char *type;
    const char *help;
    uint64_t value;
};
/* Appends a metric's # HELP and # TYPE lines. */
void http_metric_head(struct http_text *body, const char *name, const char *type, const char *help);
/* Appends metrics that have one value each, with their # HELP and # TYPE lines. */
void http_write_samples(struct http_text *body, const struct http_sample *samples, size_t count);

struct http_histogram {
    const char *name;  /* Without "nova_kms_". Call http_metric_head first. */
    const char *label; /* "method=\"x\"", or "". */
    const struct histogram_scale *scale;
    bool is_whole; /* Write the bucket bounds as whole seconds. */
};
void http_write_histogram(struct http_text *body, const struct http_histogram *as,
                          const struct histogram *h);
