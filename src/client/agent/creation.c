/* SPDX-License-Identifier: Apache-2.0 */
/* Calls CreateKey for each --key, one at a time (creation.h). */
#include "agent/creation.h"

#include "base/log.h"
#include "base/text.h"

#define PAUSE_MS 1000u

static void ask(uv_timer_t *timer);

static void ended_cb(void *ctx, const struct agent_outcome *outcome) {
    struct agent_creation *creation = ctx;
    creation->call = NULL;
    if (outcome->answer != NULL) {
        const Novakms__V1__CreateKeyResponse *response = (const void *)outcome->answer;
        LOG(INFO, "agent.key", "%s %s", creation->name,
            response->created ? "was created" : "exists");
        creation->key_idx++;
        (void)uv_timer_start(&creation->timer, ask, 0, 0);
        return;
    }
    struct status why = outcome->why;
    status_lead(&why, "--key %s: ", creation->name);
    if (strcmp(why.text, creation->failure.text) != 0) {
        char line[STATUS_TEXT_BYTES];
        creation->failure = why;
        LOG(WARN, "agent.key", "waiting for %s",
            text_escape(span_str(why.text), line, sizeof(line)));
    }
    (void)uv_timer_start(&creation->timer, ask, PAUSE_MS, 0);
}

static void ask(uv_timer_t *timer) {
    struct agent_creation *creation = timer->data;
    const struct agent_key_list *keys = &creation->upstream->options->keys;
    if (creation->key_idx == keys->count) {
        atomic_store(&creation->upstream->memory->has_keys, true);
        creation->complete_cb();
        return;
    }
    const struct agent_key *key = &keys->at[creation->key_idx];
    Novakms__V1__CreateKeyRequest *request = &creation->request;
    memcpy(creation->name, key->name.ptr, key->name.len);
    creation->name[key->name.len] = '\0';
    novakms__v1__create_key_request__init(request);
    request->name = creation->name;
    request->type = (Novakms__V1__KeyType)key->type;
    request->is_public = key->is_public;
    request->expected_public_key =
        (ProtobufCBinaryData){ key->public_key_len, (uint8_t *)(uintptr_t)key->public_key };
    if (key->has_generation) {
        request->optional_generation_case =
            NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
        request->generation = key->generation;
    }
    const struct agent_ask call = { .raw = { .service = &novakms__v1__key_service__descriptor,
                                             .method = "CreateKey",
                                             .request = &request->base },
                                    .ctx = creation,
                                    .ended_cb = ended_cb };
    creation->call = agent_call_start(creation->upstream, &call);
}

void agent_creation_init(struct agent_creation *creation, uv_loop_t *loop) {
    (void)uv_timer_init(loop, &creation->timer);
    creation->timer.data = creation;
}

void agent_creation_resume(struct agent_creation *creation) {
    if (creation->call == NULL && !atomic_load(&creation->upstream->memory->has_keys)) {
        (void)uv_timer_start(&creation->timer, ask, 0, 0);
    }
}

void agent_creation_close(struct agent_creation *creation) {
    if (creation->call != NULL) {
        agent_call_abandon(creation->call);
        creation->call = NULL;
    }
    uv_close((uv_handle_t *)&creation->timer, NULL);
}
