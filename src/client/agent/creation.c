/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the keys that are due, in rounds and one call at a time (creation.h). A check has up to three steps:
 * FIND keeps a lost key from being created unless it is pinned and enabled, CREATE calls CreateKey, and READ pins a
 * key pair. If CREATE finds another key, that key is foreign, unless COMPARE can still derive the pinned key pair. */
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

const struct agent_key *agent_creation_pin(const struct agent_creation *creation,
                                           const struct agent_key *key) {
    const struct agent_pin *pin = &creation->upstream->memory->pins[key - keys_of(creation)->at];
    return atomic_load(&pin->is_set) ? &pin->key : NULL;
}

static bool shows_other_secret(const struct agent_creation *creation, size_t key_idx) {
    return atomic_load(&creation->upstream->memory->pins[key_idx].match) ==
           AGENT_MATCH_OTHER_SECRET;
}

bool agent_creation_is_foreign(const struct agent_creation *creation, const struct agent_key *key) {
    const struct agent_pin *pins = creation->upstream->memory->pins;
    for (size_t i = 0; i < keys_of(creation)->count; i++) {
        if (shows_other_secret(creation, i)) {
            return true;
        }
    }
    return atomic_load(&pins[key - keys_of(creation)->at].match) != AGENT_MATCH_SAME;
}

bool agent_creation_can_restore(const struct agent_creation *creation,
                                const struct agent_key *key) {
    const struct agent_pin *pin = &creation->upstream->memory->pins[key - keys_of(creation)->at];
    return atomic_load(&pin->is_set) && !atomic_load(&pin->is_disabled);
}

static struct agent_pin *current_pin(const struct agent_creation *creation) {
    return &creation->upstream->memory->pins[creation->key_idx];
}

/* The option's own attributes take precedence. */
static void set_pin(const struct agent_creation *creation, uint32_t generation,
                    struct span public_key) {
    struct agent_pin *pin = current_pin(creation);
    pin->key = keys_of(creation)->at[creation->key_idx];
    if (!pin->key.has_generation) {
        pin->key.has_generation = true;
        pin->key.generation = generation;
    }
    if (pin->key.public_key_len == 0 && public_key.len > 0) {
        pin->key.public_key_len = public_key.len;
        memcpy(pin->key.public_key, public_key.ptr, public_key.len);
    }
    atomic_store(&pin->is_set, true);
}

static void next_key(struct agent_creation *creation, bool stays_due) {
    creation->is_due[creation->key_idx++] = stays_due;
    creation->step = AGENT_KEY_FIND;
}

static RC note_created(struct agent_creation *creation, const struct agent_key *key,
                       const Novakms__V1__CreateKeyResponse *response) {
    const Novakms__V1__KeyInfo *info = response->key;
    ENSURE(info != NULL, MALFORMED);
    const bool is_disabled = info->lowest_enabled_version > 1;
    if (!atomic_exchange(&current_pin(creation)->is_disabled, is_disabled) && is_disabled) {
        LOG(INFO, "agent.key", "version 1 of %s is disabled", creation->name);
    }
    atomic_store(&current_pin(creation)->match, AGENT_MATCH_SAME);
    if (!has_started(creation)) {
        LOG(INFO, "agent.key", "%s %s", creation->name,
            response->created ? "was created" : "exists");
    } else if (response->created) {
        LOG(WARN, "agent.key", "%s was lost, and was created again with version 1", creation->name);
        agent_creation_resume(creation); /* Another key may show that the master secret differs. */
    }
    if (agent_creation_pin(creation, key) == NULL && info->lowest_enabled_version == 1) {
        if (named_key_public_len(key->type) > 0) {
            creation->step = AGENT_KEY_READ;
            return OK;
        }
        /* info has the newest version's generation, and no older version has a later one. */
        if (key->has_generation || info->newest_version == 1 || info->generation == 0) {
            set_pin(creation, info->generation, SPAN_EMPTY);
        }
    }
    next_key(creation, false);
    return OK;
}

static RC note_response(struct agent_creation *creation, const void *answer) {
    const struct agent_key *key = &keys_of(creation)->at[creation->key_idx];
    if (creation->step == AGENT_KEY_FIND) {
        creation->step = AGENT_KEY_CREATE;
        return OK;
    }
    if (creation->step == AGENT_KEY_CREATE) {
        return note_created(creation, key, answer);
    }
    const Novakms__V1__GetPublicKeyResponse *response = answer;
    const struct span public_key = { response->public_key.data, response->public_key.len };
    struct agent_pin *pin = current_pin(creation);
    if (creation->step == AGENT_KEY_COMPARE) {
        const struct span pinned = { pin->key.public_key, pin->key.public_key_len };
        const enum agent_match mismatch = (enum named_key_type)response->type == key->type
                                              ? AGENT_MATCH_OTHER_SECRET
                                              : AGENT_MATCH_OTHER_KEY;
        atomic_store(&pin->match, span_equal(public_key, pinned) ? AGENT_MATCH_SAME : mismatch);
    } else {
        ENSURE(public_key.len == named_key_public_len(key->type), MALFORMED);
        set_pin(creation, response->generation, public_key);
    }
    next_key(creation, false);
    return OK;
}

