/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the keys that are due, in rounds and one call at a time (creation.h). This file makes the calls, and
 * key_state.c decides what follows from them. */
#include "agent/creation.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "base/text.h"

#define PAUSE_MS 1000u
#define REVIEW_MS 60000u

static void ask(uv_timer_t *timer);

static const struct agent_key_list *keys_of(const struct agent_creation *creation) {
    return &creation->upstream->options->keys;
}

static bool has_started(const struct agent_creation *creation) {
    return atomic_load(&creation->upstream->memory->has_keys);
}

static struct key_state state_of(const struct agent_creation *creation, size_t key_idx) {
    return atomic_load(&creation->upstream->memory->pins[key_idx].state);
}

const struct agent_key *agent_creation_pin(const struct agent_creation *creation,
                                           const struct agent_key *key) {
    const size_t idx = (size_t)(key - keys_of(creation)->at);
    return state_of(creation, idx).is_pinned ? &creation->upstream->memory->pins[idx].key : NULL;
}

/* The option's own attributes take precedence. */
static enum key_event set_pin(struct agent_key *pin, const struct agent_key *key,
                              uint32_t generation, struct span public_key) {
    *pin = *key;
    pin->has_generation = true;
    pin->generation = key->has_generation ? key->generation : generation;
    if (pin->public_key_len == 0 && public_key.len > 0) {
        pin->public_key_len = public_key.len;
        memcpy(pin->public_key, public_key.ptr, public_key.len);
    }
    return KEY_PINNED;
}

static enum key_event read_creation(struct agent_creation *creation, struct agent_key *pin,
                                    const Novakms__V1__CreateKeyResponse *response) {
    const struct agent_key *key = &keys_of(creation)->at[creation->key_idx];
    const struct key_state state = state_of(creation, creation->key_idx);
    const Novakms__V1__KeyInfo *info = response->key;
    if (info == NULL) {
        return KEY_FAILED;
    }
    if (info->lowest_enabled_version > 1 && !state.is_disabled) {
        LOG(INFO, "agent.key", "version 1 of %s is disabled", creation->name);
    }
    if (!has_started(creation)) {
        LOG(INFO, "agent.key", "%s %s", creation->name,
            response->created ? "was created" : "exists");
    } else if (response->created) {
        LOG(WARN, "agent.key", "%s was lost, and was created again with version 1", creation->name);
        agent_creation_resume(creation); /* Another key may show that the master secret differs. */
    }
    if (info->lowest_enabled_version > 1) {
        return KEY_DISABLED;
    }
    /* info has the newest version's generation, and no older version has a later one. */
    const bool pins_cipher =
        !state.is_pinned && named_key_public_len(key->type) == 0 &&
        (key->has_generation || info->newest_version == 1 || info->generation == 0);
    return pins_cipher ? set_pin(pin, key, info->generation, SPAN_EMPTY) : KEY_OK;
}

static enum key_event read_response(struct agent_creation *creation, const void *answer) {
    const struct agent_key *key = &keys_of(creation)->at[creation->key_idx];
    struct agent_key *pin = &creation->upstream->memory->pins[creation->key_idx].key;
    if (creation->step == KEY_FIND) {
        return KEY_OK;
    }
    if (creation->step == KEY_CREATE) {
        return read_creation(creation, pin, answer);
    }
    const Novakms__V1__GetPublicKeyResponse *response = answer;
    const struct span public_key = { response->public_key.data, response->public_key.len };
    if (creation->step == KEY_READ) {
        return public_key.len == named_key_public_len(key->type)
                   ? set_pin(pin, key, response->generation, public_key)
                   : KEY_FAILED;
    }
    if (span_equal(public_key, (struct span){ pin->public_key, pin->public_key_len })) {
        return KEY_OK;
    }
    return (enum named_key_type)response->type == key->type ? KEY_DIFFERS : KEY_MISSING;
}

