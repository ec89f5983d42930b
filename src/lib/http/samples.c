/* SPDX-License-Identifier: Apache-2.0 */
/* Writes metrics in Prometheus's text format. */
#include "http/samples.h"

#include <inttypes.h>

/* Names and help texts are constants that need no escaping. */
void http_metric_head(struct http_text *body, const char *name, const char *type,
                      const char *help) {
    http_text_printf(body, "# HELP nova_kms_%s %s\n# TYPE nova_kms_%s %s\n", name, help, name,
                     type);
}

void http_write_samples(struct http_text *body, const struct http_sample *samples, size_t count) {
    for (size_t i = 0; i < count; i++) {
        http_metric_head(body, samples[i].name, samples[i].type, samples[i].help);
        http_text_printf(body, "nova_kms_%s %" PRIu64 "\n", samples[i].name, samples[i].value);
    }
}

/* Writes, for example, "1.002003". */
static void write_seconds(struct http_text *body, uint64_t value, uint32_t units_per_second) {
    int digit_count = units_per_second == 1000 ? 3 : 6;
    http_text_printf(body, "%" PRIu64 ".%0*" PRIu64, value / units_per_second, digit_count,
                     value % units_per_second);
}

void http_write_histogram(struct http_text *body, const struct http_histogram *as,
                          const struct histogram *h) {
    const struct histogram_scale *scale = as->scale;
    bool has_label = as->label[0] != '\0';
    const char *open = has_label ? "{" : "";
    const char *close = has_label ? "}" : "";
    uint64_t count = 0;
    for (size_t i = 0; i <= scale->bound_count; i++) {
        count += atomic_load_explicit(&h->counts[i], memory_order_relaxed);
        http_text_printf(body, "nova_kms_%s_bucket{%s%sle=\"", as->name, as->label,
                         has_label ? "," : "");
        if (i == scale->bound_count) {
            http_text_printf(body, "+Inf");
        } else if (as->is_whole) {
            http_text_printf(body, "%u", scale->bounds[i] / scale->units_per_second);
        } else {
            write_seconds(body, scale->bounds[i], scale->units_per_second);
        }
        http_text_printf(body, "\"} %" PRIu64 "\n", count);
    }
    http_text_printf(body, "nova_kms_%s_sum%s%s%s ", as->name, open, as->label, close);
    write_seconds(body, atomic_load_explicit(&h->sum, memory_order_relaxed),
                  scale->units_per_second);
    http_text_printf(body, "\nnova_kms_%s_count%s%s%s %" PRIu64 "\n", as->name, open, as->label,
                     close, count);
}
