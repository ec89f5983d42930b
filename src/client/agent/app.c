/* SPDX-License-Identifier: Apache-2.0 */
/* Drives the keeper of an application file, and reports on it (app.h). */
#include "agent/app.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/text.h"
#include "libnovakms/app/app_notes.h"

/* Only keys that have failed their check, or passed it a minute ago, cause calls. */
#define REVIEW_MS 1000u

static const struct app_file *file_of(const struct agent_app *app) {
    return app->upstream->options->app;
}

static void get_application(Novakms__V1__AgentService_Service *service,
                            const Novakms__V1__GetApplicationRequest *in,
                            Novakms__V1__GetApplicationResponse_Closure closure, void *call) {
    static const struct status missing = {
        .code = STATUS_FAILED_PRECONDITION,
        .text = "novakms-agent has no application file: start it with --app FILE. `novakmsctl app "
                "init` writes the file"
    };
    (void)in;
    const struct app_file *file = file_of((const struct agent_app *)service);
    if (file == NULL) {
        rpc_call_fail(rpc_call_from(call), &missing, NULL);
        return;
    }
    Novakms__V1__GetApplicationResponse out = NOVAKMS__V1__GET_APPLICATION_RESPONSE__INIT;
    out.derive_kdf = file->derive_kdf;
    out.derive_generation = file->derive_generation;
    closure(&out, call);
}

ProtobufCService *agent_app_service(struct agent_app *app) {
    novakms__v1__agent_service__init(&app->service, NULL);
    app->service.get_application = get_application;
    return &app->service.base;
}

static bool has_started(const struct agent_app *app) {
    return atomic_load(&app->upstream->memory->has_keys);
}

static void start_if_complete(const struct agent_app *app) {
    if (!has_started(app) && keeper_has_all(app->upstream->client)) {
        atomic_store(&app->upstream->memory->has_keys, true);
        app->decided_cb();
    }
}

void agent_app_resume(struct agent_app *app) {
    if (file_of(app) != NULL && agent_upstream_is_serving(app->upstream)) {
        keeper_review(app->upstream->client);
        start_if_complete(app); /* The file may have no keys. */
    }
}

static void review_cb(uv_timer_t *timer) {
    agent_app_resume(timer->data);
}

void agent_app_init(struct agent_app *app, uv_loop_t *loop) {
    (void)uv_timer_init(loop, &app->timer);
    app->timer.data = app;
    if (file_of(app) != NULL) {
        (void)uv_timer_start(&app->timer, review_cb, REVIEW_MS, REVIEW_MS);
    }
}

static void note_contradiction(struct agent_app *app, const struct keeper_note *note) {
    bool *flags = note->event == KEEPER_BYPASSED ? app->is_bypassed : app->has_conflict;
    bool *is_warned = &flags[note->key - file_of(app)->keys];
    struct app_key corrected;
    char line[APP_KEY_LINE_BYTES];
    if (!*is_warned && note->event == KEEPER_BYPASSED) {
        LOG(WARN, "agent.key",
            "%s: its record has another type or generation than the application file, as after a "
            "loss of data. This agent uses the file's key; clients without the file use another. "
            "If the application is older than its file, make the file with novakmsctl app init "
            "--from",
            note->key->name);
    } else if (!*is_warned && note->event == KEEPER_DAMAGED) {
        LOG(ERROR, "agent.key", "%s", note->text);
    } else if (!*is_warned && note->key->wrapped.len > 0) {
        LOG(ERROR, "agent.key",
            "%s exists with another type or generation than the application file declares. Restore "
            "its former line, or import the key under a new name",
            note->key->name);
    } else if (!*is_warned && note->event == KEEPER_EXISTING) {
        corrected = *note->record;
        corrected.is_per_user = note->key->is_per_user;
        LOG(ERROR, "agent.key",
            "%s existed before the file declared it as new, and the file would change "
            "it. " APP_KEEP_ADVICE
            "make the file with novakmsctl app init --from. Or set added=0 in the key's note and, "
            "with the version in use as current, replace line %zu with: %s",
            note->key->name, note->key->name, note->key->line, app_key_format(&corrected, line));
    } else if (!*is_warned && note->event == KEEPER_SURVIVED) {
        app_key_correct(note->key, note->record, &corrected);
        LOG(ERROR, "agent.key", "%s: replace line %zu with: %s", note->text, note->key->line,
            app_key_format(&corrected, line));
    } else if (!*is_warned) {
        app_key_correct(note->key, note->record, &corrected);
        LOG(ERROR, "agent.key",
            "%s exists with another type or generation than the application file declares. A "
            "file never changes an existing key, so replace line %zu with: %s",
            note->key->name, note->key->line, app_key_format(&corrected, line));
    }
    *is_warned = true;
    if (note->event != KEEPER_BYPASSED && !has_started(app)) {
        atomic_store(&app->upstream->memory->has_conflict, true);
        app->decided_cb();
    }
}

