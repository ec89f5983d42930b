/* SPDX-License-Identifier: Apache-2.0 */
/* Checks one key at a time, with one call at a time (keeper.h). A check reads the record, and then takes the steps
 * that it lacks: CREATE, VERIFY that a loss explains a contradiction, and ROTATE for each missing version. It
 * also VERIFYs an imported key before its first use. */
#include "libnovakms/app/keeper.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "libnovakms/app/app_notes.h"
#include "libnovakms/app/imported.h"
#include "libnovakms/call/raw.h"
#include "libnovakms/client.h"

#define REVIEW_MS 60000u
/* How often a check reads the record again because another instance has changed it first. */
#define RACE_COUNT_MAX 16u

enum step { DESCRIBE, CREATE, VERIFY, ROTATE };

struct key_state {
    uint64_t passed_at_ms; /* 0: no check has passed yet, or the last has found a conflict. */
    bool is_due;
    bool must_repeat; /* The key is public, and its last check could not be completed. */
};

struct check {
    const struct app_key *key; /* NULL: no check is under way. */
    uint64_t number;
    enum step step;
    uint32_t race_count;
    uint64_t survived_unix_ms; /* As in DescribeKeyResponse. */
    bool is_verified;
    bool confirms_reuse;
    struct app_key record;
    char name[GUARD_NAME_BYTES];
    union guard_request request;
};

struct keeper {
    struct client_hooks hooks; /* First. */
    struct novakms *client;
    struct keeper_cfg cfg;
    uint64_t started_count;
    struct check check;
    struct key_state states[]; /* One for each key of the file. */
};

/* A call's part, in client_call.hooked. */
struct guarded {
    struct guard_call guard;
    uint64_t awaited_number; /* While it waits: the lowest number of a check that releases it. */
    bool was_refused;        /* A call asks for one check because of a refusal. */
    bool needs_fresh_check;
};

static struct keeper *keeper_of(const struct novakms *client) {
    return (struct keeper *)client->hooks;
}

static struct guarded *guarded_of(struct client_call *call) {
    return (struct guarded *)(void *)call->hooked;
}

static struct key_state *state_of(struct keeper *k, const struct app_key *key) {
    return &k->states[key - k->cfg.guard.file->keys];
}

static void note(const struct keeper *k, enum keeper_event event, const char *text) {
    if (k->cfg.note_cb != NULL) {
        k->cfg.note_cb(k->cfg.ctx,
                       &(struct keeper_note){ event, k->check.key, text, &k->check.record });
    }
}

/* ---- The end of a check ---- */

static struct client_call *find_held(const struct keeper *k, const struct app_key *key,
                                     uint64_t number) {
    for (struct client_call *call = k->client->calls; call != NULL; call = call->next) {
        if (call->wait == CLIENT_WAITS_FOR_HOOKS && guarded_of(call)->awaited_number <= number &&
            (key == NULL || guarded_of(call)->guard.key == key)) {
            return call;
        }
    }
    return NULL;
}

/* failure is NULL if the check has passed. */
static void end_check(struct keeper *k, enum keeper_event event, const struct status *failure) {
    const struct app_key *key = k->check.key;
    state_of(k, key)->must_repeat = event == KEEPER_FAILED && key->is_public;
    if (event != KEEPER_FAILED) {
        state_of(k, key)->passed_at_ms = event == KEEPER_CHECKED ? clock_mono_ms() + 1 : 0;
    }
    note(k, event, failure == NULL ? "" : failure->text);
    k->check.key = NULL;
    for (struct client_call *call = NULL; (call = find_held(k, key, k->check.number)) != NULL;) {
        client_call_release(call, failure);
    }
    client_wake_hooks(k->client);
}

