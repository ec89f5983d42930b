/* SPDX-License-Identifier: Apache-2.0 */
/* Admits AWS KMS requests, and translates them to calls of KeyService. The module aws_kms has the formats. With
 * --app, libnovakms guards each call. With --key, agent_creation_judge decides what becomes of its outcome. */
#include "agent/aws.h"

#include <inttypes.h>
#include <stdio.h>

#include "agent/platform_http.h"
#include "aws_kms/created.h"
#include "aws_kms/response.h"
#include "base/text.h"
#include "crypto/random.h"

#define CONTENT_TYPE "application/x-amz-json-1.1"
/* Far above any valid request, so that an oversized plaintext gets an error in AWS's format. */
#define BODY_BYTES_MAX ((size_t)2 * 1024 * 1024)
/* Bounds the calls that one wrong MAC causes. */
#define MAC_TRY_COUNT_MAX 8u

/* One call for a request, in its exchange's arena. */
struct job {
    struct http_exchange *x;
    const struct agent_aws *aws;
    struct aws_file file;
    struct aws_request request;
    struct job *next;   /* For a ReEncrypt in two calls: encrypts what this job decrypts. */
    bool is_rewrap;     /* A ReEncrypt in one call. */
    uint32_t try_count; /* Versions that have not accepted the MAC. */
    enum named_key_type type;
    const struct app_key *declared; /* With --app. */
    const struct agent_key *listed; /* With --key. */
    const struct agent_key *pin;    /* When the call started. May be NULL. */
    char name[CHILD_NAME_BYTES_MAX + sizeof("@4294967295")];
    union {
        ProtobufCMessage base;
        Novakms__V1__EncryptRequest encrypt;
        Novakms__V1__DecryptRequest decrypt;
        Novakms__V1__GenerateDataKeyRequest data_key;
        Novakms__V1__RewrapRequest rewrap;
        Novakms__V1__ComputeMacRequest mac;
        Novakms__V1__VerifyMacRequest verify_mac;
        Novakms__V1__SignRequest sign;
        Novakms__V1__GetPublicKeyRequest public_key;
        Novakms__V1__DescribeKeyRequest describe;
    } call;
};

static struct span span_of(ProtobufCBinaryData data) {
    return (struct span){ data.data, data.len };
}

static ProtobufCBinaryData data_of(struct span span) {
    return (ProtobufCBinaryData){ span.len, (uint8_t *)(uintptr_t)span.ptr };
}

static bool reads_blob(const struct job *job) {
    return job->request.operation == AWS_DECRYPT || job->is_rewrap;
}

static bool uses_first_key_pair(const struct aws_request *request) {
    return aws_signing_version(request) == 1 &&
           (request->operation == AWS_SIGN || request->operation == AWS_VERIFY ||
            request->operation == AWS_GET_PUBLIC_KEY);
}

static void call_cluster(struct job *job);

/* ---- Responses ---- */

static void respond(struct http_exchange *x, unsigned code, struct span body) {
    const struct http_answer answer = { .code = code, .content_type = CONTENT_TYPE, .body = body };
    http_exchange_answer(x, &answer);
}

static void refuse(struct http_exchange *x, struct aws_error *error, struct rc rc) {
    uint8_t buffer[AWS_ERROR_BYTES];
    status_complete(&error->why, rc);
    respond(x, error->type == NULL ? 500 : 400, aws_response_error(error, buffer));
}

/* For a key of --app. The result may be a minute old, unless the guard has just judged that version. */
static bool has_ended(const struct job *job, uint32_t version) {
    return version <= agent_app_ended_version(job->aws->app, job->declared);
}