/* Returns true if the next call needs no pause, because it is not a retry. */
static bool note_failure(struct agent_creation *creation, struct status *why) {
    struct agent_pin *pin = current_pin(creation);
    const bool is_final = why->code == STATUS_NOT_FOUND || why->code == STATUS_ALREADY_EXISTS ||
                          why->code == STATUS_FAILED_PRECONDITION;
    if (creation->step == AGENT_KEY_COMPARE) { /* CREATE has logged the cause. */
        /* Even UNAVAILABLE counts: a cluster that has started over may lack the pinned generation. */
        if (is_final || (why->code != STATUS_RESOURCE_EXHAUSTED &&
                         atomic_load(&pin->match) == AGENT_MATCH_SAME)) {
            atomic_store(&pin->match, AGENT_MATCH_OTHER_KEY);
        }
        next_key(creation, !is_final);
        return is_final;
    }
    if (creation->step == AGENT_KEY_FIND && why->code == STATUS_NOT_FOUND) {
        status_set(why, STATUS_NOT_FOUND,
                   "the key is lost, and its version 1 was disabled or has an unknown generation; "
                   "the app's owner must create it again");
    }
    status_lead(why, "--key %s: ", creation->name);
    if (strcmp(why->text, creation->failure.text) != 0) {
        char line[STATUS_TEXT_BYTES];
        creation->failure = *why;
        LOG(WARN, "agent.key", "waiting for %s",
            text_escape(span_str(why->text), line, sizeof(line)));
    }
    if (!has_started(creation)) {
        creation->step = AGENT_KEY_FIND;
        return false;
    }
    if (is_final && creation->step == AGENT_KEY_CREATE) {
        const bool is_pinned_pair = pin->key.public_key_len > 0;
        if (why->code == STATUS_ALREADY_EXISTS && is_pinned_pair) {
            creation->step = AGENT_KEY_COMPARE;
            return true;
        }
        /* A pin names the type and generation, so only the secret can change its public key. */
        const bool is_other_secret = why->code == STATUS_FAILED_PRECONDITION && is_pinned_pair;
        atomic_store(&pin->match,
                     is_other_secret ? AGENT_MATCH_OTHER_SECRET : AGENT_MATCH_OTHER_KEY);
    }
    next_key(creation, !is_final); /* One key must not block the others. */
    return is_final;
}

static void ended_cb(void *ctx, const struct agent_outcome *outcome) {
    struct agent_creation *creation = ctx;
    creation->call = NULL;
    struct rc rc = ERR(UNAVAILABLE);
    if (outcome->answer != NULL) {
        rc = note_response(creation, outcome->answer);
    }
    uint64_t pause_ms = 0;
    if (rc.err != E_OK) {
        struct status why = outcome->why;
        status_complete(&why, rc);
        pause_ms = note_failure(creation, &why) ? 0 : PAUSE_MS;
    }
    (void)uv_timer_start(&creation->timer, ask, pause_ms, 0);
}

/* Fills creation->request for the current step, and returns its method. */
static const char *make_call(struct agent_creation *creation, const struct agent_key *listed) {
    const struct agent_key *pin = agent_creation_pin(creation, listed);
    const struct agent_key *key = pin != NULL ? pin : listed;
    memcpy(creation->name, key->name.ptr, key->name.len);
    creation->name[key->name.len] = '\0';
    if (creation->step == AGENT_KEY_FIND && has_started(creation) &&
        !agent_creation_can_restore(creation, listed)) {
        novakms__v1__describe_key_request__init(&creation->request.find);
        creation->request.find.name = creation->name;
        return "DescribeKey";
    }
    if (creation->step == AGENT_KEY_READ || creation->step == AGENT_KEY_COMPARE) {
        (void)snprintf(creation->selected, sizeof(creation->selected), "%s@%" PRIu32,
                       creation->name, key->generation);
        novakms__v1__get_public_key_request__init(&creation->request.read);
        creation->request.read.name =
            creation->step == AGENT_KEY_READ ? creation->name : creation->selected;
        creation->request.read.version = 1;
        return "GetPublicKey";
    }
    creation->step = AGENT_KEY_CREATE;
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
        creation->step = AGENT_KEY_FIND;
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

void agent_creation_check(struct agent_creation *creation, const struct agent_key *key) {
    creation->is_due[key - keys_of(creation)->at] = true;
    for (size_t i = 0; i < keys_of(creation)->count; i++) {
        if (shows_other_secret(creation, i)) {
            creation->is_due[i] = true;
        }
    }
    wake(creation);
}

void agent_creation_note_refused(void *ctx, const struct client_raw *raw) {
    const struct agent_creation *creation = ctx;
    /* Failed checks would otherwise schedule each other without end. */
    if (raw->request == &creation->request.base ||
        raw->service != &novakms__v1__key_service__descriptor) {
        return;
    }
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(raw->request->descriptor, "name");
    if (field == NULL) {
        return;
    }
    const char *name = NULL;
    memcpy(&name, (const uint8_t *)raw->request + field->offset, sizeof(name));
    const struct span parent = { (const uint8_t *)name, strcspn(name, "@#") };
    const struct agent_key *key = agent_key_list_find(keys_of(creation), parent);
    if (key != NULL) {
        agent_creation_check(ctx, key);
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