static void warn_if_disabled(const struct agent_app *app, const struct app_key *key) {
    const struct guard_seen *seen = &app->upstream->memory->seen[key - file_of(app)->keys];
    if (!has_started(app) && key->current_version != 0 &&
        key->current_version <= seen->disabled_version) {
        LOG_LIMITED(WARN, "agent.key",
                    "%s: its current version is disabled; only the app's owner can enable it",
                    key->name);
    }
}

static void warn_if_behind(const struct agent_app *app, const struct keeper_note *note) {
    if (!has_started(app) && note->record->newest_version > note->key->newest_version) {
        LOG(WARN, "agent.key",
            "%s: the cluster has version %" PRIu32
            ", but the application file uses version %" PRIu32
            ". Unless this image is a rollback, make the file with novakmsctl app init --from",
            note->key->name, note->record->newest_version, note->key->current_version);
    }
}

/* A file without notes cannot show whether a version of a retired generation is intended. */
static void note_change(const struct agent_app *app, const struct keeper_note *note) {
    const bool is_retired =
        app_key_generation(note->key, note->key->newest_version) < file_of(app)->signer_generation;
    log_line(has_started(app) || is_retired ? LOG_WARN : LOG_INFO, "agent.key", "%s: %s%s",
             note->key->name, note->text,
             is_retired ? ", in a retired generation; see novakmsctl app check" : "");
}

void agent_app_note(void *ctx, const struct keeper_note *note) {
    struct agent_app *app = ctx;
    char line[STATUS_TEXT_BYTES];
    switch (note->event) {
    case KEEPER_CHECKED:
        warn_if_disabled(app, note->key);
        warn_if_behind(app, note);
        if (!has_started(app) && named_key_is_imported(span_str(note->key->name)) &&
            !file_of(app)->is_bound) {
            LOG(WARN, "agent.key",
                "%s: a development node uses a stand-in, which has another address",
                note->key->name);
        }
        app->has_conflict[note->key - file_of(app)->keys] = false;
        if (has_started(app)) {
            app->failure.text[0] = '\0'; /* A later outage is logged again. */
        }
        start_if_complete(app);
        break;
    case KEEPER_CHANGED:
        note_change(app, note);
        break;
    case KEEPER_FAILED:
        if (strcmp(note->text, app->failure.text) != 0) {
            status_set(&app->failure, STATUS_UNAVAILABLE, "%s", note->text);
            LOG_LIMITED(WARN, "agent.key", "waiting for %s",
                        text_escape(span_str(note->text), line, sizeof(line)));
        }
        break;
    case KEEPER_BYPASSED:
    case KEEPER_CONFLICT:
    case KEEPER_SURVIVED:
    case KEEPER_EXISTING:
    case KEEPER_DAMAGED:
        note_contradiction(app, note);
        break;
    }
}

bool agent_app_has_conflict(const struct agent_app *app, const struct app_key *key) {
    return app->has_conflict[key - file_of(app)->keys];
}

uint32_t agent_app_ended_version(const struct agent_app *app, const struct app_key *key) {
    return guard_ended_version(&(struct guard){ file_of(app), app->upstream->memory->seen }, key);
}

void agent_app_close(struct agent_app *app) {
    uv_close((uv_handle_t *)&app->timer, NULL);
}