static const char *error_type_of(const struct job *job, const struct status *why) {
    static const char *const types[STATUS_CODE_MAX + 1] = {
        [STATUS_INVALID_ARGUMENT] = "ValidationException",
        [STATUS_NOT_FOUND] = "NotFoundException",
        [STATUS_PERMISSION_DENIED] = "AccessDeniedException",
        [STATUS_UNAUTHENTICATED] = "AccessDeniedException",
        [STATUS_RESOURCE_EXHAUSTED] = "ThrottlingException",
        /* Or retired. A wrong type or generation, the other cause, is handled before. */
        [STATUS_FAILED_PRECONDITION] = "DisabledException",
        [STATUS_UNIMPLEMENTED] = "UnsupportedOperationException",
    };
    if (why->code == STATUS_INVALID_ARGUMENT && reads_blob(job)) {
        return "InvalidCiphertextException";
    }
    if (why->code == STATUS_INVALID_ARGUMENT && job->request.operation == AWS_VERIFY_MAC) {
        return "KMSInvalidMacException";
    }
    if (why->code == STATUS_FAILED_PRECONDITION && job->declared != NULL &&
        agent_app_has_conflict(job->aws->app, job->declared)) {
        return "KMSInvalidStateException";
    }
    /* The current version has rejected the MAC, and the disabled version was only a guess. */
    if (why->code == STATUS_FAILED_PRECONDITION && job->try_count > 0 &&
        has_ended(job, job->request.current_version) &&
        !has_ended(job, job->declared->current_version)) {
        return "KMSInvalidMacException";
    }
    if (why->reason == REASON_WALLET_NOT_REGISTERED || why->code > STATUS_CODE_MAX) {
        return NULL;
    }
    return types[why->code];
}

static RC read_description(const Novakms__V1__DescribeKeyResponse *response,
                           struct aws_result *out) {
    ENSURE(response->key != NULL, MALFORMED);
    out->type = (enum named_key_type)response->key->type;
    out->newest_version = response->key->newest_version;
    out->lowest_enabled_version = response->key->lowest_enabled_version;
    out->created_unix_ms = response->key->created_unix_ms;
    return OK;
}

static RC read_result(const struct job *job, const void *answer, struct aws_result *out) {
    switch (job->request.operation) {
    case AWS_ENCRYPT:
    case AWS_RE_ENCRYPT:
        out->ciphertext =
            span_of(job->is_rewrap ? ((const Novakms__V1__RewrapResponse *)answer)->ciphertext
                                   : ((const Novakms__V1__EncryptResponse *)answer)->ciphertext);
        break;
    case AWS_GENERATE_MAC:
        out->signature = span_of(((const Novakms__V1__ComputeMacResponse *)answer)->mac);
        break;
    case AWS_DECRYPT:
        out->plaintext = span_of(((const Novakms__V1__DecryptResponse *)answer)->plaintext);
        break;
    case AWS_GENERATE_DATA_KEY:
    case AWS_GENERATE_DATA_KEY_WITHOUT_PLAINTEXT: {
        const Novakms__V1__GenerateDataKeyResponse *response = answer;
        out->plaintext = span_of(response->plaintext);
        out->ciphertext = span_of(response->ciphertext);
        break;
    }
    case AWS_SIGN: {
        const Novakms__V1__SignResponse *response = answer;
        out->type = (enum named_key_type)response->type;
        out->public_key = span_of(response->public_key);
        out->signature = span_of(response->signature);
        break;
    }
    case AWS_VERIFY:
    case AWS_GET_PUBLIC_KEY: {
        const Novakms__V1__GetPublicKeyResponse *response = answer;
        out->type = (enum named_key_type)response->type;
        out->public_key = span_of(response->public_key);
        break;
    }
    case AWS_DESCRIBE_KEY:
    case AWS_CREATE_KEY:
        return read_description(answer, out);
    case AWS_VERIFY_MAC:
        out->mac_version = ((const Novakms__V1__VerifyMacResponse *)answer)->version;
        break;
    case AWS_LIST_KEYS:
    case AWS_LIST_ALIASES:
    case AWS_GENERATE_RANDOM:
        break;
    }
    return OK;
}

