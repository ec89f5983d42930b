/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the generations of the master secret in /status, in /metrics and on the status page. */
#include "features/rotation/pages.h"

#include <inttypes.h>

#include "base/hex.h"
#include "http/html.h"
#include "http/samples.h"

static json_t *number_or_null(uint32_t number) {
    return number == 0 ? json_null() : json_integer(number);
}

static json_t *hash_or_null(const uint8_t hash[static KEYS_HASH_BYTES]) {
    const struct span bytes = { hash, KEYS_HASH_BYTES };
    char text[2 + HEX_TEXT_BYTES(KEYS_HASH_BYTES)] = "0x";
    hex_encode(bytes, text + 2);
    return span_is_zero(bytes) ? json_null() : json_string(text);
}

static json_t *pending_object(const struct rotator_view *view) {
    const struct rotation_progress *progress = &view->progress;
    if (view->pending == 0) {
        return json_null();
    }
    return json_pack("{s:I,s:b,s:b,s:I,s:I,s:I,s:I}", "generation", (json_int_t)view->pending,
                     "is_ready", (int)view->is_ready, "is_on_chain", (int)view->is_on_chain,
                     "voters", (json_int_t)progress->voter_count, "voters_holding",
                     (json_int_t)progress->holder_count, "threshold",
                     (json_int_t)progress->threshold, "shares_fetched",
                     (json_int_t)progress->fetched_count);
}

/* Fields of rotation in /status:
 * - contract, entries: the address of `KMSGenerations`, and the number of its confirmed entries
 * - generation, generation_hash: the newest generation in use
 * - is_complete: false while the node does not serve because it may lack a generation
 * - pinned_hash: the build's pinned generation, or null (docs/operators/rotation.md#pin-a-generation)
 * - missing, detached: the lowest such generation, or null (docs/operators/runbooks/generations.md)
 * - error: why the last read of the contract failed, or null
 * - pending: null, or the prepared `generation` with `is_ready`, `is_on_chain`, `voters`, `voters_holding`, the
 *   custodians' `threshold`, and `shares_fetched` */
json_t *http_rotation_object(const struct feature_report *report) {
    struct rotator *rotator = report->state;
    struct rotator_view view;
    char contract[WALLET_TEXT_BYTES];
    rotator_view(rotator, &view);
    return json_pack(
        "{s:s?,s:I,s:I,s:b,s:o,s:o,s:o,s:s?,s:o,s:o}", "contract",
        wallet_is_zero(&view.contract) ? NULL : wallet_format(&view.contract, contract),
        "generation", (json_int_t)view.newest, "entries", (json_int_t)view.entry_count,
        "is_complete", (int)view.is_complete, "pending", pending_object(&view), "missing",
        number_or_null(view.missing), "detached", number_or_null(view.detached), "error",
        view.failure.text[0] == '\0' ? NULL : view.failure.text, "generation_hash",
        hash_or_null(view.newest_hash), "pinned_hash", hash_or_null(view.pin));
}

void http_write_rotation(const struct feature_report *report, struct http_text *body) {
    struct rotator *rotator = report->state;
    struct rotator_view view;
    rotator_view(rotator, &view);
    const struct http_sample samples[] = {
        { "rotation_generation", "gauge", "The newest generation of the master secret in use.",
          view.newest },
        { "rotation_pending_generation", "gauge",
          "The generation that is prepared but not in use; 0 if there is none.", view.pending },
        { "rotation_missing_generation", "gauge",
          "The lowest generation on chain whose secret the node lacks; 0 if there is none.",
          view.missing },
        { "rotation_detached_generation", "gauge",
          "The lowest generation in use that a recovery would not bring back; 0 if there is none.",
          view.detached },
        { "rotation_off_chain_generation", "gauge",
          "The lowest generation in use whose entry has left the chain; 0 if there is none.",
          view.off_chain },
        { "rotation_contract_unreadable", "gauge",
          "Whether the last read of KMSGenerations failed.", view.failure.text[0] != '\0' },
    };
    http_write_samples(body, samples, sizeof(samples) / sizeof(samples[0]));
}

#define PRINT(...) http_text_printf(out, __VA_ARGS__)
#define NOTICE(class) "<div class=\"card note notice " class "\"><p>"
#define RUNBOOK " See <code>docs/operators/runbooks/generations.md</code>.</p></div>\n"

static void write_pending(const struct rotator_view *view, struct http_text *out) {
    const struct rotation_progress *progress = &view->progress;
    PRINT(NOTICE("warn") "<b>A rotation to generation %" PRIu32 " is in progress.</b> ",
          view->pending);
    if (view->is_ready) {
        PRINT("It waits for the owner to append the entry on chain.");
    } else {
        PRINT("%" PRIu32 " of %" PRIu32 " voters hold its secret. %" PRIu32 " of the %" PRIu32
              " required custodians have fetched their shares.",
              progress->holder_count, progress->voter_count, progress->fetched_count,
              progress->threshold);
    }
    PRINT(" To continue:</p>\n<pre>novakmsctl rotate</pre></div>\n");
}

void http_write_rotation_notice(const struct rotator_view *view, struct arena *arena,
                                struct http_text *out) {
    if (view->failure.text[0] != '\0') {
        PRINT(NOTICE("warn") "%s." RUNBOOK, html_escape(arena, view->failure.text));
    }
    if (view->missing != 0) {
        PRINT(NOTICE("bad") "<b>Generation %" PRIu32
                            " of the master secret is missing.</b> The chain "
                            "lists it, but this node lacks its secret." RUNBOOK,
              view->missing);
    }
    if (view->detached != 0) {
        PRINT(NOTICE("bad") "<b>Generation %" PRIu32
                            " of the master secret is detached.</b> It is in "
                            "use, but a recovery would not bring it back." RUNBOOK,
              view->detached);
    }
    if (view->pending != 0) {
        write_pending(view, out);
    }
}
