/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the secrets of --secrets-env, one call at a time (secrets.h). */
#include "agent/secrets.h"

#include <stdio.h>
#include <sys/mman.h>

#include "base/log.h"
#include "base/secret.h"
#include "base/text.h"

/* The pause after a failed call, and after a round that did not find all secrets. */
#define PAUSE_MS 1000u

RC agent_secrets_map(struct agent_secrets **out) {
    void *pages =
        mmap(NULL, sizeof(**out), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ENSURE(pages != MAP_FAILED, NOMEM);
    (void)madvise(pages, sizeof(**out), MADV_DONTDUMP); /* The agent locks all of its pages. */
    *out = pages;
    return OK;
}

static void ask(uv_timer_t *timer);

/* Logs why the application is not started, whenever the reason changes. */
static void log_wait(struct agent_fetch *fetch, const char *reason) {
    if (strcmp(reason, fetch->logged.text) != 0) {
        char line[STATUS_TEXT_BYTES];
        text_copy(reason, fetch->logged.text, sizeof(fetch->logged.text));
        LOG(WARN, "agent.secrets", "waiting for %s",
            text_escape(span_str(reason), line, sizeof(line)));
    }
}

static void next_name(struct agent_fetch *fetch) {
    struct span name = SPAN_LIT("");
    if (!text_next(&fetch->names, &name)) {
        name = SPAN_LIT("");
    }
    (void)snprintf(fetch->name, sizeof(fetch->name), "%.*s", (int)name.len, (const char *)name.ptr);
}

/* Every round reads all secrets again, so that the application gets no value that was replaced while it
 * waited for another. */
static void begin_round(struct agent_fetch *fetch, uint64_t pause_ms) {
    secret_wipe(fetch->secrets->entries, fetch->secrets->len);
    fetch->secrets->len = 0;
    fetch->lacking.text[0] = '\0';
    fetch->names = text_setting(fetch->upstream->options->secret_names);
    next_name(fetch);
    (void)uv_timer_start(&fetch->timer, ask, pause_ms, 0);
}

static void note_lacking(struct agent_fetch *fetch, const char *reason) {
    const struct status before = fetch->lacking;
    status_set(&fetch->lacking, STATUS_NOT_FOUND, "%s%s%s (%s)", before.text,
               before.text[0] == '\0' ? "" : ", ", fetch->name, reason);
}

static void add_entry(struct agent_fetch *fetch, ProtobufCBinaryData value) {
    struct agent_secrets *secrets = fetch->secrets;
    const size_t name_len = strlen(fetch->name);
    const size_t len = name_len + 1 + value.len + 1;
    if (value.len > 0 && memchr(value.data, '\0', value.len) != NULL) {
        note_lacking(fetch, "has a NUL byte, which an environment cannot hold");
        return;
    }
    if (len > sizeof(secrets->entries) - secrets->len) {
        note_lacking(fetch, "the secrets exceed 1 MiB in total");
        return;
    }
    char *entry = secrets->entries + secrets->len;
    secrets->len += len; /* First, so that the next agent wipes the entry if this one is killed. */
    memcpy(entry, fetch->name, name_len);
    entry[name_len] = '=';
    if (value.len > 0) {
        memcpy(entry + name_len + 1, value.data, value.len);
    }
    entry[len - 1] = '\0';
}

static void ended_cb(void *ctx, const struct agent_outcome *outcome) {
    struct agent_fetch *fetch = ctx;
    fetch->call = NULL;
    if (outcome->answer != NULL) {
        add_entry(fetch, ((const Novakms__V1__GetSecretResponse *)outcome->answer)->value);
    } else if (outcome->why.code == STATUS_NOT_FOUND) {
        note_lacking(fetch, "not set");
    } else {
        struct status why = outcome->why;
        status_lead(&why, "%s: ", fetch->name);
        log_wait(fetch, why.text);
        (void)uv_timer_start(&fetch->timer, ask, PAUSE_MS, 0);
        return;
    }
    next_name(fetch);
    if (fetch->name[0] != '\0') {
        (void)uv_timer_start(&fetch->timer, ask, 0, 0);
    } else if (fetch->lacking.text[0] != '\0') {
        log_wait(fetch, fetch->lacking.text);
        begin_round(fetch, PAUSE_MS);
    } else {
        LOG(INFO, "agent.secrets", "all secrets were read");
        atomic_store(&fetch->secrets->is_complete, true);
        fetch->complete_cb();
    }
}

static void ask(uv_timer_t *timer) {
    struct agent_fetch *fetch = timer->data;
    novakms__v1__get_secret_request__init(&fetch->request);
    fetch->request.name = fetch->name;
    const struct agent_ask call = { .raw = { .service = &novakms__v1__key_service__descriptor,
                                             .method = "GetSecret",
                                             .request = &fetch->request.base },
                                    .ctx = fetch,
                                    .ended_cb = ended_cb };
    fetch->call = agent_call_start(fetch->upstream, &call);
}

void agent_fetch_start(struct agent_fetch *fetch, uv_loop_t *loop) {
    (void)uv_timer_init(loop, &fetch->timer);
    fetch->timer.data = fetch;
    if (fetch->secrets != NULL && !atomic_load(&fetch->secrets->is_complete)) {
        begin_round(fetch, PAUSE_MS); /* agent_fetch_resume ends the pause. */
    }
}

void agent_fetch_resume(struct agent_fetch *fetch) {
    if (uv_is_active((const uv_handle_t *)&fetch->timer) != 0) {
        (void)uv_timer_start(&fetch->timer, ask, 0, 0);
    }
}

void agent_fetch_close(struct agent_fetch *fetch) {
    if (fetch->call != NULL) {
        agent_call_abandon(fetch->call);
        fetch->call = NULL;
    }
    uv_close((uv_handle_t *)&fetch->timer, NULL);
}