/* For a key of --key. After a loss of data, another key may have been created under its name. */
static enum key_reply reply_of(const struct job *job, const struct agent_outcome *outcome,
                               const struct aws_result *result) {
    const struct aws_request *request = &job->request;
    const enum status_code code = outcome->why.code;
    if (outcome->answer == NULL) {
        if (code == STATUS_INVALID_ARGUMENT || code == STATUS_FAILED_PRECONDITION) {
            return KEY_REPLY_REFUSED;
        }
        /* A blob or NAME:N may name a version that never existed. */
        const bool needs_first = !reads_blob(job) && aws_signing_version(request) == 1;
        return code == STATUS_NOT_FOUND && needs_first ? KEY_REPLY_MISSING : KEY_REPLY_FAILED;
    }
    if (result->type != job->type) {
        return KEY_REPLY_DIFFERS;
    }
    if (!uses_first_key_pair(request)) {
        return KEY_REPLY_OK;
    }
    if (job->pin == NULL) {
        return KEY_REPLY_UNPINNED;
    }
    const struct span pinned = { job->pin->public_key, job->pin->public_key_len };
    return child_name_has_context(request->id.name) || span_equal(result->public_key, pinned)
               ? KEY_REPLY_OK
               : KEY_REPLY_DIFFERS;
}

/* Starts the second call of a ReEncrypt. The arena wipes its copy of the plaintext. */
static RC encrypt_again(struct job *job, struct span plaintext) {
    struct writer w = { arena_take(job->request.arena, plaintext.len + 1), 0, plaintext.len };
    ENSURE(w.ptr != NULL, NOMEM);
    TRY(write_span(&w, plaintext));
    job->request.input = writer_span(&w);
    call_cluster(job);
    return OK;
}

static RC finish(const struct job *job, const struct agent_outcome *outcome,
                 struct aws_error *error) {
    struct aws_result result = { .type = job->type };
    TRY(outcome->answer == NULL ? OK : read_result(job, outcome->answer, &result));
    const enum key_verdict verdict = job->listed == NULL
                                         ? KEY_PASS
                                         : agent_creation_judge(job->aws->creation, job->listed,
                                                                reply_of(job, outcome, &result));
    if (verdict == KEY_CHANGED) {
        return AWS_FAIL(
            error, "KMSInvalidState",
            "the key no longer has the type, generation or master secret that it had at "
            "startup; see agent.key in the agent's log");
    }
    if (verdict == KEY_UNVERIFIED) {
        return FAIL(&error->why, UNAVAILABLE,
                    "version 1 was disabled at startup, and the agent has not verified it yet");
    }
    if (outcome->answer == NULL && outcome->why.code == STATUS_INVALID_ARGUMENT &&
        job->try_count > 0 && has_ended(job, job->declared->current_version)) {
        return AWS_FAIL(
            error, "Disabled",
            "the key's current version is disabled, and no other version accepts the MAC");
    }
    if (outcome->answer == NULL) {
        error->type = verdict == KEY_RETRY ? NULL : error_type_of(job, &outcome->why);
        error->why = outcome->why;
        return ERR(UNAVAILABLE);
    }
    if (job->next != NULL) {
        return encrypt_again(job->next, result.plaintext);
    }
    struct span body = SPAN_EMPTY;
    TRY(aws_response_write(&job->request, &result, &body, error));
    respond(job->x, 200, body);
    return OK;
}

/* AWS's MACs do not name their version. If the id names none either, the current version is tried first, and then the
 * file's others from the newest down. Returns true if it has selected the next. Only a rejection or a disabled current
 * version leads on. Another disabled version ends the search, because a disable covers all older versions. */
static bool select_next_mac_version(struct job *job, const struct agent_outcome *outcome) {
    const struct app_key *key = job->declared;
    if (job->request.operation != AWS_VERIFY_MAC || key == NULL || job->request.id.version != 0 ||
        outcome->answer != NULL || job->try_count + 1 == MAC_TRY_COUNT_MAX) {
        return false;
    }
    const bool is_current_disabled = outcome->why.code == STATUS_FAILED_PRECONDITION &&
                                     job->try_count == 0 && has_ended(job, key->current_version);
    if (outcome->why.code != STATUS_INVALID_ARGUMENT && !is_current_disabled) {
        return false;
    }
    uint32_t next = job->try_count == 0 ? key->newest_version : job->request.current_version - 1;
    next -= next == key->current_version ? 1 : 0;
    if (next <= key->retired_version) {
        return false;
    }
    job->try_count++;
    job->request.current_version = next;
    return true;
}