static void fail_check(struct keeper *k, const struct status *cause) {
    struct status why = *cause;
    /* The waiting calls were not sent, and their key is not known to be missing or disabled. */
    if (why.code != STATUS_PERMISSION_DENIED && why.code != STATUS_UNAUTHENTICATED) {
        why.code = STATUS_UNAVAILABLE;
    }
    status_lead(&why, "the record of the key %s: ", k->check.key->name);
    end_check(k, KEEPER_FAILED, &why);
}

/* ---- Its steps ---- */

void keeper_ask_creation(const struct app_key *key, Novakms__V1__CreateKeyRequest *out) {
    novakms__v1__create_key_request__init(out);
    out->name = (char *)(uintptr_t)key->name; /* A request is only read. */
    out->type = (Novakms__V1__KeyType)key->type;
    out->is_public = key->is_public;
    out->optional_generation_case = NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
    out->generation = app_key_generation(key, 1);
}

static uint32_t find_conflict(const struct keeper *k) {
    const struct check *check = &k->check;
    return app_key_find_conflict(check->key, &check->record,
                                 guard_ended_version(&k->cfg.guard, check->key));
}

/* A node lets a selector contradict its record only if the cluster has recorded a loss. */
static const char *ask_verification(struct check *check, uint32_t version) {
    char *name = guard_select(check->key, version, SPAN_EMPTY, check->name);
    if (named_key_public_len(check->key->type) > 0) {
        novakms__v1__get_public_key_request__init(&check->request.public_key);
        check->request.public_key.name = name;
        check->request.public_key.version = version;
        return "GetPublicKey";
    }
    if (check->key->type == NAMED_KEY_HMAC_SHA256) {
        novakms__v1__compute_mac_request__init(&check->request.compute_mac);
        check->request.compute_mac.name = name;
        check->request.compute_mac.version = version;
        return "ComputeMac";
    }
    novakms__v1__encrypt_request__init(&check->request.encrypt);
    check->request.encrypt.name = name;
    check->request.encrypt.version = version;
    return "Encrypt";
}

static const char *ask_rotation(struct check *check) {
    Novakms__V1__RotateKeyRequest *request = &check->request.rotate;
    const uint32_t version = check->record.newest_version + 1;
    const uint32_t declared = app_key_generation(check->key, version);
    const uint32_t lowest = app_key_generation(&check->record, version);
    novakms__v1__rotate_key_request__init(request);
    request->name = (char *)(uintptr_t)check->key->name;
    request->from_version = version - 1;
    request->optional_generation_case =
        NOVAKMS__V1__ROTATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
    request->generation = declared > lowest ? declared : lowest;
    request->confirm_reuse = check->confirms_reuse;
    return "RotateKey";
}

/* Fills the step's request, and returns its method. */
static const char *ask(struct keeper *k) {
    struct check *check = &k->check;
    switch (check->step) {
    case CREATE:
        keeper_ask_creation(check->key, &check->request.create);
        return "CreateKey";
    case VERIFY:
        return ask_verification(check, check->key->wrapped.len > 0 ? 1 : find_conflict(k));
    case ROTATE:
        return ask_rotation(check);
    case DESCRIBE:
        break;
    }
    novakms__v1__describe_key_request__init(&check->request.describe);
    check->request.describe.name = (char *)(uintptr_t)check->key->name;
    return "DescribeKey";
}

static void result_cb(void *data, struct novakms_result *result);

static void take_step(struct keeper *k, enum step step) {
    static const struct status nomem = { .code = STATUS_RESOURCE_EXHAUSTED,
                                         .text = "out of memory" };
    k->check.step = step;
    const struct client_forwarded call = {
        .op = *client_key_op_find(&novakms__v1__key_service__descriptor, ask(k)),
        .request = &k->check.request.base,
        .skips_hooks = true,
    };
    uint64_t id = 0;
    imported_attach(k->cfg.guard.file, k->check.key, &k->check.request.base);
    if (client_start_request(k->client, &call, &id, k, result_cb).err != E_OK) {
        fail_check(k, &nomem);
    }
}