static enum key_event read_error(enum status_code code) {
    static const enum key_event events[STATUS_CODE_MAX + 1] = {
        [STATUS_NOT_FOUND] = KEY_MISSING,
        [STATUS_ALREADY_EXISTS] = KEY_EXISTS,
        [STATUS_FAILED_PRECONDITION] = KEY_PRECONDITION,
        [STATUS_RESOURCE_EXHAUSTED] = KEY_THROTTLED,
    };
    return code <= STATUS_CODE_MAX && events[code] != KEY_OK ? events[code] : KEY_FAILED;
}

static void log_failure(struct agent_creation *creation, const struct agent_outcome *outcome) {
    struct status why = outcome->why;
    status_complete(&why, outcome->answer == NULL ? ERR(UNAVAILABLE) : ERR(MALFORMED));
    if (creation->step == KEY_FIND && why.code == STATUS_NOT_FOUND) {
        status_set(&why, STATUS_NOT_FOUND,
                   "the key is lost, and its version 1 was disabled or has an unknown generation; "
                   "the app's owner must create it again");
    }
    status_lead(&why, "--key %s: ", creation->name);
    if (strcmp(why.text, creation->failure.text) != 0) {
        char line[STATUS_TEXT_BYTES];
        creation->failure = why;
        LOG(WARN, "agent.key", "waiting for %s",
            text_escape(span_str(why.text), line, sizeof(line)));
    }
}

static void ended_cb(void *ctx, const struct agent_outcome *outcome) {
    struct agent_creation *creation = ctx;
    const size_t idx = creation->key_idx;
    const struct key_check check = { creation->step,
                                     named_key_public_len(keys_of(creation)->at[idx].type) > 0,
                                     has_started(creation) };
    creation->call = NULL;
    const enum key_event event = outcome->answer != NULL ? read_response(creation, outcome->answer)
                                                         : read_error(outcome->why.code);
    if (event >= KEY_MISSING && check.step != KEY_COMPARE) { /* CREATE has logged its cause. */
        log_failure(creation, outcome);
    }
    struct key_state state = state_of(creation, idx);
    const enum key_step next = key_state_advance(&state, check, event);
    atomic_store(&creation->upstream->memory->pins[idx].state, state);
    creation->step = next < KEY_DONE ? next : KEY_FIND;
    if (next == KEY_DONE || next == KEY_LATER) {
        creation->is_due[creation->key_idx++] = next == KEY_LATER;
    }
    (void)uv_timer_start(&creation->timer, ask, next > KEY_DONE ? PAUSE_MS : 0, 0);
}

/* Fills creation->request for the current step, and returns its method. */
static const char *make_call(struct agent_creation *creation, const struct agent_key *listed) {
    const struct agent_key *pin = agent_creation_pin(creation, listed);
    const struct agent_key *key = pin != NULL ? pin : listed;
    memcpy(creation->name, key->name.ptr, key->name.len);
    creation->name[key->name.len] = '\0';
    if (creation->step == KEY_FIND && has_started(creation) &&
        !key_state_can_restore(state_of(creation, creation->key_idx))) {
        novakms__v1__describe_key_request__init(&creation->request.find);
        creation->request.find.name = creation->name;
        return "DescribeKey";
    }
    if (creation->step == KEY_READ || creation->step == KEY_COMPARE) {
        (void)snprintf(creation->selected, sizeof(creation->selected), "%s@%" PRIu32,
                       creation->name, key->generation);
        novakms__v1__get_public_key_request__init(&creation->request.read);
        creation->request.read.name =
            creation->step == KEY_READ ? creation->name : creation->selected;
        creation->request.read.version = 1;
        return "GetPublicKey";
    }
    creation->step = KEY_CREATE;
    Novakms__V1__CreateKeyRequest *request = &creation->request.create;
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
    return "CreateKey";
}