static void ended_cb(void *ctx, const struct agent_outcome *outcome) {
    struct job *job = ctx;
    if (select_next_mac_version(job, outcome)) {
        call_cluster(job);
        return;
    }
    struct aws_error error = { 0 };
    const struct rc rc = finish(job, outcome, &error);
    if (rc.err != E_OK) {
        refuse(job->x, &error, rc);
    }
}

/* ---- Requests ---- */

/* A child and a MAC key have no known public key to compare, so the name selects the pinned generation. Another key gets
 * no selector, which nodes of 0.2.0 would refuse. */
static void write_name(struct job *job) {
    const struct aws_request *request = &job->request;
    const struct span name = request->id.name;
    const size_t parent_len = child_name_parent(name).len;
    const bool is_mac =
        request->operation == AWS_GENERATE_MAC || request->operation == AWS_VERIFY_MAC;
    const bool selects = is_mac ? aws_signing_version(request) == 1
                                : name.len > parent_len && uses_first_key_pair(request);
    memcpy(job->name, name.ptr, name.len);
    if (selects && job->pin != NULL) {
        const int len = snprintf(job->name + parent_len, sizeof(job->name) - parent_len,
                                 "@%" PRIu32 "%.*s", job->pin->generation,
                                 (int)(name.len - parent_len), (const char *)name.ptr + parent_len);
        ASSERT(len > 0 && (size_t)len < sizeof(job->name) - parent_len);
    }
}

static const char *make_encrypt(struct job *job) {
    const struct aws_request *request = &job->request;
    if (job->is_rewrap) {
        novakms__v1__rewrap_request__init(&job->call.rewrap);
        job->call.rewrap.name = job->name;
        job->call.rewrap.ciphertext = data_of(request->source->input);
        job->call.rewrap.associated_data = data_of(request->context);
        return "Rewrap";
    }
    novakms__v1__encrypt_request__init(&job->call.encrypt);
    job->call.encrypt.name = job->name;
    job->call.encrypt.plaintext = data_of(request->input);
    job->call.encrypt.associated_data = data_of(request->context);
    return "Encrypt";
}

/* Fills job->call, and returns its method. */
static const char *make_call(struct job *job) {
    const struct aws_request *request = &job->request;
    write_name(job);
    switch (request->operation) {
    case AWS_ENCRYPT:
    case AWS_RE_ENCRYPT:
        return make_encrypt(job);
    case AWS_DECRYPT:
        novakms__v1__decrypt_request__init(&job->call.decrypt);
        job->call.decrypt.name = job->name;
        job->call.decrypt.ciphertext = data_of(request->input);
        job->call.decrypt.associated_data = data_of(request->context);
        return "Decrypt";
    case AWS_GENERATE_DATA_KEY:
    case AWS_GENERATE_DATA_KEY_WITHOUT_PLAINTEXT:
        novakms__v1__generate_data_key_request__init(&job->call.data_key);
        job->call.data_key.name = job->name;
        job->call.data_key.length = request->random_len;
        job->call.data_key.associated_data = data_of(request->context);
        return "GenerateDataKey";
    case AWS_SIGN:
        novakms__v1__sign_request__init(&job->call.sign);
        job->call.sign.name = job->name;
        job->call.sign.version = aws_signing_version(request);
        job->call.sign.input = data_of(request->input);
        job->call.sign.is_digest = request->is_digest;
        return "Sign";
    case AWS_VERIFY:
    case AWS_GET_PUBLIC_KEY:
        novakms__v1__get_public_key_request__init(&job->call.public_key);
        job->call.public_key.name = job->name;
        job->call.public_key.version = aws_signing_version(request);
        return "GetPublicKey";
    case AWS_GENERATE_MAC:
        novakms__v1__compute_mac_request__init(&job->call.mac);
        job->call.mac.name = job->name;
        job->call.mac.version = aws_signing_version(request);
        job->call.mac.message = data_of(request->input);
        return "ComputeMac";
    case AWS_VERIFY_MAC:
        novakms__v1__verify_mac_request__init(&job->call.verify_mac);
        job->call.verify_mac.name = job->name;
        job->call.verify_mac.version = aws_signing_version(request);
        job->call.verify_mac.message = data_of(request->input);
        job->call.verify_mac.mac = data_of(request->signature);
        return "VerifyMac";
    case AWS_DESCRIBE_KEY:
    case AWS_CREATE_KEY:
    case AWS_LIST_KEYS:
    case AWS_LIST_ALIASES:
    case AWS_GENERATE_RANDOM:
        break;
    }
    job->name[strcspn(job->name, "#")] = '\0'; /* A child shares its parent's record. */
    novakms__v1__describe_key_request__init(&job->call.describe);
    job->call.describe.name = job->name;
    return "DescribeKey";
}