/* Returns false if every version is retired, or was seen disabled. Nothing is then created. */
static bool is_needed(const struct keeper *k) {
    return guard_ended_version(&k->cfg.guard, k->check.key) < k->check.key->newest_version;
}

/* Continues from check.record. */
static void compare(struct keeper *k) {
    const struct check *check = &k->check;
    /* A record of another type is another key's. A selector reaches all versions without it. But an export needs
     * its version in the record, so that the owner can disable it. */
    const bool lacks_version = (check->record.type == check->key->type ||
                                named_key_is_exportable(span_str(check->key->name))) &&
                               check->record.newest_version < check->key->newest_version;
    const bool is_new_import =
        check->key->wrapped.len > 0 && is_needed(k) && state_of(k, check->key)->passed_at_ms == 0;
    if (!check->is_verified && (is_new_import || find_conflict(k) != 0)) {
        take_step(k, VERIFY);
    } else if (lacks_version && is_needed(k)) {
        take_step(k, ROTATE);
    } else {
        end_check(k, KEEPER_CHECKED, NULL);
    }
}

/* Returns true if the file contradicts a part of the record that cannot have been recreated. A record dates only its
 * creation and its last change. */
static bool contradicts_survivor(const struct keeper *k, const Novakms__V1__KeyInfo *record) {
    const uint32_t version = find_conflict(k);
    const bool is_from_creation = version == 1 || k->check.record.type != k->check.key->type;
    const uint64_t written_unix_ms =
        is_from_creation ? record->created_unix_ms : record->changed_unix_ms;
    return version != 0 && written_unix_ms < k->check.survived_unix_ms;
}

static void take_record(struct keeper *k, const Novakms__V1__KeyInfo *record) {
    struct status why = { 0 };
    if (app_key_of_record(record, &k->check.record, &why).err != E_OK) {
        fail_check(k, &why);
        return;
    }
    if (app_key_replaces(k->check.key, &k->check.record, record)) {
        status_set(&why, STATUS_FAILED_PRECONDITION,
                   "the application file would change the existing key %s. " APP_KEEP_ADVICE
                   "adopt existing keys with novakmsctl app init --from",
                   k->check.key->name, k->check.key->name);
        end_check(k, KEEPER_EXISTING, &why);
        return;
    }
    guard_see(&k->cfg.guard.seen[k->check.key - k->cfg.guard.file->keys], record);
    if (contradicts_survivor(k, record) && !k->check.key->note.is_kept) {
        status_set(
            &why, STATUS_FAILED_PRECONDITION,
            "the key %s had another type or generation before any loss of data. " APP_KEEP_ADVICE
            "correct the key's line",
            k->check.key->name, k->check.key->name);
        end_check(k, KEEPER_SURVIVED, &why);
        return;
    }
    compare(k);
}

/* response is NULL after an error. */
static void take_verification(struct keeper *k, const ProtobufCMessage *response,
                              const struct status *outcome) {
    const struct app_key *key = k->check.key;
    struct status why;
    if (response != NULL ? !imported_matches(k->cfg.guard.file, key, response)
                         : key->wrapped.len > 0 && outcome->code == STATUS_INVALID_ARGUMENT) {
        status_set(&why, STATUS_FAILED_PRECONDITION,
                   "the imported key %s %s. Restore line %zu of the application file from its "
                   "history. If you still have the private key, you can instead remove the line "
                   "and import the key again",
                   key->name,
                   response != NULL
                       ? "has another public key than its line"
                       : "is damaged, or belongs to another cluster, app, name, type or generation",
                   key->line);
        end_check(k, KEEPER_DAMAGED, &why);
    } else if (outcome->code == STATUS_OK) {
        k->check.is_verified = true;
        if (find_conflict(k) != 0) {
            note(k, KEEPER_BYPASSED, "");
        }
        compare(k);
    } else if (outcome->code == STATUS_NOT_FOUND) {
        status_set(&why, STATUS_FAILED_PRECONDITION,
                   "the key %s exists with another type or generation than the application file "
                   "declares; novakmsctl app check with the owner's key prints the corrected line",
                   k->check.key->name);
        end_check(k, KEEPER_CONFLICT, &why);
    } else {
        fail_check(k, outcome);
    }
}