static void ask(uv_timer_t *timer) {
    struct agent_creation *creation = timer->data;
    const struct agent_key_list *keys = keys_of(creation);
    const bool is_new_round = creation->key_idx == 0;
    if (!agent_upstream_is_serving(creation->upstream)) {
        creation->step = KEY_FIND;
        return; /* agent_creation_resume continues. */
    }
    while (creation->key_idx < keys->count && !creation->is_due[creation->key_idx]) {
        creation->key_idx++;
    }
    if (creation->key_idx == keys->count) {
        creation->key_idx = 0;
        if (!is_new_round) {
            (void)uv_timer_start(timer, ask, PAUSE_MS, 0);
        }
        if (!atomic_exchange(&creation->upstream->memory->has_keys, true)) {
            creation->complete_cb();
        }
        return;
    }
    const struct agent_ask call = { .raw = { .service = &novakms__v1__key_service__descriptor,
                                             .method =
                                                 make_call(creation, &keys->at[creation->key_idx]),
                                             .request = &creation->request.base },
                                    .ctx = creation,
                                    .ended_cb = ended_cb };
    creation->call = agent_call_start(creation->upstream, &call);
}

/* Never shortens a pause. */
static void wake(struct agent_creation *creation) {
    if (creation->call == NULL && uv_is_active((uv_handle_t *)&creation->timer) == 0) {
        (void)uv_timer_start(&creation->timer, ask, 0, 0);
    }
}

static void review_cb(uv_timer_t *timer) {
    agent_creation_resume(timer->data);
}

void agent_creation_init(struct agent_creation *creation, uv_loop_t *loop) {
    (void)uv_timer_init(loop, &creation->timer);
    creation->timer.data = creation;
    (void)uv_timer_init(loop, &creation->review_timer);
    creation->review_timer.data = creation;
    if (keys_of(creation)->count > 0) {
        (void)uv_timer_start(&creation->review_timer, review_cb, REVIEW_MS, REVIEW_MS);
    }
}

void agent_creation_resume(struct agent_creation *creation) {
    for (size_t i = 0; i < keys_of(creation)->count; i++) {
        creation->is_due[i] = true;
    }
    wake(creation);
}

/* Also checks the keys that show another master secret, because the right one may have returned. */
static void check_soon(struct agent_creation *creation, const struct agent_key *key) {
    for (size_t i = 0; i < keys_of(creation)->count; i++) {
        if (&keys_of(creation)->at[i] == key || state_of(creation, i).match == KEY_OTHER_SECRET) {
            creation->is_due[i] = true;
        }
    }
    wake(creation);
}

enum key_verdict agent_creation_judge(struct agent_creation *creation, const struct agent_key *key,
                                      enum key_reply reply) {
    struct key_state state = state_of(creation, (size_t)(key - keys_of(creation)->at));
    for (size_t i = 0; i < keys_of(creation)->count; i++) {
        if (state_of(creation, i).match == KEY_OTHER_SECRET) {
            state.match = KEY_OTHER_SECRET;
        }
    }
    const enum key_verdict verdict = key_state_judge(state, reply);
    if (verdict >= KEY_SUSPECT) {
        check_soon(creation, key);
    }
    return verdict;
}

void agent_creation_note_refused(void *ctx, const struct client_raw *raw) {
    struct agent_creation *creation = ctx;
    const char *name =
        raw->service == &novakms__v1__key_service__descriptor ? guard_name_of(raw->request) : NULL;
    /* Failed checks would otherwise schedule each other without end. */
    if (name == NULL || raw->request == &creation->request.base) {
        return;
    }
    const struct span parent = { (const uint8_t *)name, strcspn(name, "@#") };
    const struct agent_key *key = agent_key_list_find(keys_of(creation), parent);
    if (key != NULL) {
        check_soon(creation, key);
    }
}

void agent_creation_close(struct agent_creation *creation) {
    if (creation->call != NULL) {
        agent_call_abandon(creation->call);
        creation->call = NULL;
    }
    uv_close((uv_handle_t *)&creation->timer, NULL);
    uv_close((uv_handle_t *)&creation->review_timer, NULL);
}