static void call_cluster(struct job *job) {
    const struct agent_ask ask = {
        .raw = { .service = &novakms__v1__key_service__descriptor,
                 .method = make_call(job),
                 .request = &job->call.base },
        .held_bytes = job->request.arena->held_bytes,
        .ctx = job,
        .ended_cb = ended_cb,
    };
    struct agent_call *started = agent_call_start(job->aws->app->upstream, &ask);
    if (started != NULL) {
        http_exchange_on_end(job->x, agent_call_abandon, started);
    }
}

static const struct agent_options *options_of(const struct job *job) {
    return job->aws->app->upstream->options;
}

static bool find_declared(const void *ctx, struct span name, uint32_t version,
                          struct aws_declared *out) {
    const struct app_file *file = ctx;
    const struct app_key *key = app_file_find(file, name);
    if (key == NULL || version > key->newest_version) {
        return false;
    }
    *out = (struct aws_declared){ .type = key->type,
                                  .is_per_user = key->is_per_user,
                                  .is_public = key->is_public,
                                  .current_version = key->current_version,
                                  .scope = guard_scope_of(
                                      file, key, version != 0 ? version : key->current_version) };
    return true;
}

static RC find_key(struct job *job, struct aws_error *error) {
    const struct agent_options *o = options_of(job);
    const struct span parent = child_name_parent(job->request.id.name);
    const struct app_key *key = o->app != NULL ? app_file_find(o->app, parent) : NULL;
    if (key != NULL) {
        job->declared = key;
        job->type = key->type;
        /* Without a current version, all are retired. */
        job->request.current_version =
            key->current_version != 0 ? key->current_version : key->newest_version;
        return OK;
    }
    job->listed = agent_key_list_find(&o->keys, parent);
    if (job->listed != NULL) {
        job->type = job->listed->type;
        job->pin = agent_creation_pin(job->aws->creation, job->listed);
        return OK;
    }
    if (aws_created_is_uuid(parent)) { /* A new key of that name would be another wallet. */
        return AWS_FAIL(error, "NotFound",
                        "no key has this id. If CreateKey returned it, it is mistyped, belongs to "
                        "another app or cluster, or needs an application file that declares its "
                        "key and version");
    }
    if (o->app != NULL) {
        return AWS_FAIL(error, "NotFound",
                        "the application file has no key %.*s; add it with novakmsctl app key add",
                        (int)parent.len, (const char *)parent.ptr);
    }
    return AWS_FAIL(error, "NotFound", "novakms-agent was not started with --key %.*s=TYPE",
                    (int)parent.len, (const char *)parent.ptr);
}

static RC prepare(struct job *job, struct aws_error *error) {
    TRY(find_key(job, error));
    TRY(aws_request_fit(&job->request, job->type, error));
    if (job->declared == NULL) {
        return OK;
    }
    /* The guard refuses the following too, but with the status of a wrong MAC. */
    if (job->request.id.version > job->declared->newest_version) {
        return AWS_FAIL(error, "NotFound",
                        "the application file declares the key up to version %" PRIu32,
                        job->declared->newest_version);
    }
    if (job->declared->is_per_user && job->request.operation != AWS_DESCRIBE_KEY &&
        job->request.operation != AWS_DECRYPT && !child_name_has_context(job->request.id.name)) {
        return AWS_FAIL(error, "Validation",
                        "%s is a per-user key, and the id names no user. Pass NAME~USER; some "
                        "clients drop the #USER of NAME#USER",
                        job->declared->name);
    }
    return OK;
}