static void take_response(struct keeper *k, const void *response) {
    struct status text;
    if (k->check.step == DESCRIBE) {
        const Novakms__V1__DescribeKeyResponse *description = response;
        k->check.survived_unix_ms = description->survived_unix_ms;
        take_record(k, description->key);
    } else if (k->check.step == CREATE) {
        const Novakms__V1__CreateKeyResponse *creation = response;
        if (creation->created) {
            note(k, KEEPER_CHANGED, "its record was created");
        }
        take_record(k, creation->key);
    } else {
        status_set(&text, STATUS_OK, "version %" PRIu32 " was added to its record",
                   k->check.record.newest_version + 1);
        note(k, KEEPER_CHANGED, text.text);
        take_record(k, ((const Novakms__V1__RotateKeyResponse *)response)->key);
    }
}

static void take_error(struct keeper *k, const struct status *error) {
    struct check *check = &k->check;
    const bool is_race = (check->step == CREATE && error->code == STATUS_ALREADY_EXISTS) ||
                         (check->step == ROTATE && error->code == STATUS_FAILED_PRECONDITION);
    if (check->step == DESCRIBE && error->code == STATUS_NOT_FOUND) {
        if (is_needed(k)) {
            take_step(k, CREATE);
        } else {
            end_check(k, KEEPER_CHECKED, NULL);
        }
    } else if (check->step == ROTATE && error->code == STATUS_INVALID_ARGUMENT &&
               !check->confirms_reuse) {
        check->confirms_reuse = true; /* The file is the record that the node asks to consult. */
        take_step(k, ROTATE);
    } else if (is_race && ++check->race_count <= RACE_COUNT_MAX) {
        take_step(k, DESCRIBE);
    } else {
        fail_check(k, error);
    }
}

static void result_cb(void *data, struct novakms_result *result) {
    struct keeper *k = data;
    struct status outcome;
    status_set(&outcome, (enum status_code)result->code, "%s", result->text);
    outcome.reason = (enum status_reason)result->reason;
    if (k->client->is_closing) {
        k->check.key = NULL;
    } else if (k->check.step == VERIFY) {
        take_verification(k, client_answer(result), &outcome);
    } else if (result->code == NOVAKMS_OK) {
        take_response(k, client_answer(result));
    } else {
        take_error(k, &outcome);
    }
    novakms_free(&result);
}

/* ---- The hooks ---- */

/* Starts the next check. A key for which a call waits goes first. */
static void work_cb(struct novakms *client) {
    struct keeper *k = keeper_of(client);
    const struct app_file *file = k->cfg.guard.file;
    if (k->check.key != NULL) {
        return;
    }
    struct client_call *held = find_held(k, NULL, UINT64_MAX);
    const struct app_key *key = held == NULL ? NULL : guarded_of(held)->guard.key;
    for (size_t i = 0; i < file->key_count && key == NULL; i++) {
        key = k->states[i].is_due ? &file->keys[i] : NULL;
    }
    if (key != NULL) {
        state_of(k, key)->is_due = false;
        k->check = (struct check){ .key = key, .number = ++k->started_count };
        take_step(k, DESCRIBE);
    }
}

/* The server may have lost or restored its data. Calls repair the records that they need, but the readers of a public
 * key ask the nodes directly, and would get a former version. */
static void connected_cb(struct novakms *client) {
    struct keeper *k = keeper_of(client);
    const struct app_file *file = k->cfg.guard.file;
    for (size_t i = 0; i < file->key_count; i++) {
        if (file->keys[i].is_public && k->states[i].passed_at_ms != 0) {
            k->states[i].is_due = true;
        }
    }
    client_wake_hooks(client);
}

