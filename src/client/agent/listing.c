/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the pages of ListKeys, one call at a time (listing.h). */
#include "agent/listing.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "base/text.h"

#define POLL_MS 100u
#define PAUSE_MS 1000u
#define HEADING "# The keys of a Nova KMS application, for novakmsctl app init --from FILE."

static void ask(uv_timer_t *timer);

static RC add_line(struct agent_listing *listing, const char *line, struct status *why) {
    if (write_span(&listing->text, span_str(line)).err != E_OK ||
        write_u8(&listing->text, '\n').err != E_OK) {
        return FAIL(why, TOO_BIG, "the app has more keys than an application file can hold");
    }
    return OK;
}

static RC add_page(struct agent_listing *listing, const Novakms__V1__ListKeysResponse *page,
                   struct status *why) {
    struct agent_memory *memory = listing->upstream->memory;
    char line[APP_KEY_LINE_BYTES];
    if (listing->text.len == 0) {
        const uint64_t app_id = atomic_load(&memory->app_id);
        ENSURE(app_id != 0, UNAVAILABLE);
        (void)snprintf(line, sizeof(line), HEADING "\napp_id=%" PRIu64, app_id);
        TRY(add_line(listing, line, why));
    }
    ENSURE(page->n_keys > 0 || !page->has_more, MALFORMED);
    for (size_t i = 0; i < page->n_keys; i++) {
        struct app_key key;
        TRY(app_key_of_record(page->keys[i], &key, why));
        ENSURE(strcmp(key.name, listing->after) > 0, MALFORMED);
        TRY(add_line(listing, app_key_format(&key, line), why));
        text_copy(key.name, listing->after, sizeof(listing->after));
        listing->key_count++;
    }
    if (!page->has_more) {
        (void)snprintf(line, sizeof(line), "key_count=%zu", listing->key_count);
        TRY(add_line(listing, line, why));
        atomic_store(&memory->listing_len, listing->text.len);
        listing->complete_cb();
    }
    return OK;
}

static void ended_cb(void *ctx, const struct agent_outcome *outcome) {
    struct agent_listing *listing = ctx;
    const Novakms__V1__ListKeysResponse *page = (const void *)outcome->answer;
    struct status why = outcome->why;
    listing->call = NULL;
    const struct rc rc = page == NULL ? ERR(UNAVAILABLE) : add_page(listing, page, &why);
    if (page != NULL && rc.err == E_OK) {
        if (page->has_more) {
            (void)uv_timer_start(&listing->timer, ask, 0, 0);
        }
        return;
    }
    if (page != NULL) { /* Start over, because a part of the page may have been added. */
        listing->text.len = 0;
        listing->key_count = 0;
        listing->after[0] = '\0';
    }
    status_complete(&why, rc);
    if (strcmp(why.text, listing->failure.text) != 0) {
        char line[STATUS_TEXT_BYTES];
        listing->failure = why;
        LOG(WARN, "agent.key", "waiting for --list-keys: %s",
            text_escape(span_str(why.text), line, sizeof(line)));
    }
    (void)uv_timer_start(&listing->timer, ask, PAUSE_MS, 0);
}

static void ask(uv_timer_t *timer) {
    struct agent_listing *listing = timer->data;
    if (!agent_upstream_is_serving(listing->upstream) ||
        !atomic_load(&listing->upstream->memory->has_keys)) { /* Those of --key are listed too. */
        (void)uv_timer_start(timer, ask, POLL_MS, 0);
        return;
    }
    novakms__v1__list_keys_request__init(&listing->request);
    listing->request.include_all = true;
    listing->request.after = listing->after;
    const struct agent_ask call = { .raw = { .service = &novakms__v1__key_service__descriptor,
                                             .method = "ListKeys",
                                             .request = &listing->request.base },
                                    .is_unguarded = true,
                                    .ctx = listing,
                                    .ended_cb = ended_cb };
    listing->call = agent_call_start(listing->upstream, &call);
}

void agent_listing_start(struct agent_listing *listing, uv_loop_t *loop) {
    struct agent_memory *memory = listing->upstream->memory;
    (void)uv_timer_init(loop, &listing->timer);
    listing->timer.data = listing;
    if (listing->upstream->options->lists_keys && atomic_load(&memory->listing_len) == 0) {
        listing->text = (struct writer){ memory->listing, 0, AGENT_LISTING_BYTES_MAX };
        (void)uv_timer_start(&listing->timer, ask, 0, 0);
    }
}

void agent_listing_close(struct agent_listing *listing) {
    if (listing->call != NULL) {
        agent_call_abandon(listing->call);
        listing->call = NULL;
    }
    uv_close((uv_handle_t *)&listing->timer, NULL);
}