/* An image with an older file would undo a newer image's work, and the blob would be lost when its version is retired. */
static RC check_direction(const struct job *from, const struct job *to, struct aws_error *error) {
    struct named_key_id blob = { 0 };
    if (to->declared != NULL && to->declared == from->declared &&
        named_key_read_header(from->request.input, &blob).err == E_OK &&
        blob.version > to->request.current_version &&
        blob.version <= to->declared->newest_version) {
        return AWS_FAIL(error, "KMSInvalidState",
                        "the blob has version %" PRIu32
                        ", which is newer than the application file's current version",
                        blob.version);
    }
    return OK;
}

/* Rewrap keeps the plaintext in the node, but can change neither the key nor the context. */
static RC re_encrypt(struct job *job, struct aws_error *error) {
    struct job *first = arena_take(job->request.arena, sizeof(*first));
    ENSURE(first != NULL, NOMEM);
    *first =
        (struct job){ .x = job->x, .aws = job->aws, .request = *job->request.source, .next = job };
    TRY(prepare(first, error));
    TRY(prepare(job, error));
    TRY(check_direction(first, job, error));
    job->is_rewrap = span_equal(first->request.id.name, job->request.id.name) &&
                     span_equal(first->request.context, job->request.context);
    call_cluster(job->is_rewrap ? job : first);
    return OK;
}

/* Each key is its own alias. A child has none. */
static RC list_keys(struct job *job, struct aws_error *error) {
    _Static_assert(APP_KEY_COUNT_MAX <= AWS_MARKER_MAX, "every key must be within reach");
    const struct agent_options *o = options_of(job);
    const struct span only = job->request.id.name;
    TRY(only.len > 0 ? find_key(job, error) : OK);
    const size_t key_count = o->app != NULL ? o->app->key_count : o->keys.count;
    struct span *names = arena_take(job->request.arena, (key_count + 1) * sizeof(*names));
    ENSURE(names != NULL, NOMEM);
    size_t count = 0;
    for (size_t i = 0; i < key_count; i++) {
        const struct span name =
            o->app != NULL ? span_str(o->app->keys[i].name) : o->keys.at[i].name;
        if (aws_spec_of(o->app != NULL ? o->app->keys[i].type : o->keys.at[i].type) != NULL &&
            (only.len == 0 || span_equal(name, only))) {
            names[count++] = name;
        }
    }
    struct span body = SPAN_EMPTY;
    TRY(aws_response_list(&job->request, names, count, &body));
    respond(job->x, 200, body);
    return OK;
}

static RC generate_random(const struct job *job, struct aws_error *error) {
    uint8_t *bytes = arena_take(job->request.arena, job->request.random_len);
    ENSURE(bytes != NULL, NOMEM);
    TRY(random_bytes(bytes, job->request.random_len));
    const struct aws_result result = { .plaintext = { bytes, job->request.random_len } };
    struct span body = SPAN_EMPTY;
    TRY(aws_response_write(&job->request, &result, &body, error));
    respond(job->x, 200, body);
    return OK;
}

static RC serve(struct job *job, struct aws_error *error) {
    const enum aws_operation operation = job->request.operation;
    if (operation == AWS_LIST_KEYS || operation == AWS_LIST_ALIASES) {
        return list_keys(job, error);
    }
    if (operation == AWS_GENERATE_RANDOM) {
        return generate_random(job, error);
    }
    if (operation == AWS_RE_ENCRYPT) {
        return re_encrypt(job, error);
    }
    if (operation ==
        AWS_CREATE_KEY) { /* It then describes the new key, which shows that its version is enabled. */
        uint8_t random[CREATED_ID_BYTES];
        TRY(random_bytes(random, sizeof(random)));
        TRY(aws_created_make(&job->request, random, error));
    }
    TRY(prepare(job, error));
    call_cluster(job);
    return OK;
}