static RC admit_cb(struct client_call *call, struct status *why) {
    struct keeper *k = keeper_of(call->client);
    struct guarded *guarded = guarded_of(call);
    struct guard_call *bound = &guarded->guard;
    if (bound->given == NULL) {
        bound->method = call->op.method;
        bound->given = call->request;
        bound->arena = &call->result->arena;
    }
    const struct rc rc = guard_bind(&k->cfg.guard, bound, why);
    call->request = &bound->bound.base;
    if (bound->has_met_disable && !guarded->was_refused) {
        guarded->was_refused = true; /* The owner may have enabled the version. */
        guarded->needs_fresh_check = true;
    }
    if (guarded->needs_fresh_check) {
        guarded->needs_fresh_check = false;
        guarded->awaited_number = k->started_count + 1;
        return ERR(AGAIN);
    }
    TRY(rc);
    return bound->key != NULL && state_of(k, bound->key)->passed_at_ms == 0 ? ERR(AGAIN) : OK;
}

static RC check_cb(struct client_call *call, ProtobufCMessage *response, struct status *why) {
    struct keeper *k = keeper_of(call->client);
    struct guard_call *bound = &guarded_of(call)->guard;
    TRY(guard_check(&k->cfg.guard, bound, response, why));
    if (bound->has_met_disable) { /* In an entry of a batch. */
        state_of(k, bound->key)->is_due = true;
        client_wake_hooks(call->client);
    }
    return OK;
}

static bool retries_cb(struct client_call *call, const struct status *error) {
    struct guarded *guarded = guarded_of(call);
    const bool may_be_record =
        error->code == STATUS_NOT_FOUND || error->code == STATUS_FAILED_PRECONDITION;
    if (may_be_record && guarded->guard.key != NULL && !guarded->was_refused) {
        guarded->was_refused = true;
        guarded->needs_fresh_check = true;
        return true;
    }
    return guard_tries_next(&keeper_of(call->client)->cfg.guard, &guarded->guard, error);
}

static void close_cb(struct novakms *client) {
    struct keeper *k = keeper_of(client);
    if (k->cfg.closed_cb != NULL) {
        k->cfg.closed_cb(k->cfg.ctx);
    }
    free(k);
}

RC keeper_attach(struct novakms *client, const struct keeper_cfg *cfg) {
    struct keeper *k = calloc(1, sizeof(*k) + cfg->guard.file->key_count * sizeof(k->states[0]));
    ENSURE(k != NULL, NOMEM);
    k->hooks = (struct client_hooks){ .service = &novakms__v1__key_service__descriptor,
                                      .admit = admit_cb,
                                      .check = check_cb,
                                      .retries = retries_cb,
                                      .connected = connected_cb,
                                      .work = work_cb,
                                      .close = close_cb };
    k->client = client;
    k->cfg = *cfg;
    client->hooked_bytes = sizeof(struct guarded);
    client->hooks = (struct client_hooks *)k;
    return OK;
}

void keeper_review(struct novakms *client) {
    struct keeper *k = keeper_of(client);
    const struct app_file *file = k->cfg.guard.file;
    const uint64_t now_ms = clock_mono_ms();
    for (size_t i = 0; i < file->key_count; i++) {
        struct key_state *state = &k->states[i];
        if (&file->keys[i] != k->check.key && (state->must_repeat || state->passed_at_ms == 0 ||
                                               now_ms >= state->passed_at_ms + REVIEW_MS)) {
            state->is_due = true;
        }
    }
    client_wake_hooks(client);
}

bool keeper_has_all(const struct novakms *client) {
    const struct keeper *k = keeper_of(client);
    size_t count = 0;
    while (count < k->cfg.guard.file->key_count && k->states[count].passed_at_ms != 0) {
        count++;
    }
    return count == k->cfg.guard.file->key_count;
}