/* Returns a header's value, which is empty if the header is missing or repeated. */
static struct span header(const struct http_exchange *x, const char *name) {
    struct span value = SPAN_EMPTY;
    if (http_exchange_field(x, name, &value).err != E_OK) {
        return SPAN_EMPTY;
    }
    return value;
}

/* The port has no authentication. These checks keep out web pages, reverse proxies, and requests that an
 * application makes to a URL of an attacker's choice. */
static RC admit(const struct http_exchange *x, struct span target, struct aws_error *error) {
    static const char *const forwarding[] = { "Forwarded",         "Via",
                                              "X-Forwarded-For",   "X-Forwarded-Host",
                                              "X-Forwarded-Proto", "X-Real-IP" };
    if (!agent_is_local_request(x)) {
        return AWS_FAIL(error, "AccessDenied", AGENT_ONLY_LOCAL);
    }
    for (size_t i = 0; i < sizeof(forwarding) / sizeof(forwarding[0]); i++) {
        struct span value = SPAN_EMPTY;
        if (http_exchange_field(x, forwarding[i], &value).err != E_NOT_FOUND) {
            return AWS_FAIL(error, "AccessDenied",
                            "the request has the header %s; this port must not be behind a proxy",
                            forwarding[i]);
        }
    }
    const struct http_request *request = http_exchange_request(x);
    struct span type = header(x, "content-type");
    type.len -= text_find(type, ";").len; /* JSON is UTF-8, whatever the parameters say. */
    if (request->verb != HTTP_VERB_POST || request->query.len > 0 || target.len == 0 ||
        !text_is(text_trim(type), CONTENT_TYPE)) {
        return AWS_FAIL(
            error, "UnknownOperation",
            "a request must be POST / with X-Amz-Target and Content-Type: " CONTENT_TYPE);
    }
    return OK;
}

/* On success, the exchange has ended or waits for the cluster. */
static RC start(const struct agent_aws *aws, struct http_exchange *x, struct aws_error *error) {
    struct agent_upstream *upstream = aws->app->upstream;
    const struct span target = header(x, "x-amz-target");
    TRY(admit(x, target, error));
    const uint64_t app_id = atomic_load(&upstream->memory->app_id);
    if (app_id == 0 || !atomic_load(&upstream->memory->has_keys)) {
        const struct status *failure =
            upstream->options->app != NULL ? &aws->app->failure : &aws->creation->failure;
        const char *cause =
            agent_upstream_is_serving(upstream) ? failure->text : upstream->state.text;
        return FAIL(&error->why, UNAVAILABLE, "the agent's keys are not ready%s%s",
                    cause[0] == '\0' ? "" : ": ", cause);
    }
    struct job *job = arena_take(http_exchange_arena(x), sizeof(*job));
    ENSURE(job != NULL, NOMEM);
    *job = (struct job){ .x = x, .aws = aws, .request.arena = http_exchange_arena(x) };
    job->file = (struct aws_file){ upstream->options->app, find_declared };
    job->request.file = upstream->options->app != NULL ? &job->file : NULL;
    job->request.accepts_recipient = upstream->options->accepts_any_recipient;
    job->request.id.account = app_id;
    job->request.id.region = aws_region_of(header(x, "authorization"));
    TRY(aws_request_read(&job->request, target, http_exchange_request(x)->body, error));
    return serve(job, error);
}

static void handle(void *ctx, struct http_exchange *x) {
    struct aws_error error = { 0 };
    const struct rc rc = start(ctx, x, &error);
    if (rc.err != E_OK) {
        refuse(x, &error, rc);
    }
}

void agent_aws_add_routes(struct http_site *site, struct agent_aws *aws) {
    const struct http_route route = { .path = "/",
                                      .verbs = HTTP_VERB_BIT(GET) | HTTP_VERB_BIT(POST) |
                                               HTTP_VERB_BIT(PUT) | HTTP_VERB_BIT(DELETE),
                                      .body_bytes_max = BODY_BYTES_MAX,
                                      .is_cheap = true,
                                      .handle = handle,
                                      .ctx = aws };
    http_site_add(site, &route);
    site->has_message_field = true;
}
