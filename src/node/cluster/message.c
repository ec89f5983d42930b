/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and converts the messages of Pull and GetDigest, and the state that members exchange
 * (message.h). */
#include "cluster/message.h"

#include <stdlib.h>

#include "cluster/record.h"

/* ---- In ---- */

static struct span span_of(ProtobufCBinaryData data) {
    return (struct span){ data.data, data.len };
}

static bool refuse_size(const char *field, size_t len, const char *allowed, struct status *why) {
    status_set(why, STATUS_INVALID_ARGUMENT, "%s: has %zu bytes; it must have %s", field, len,
               allowed);
    return false;
}

static bool refuse_nomem(struct status *why) {
    status_set(why, STATUS_RESOURCE_EXHAUSTED, "the message takes too much memory");
    return false;
}

/* 16 bytes and not all zero. */
static bool writer_in(ProtobufCBinaryData in, const char *field, uint8_t *out, struct status *why) {
    static const uint8_t none[STORE_WRITER_BYTES];
    if (in.len != STORE_WRITER_BYTES) {
        return refuse_size(field, in.len, "16", why);
    }
    memcpy(out, in.data, STORE_WRITER_BYTES);
    if (span_equal(span_of(in), (struct span){ none, sizeof(none) })) {
        status_set(why, STATUS_INVALID_ARGUMENT, "%s: must not be all zero", field);
        return false;
    }
    return true;
}

static bool address_in(ProtobufCBinaryData in, const char *field, struct wallet *out,
                       struct status *why) {
    if (in.len == WALLET_BYTES) {
        memcpy(out->bytes, in.data, WALLET_BYTES);
        return true;
    }
    return in.len == 0 || refuse_size(field, in.len, "0 or 20", why);
}

bool peer_cluster_in(const Novakms__V1__PeerState *in, struct adoption_cluster *out,
                     struct status *why) {
    out->chain_id = in->chain_id != 0 ? in->chain_id : out->chain_id;
    out->kms_app_id = in->kms_app_id != 0 ? in->kms_app_id : out->kms_app_id;
    out->kms_generations = (struct wallet){ 0 };
    return address_in(in->app_registry, "state.app_registry", &out->app_registry, why) &&
           address_in(in->kms_registry, "state.kms_registry", &out->kms_registry, why) &&
           address_in(in->generations_contract, "state.generations_contract", &out->kms_generations,
                      why);
}

const char *peer_cluster_fault(const struct state_shared *shared,
                               const struct adoption_cluster *named) {
    const struct adoption_cluster own = { .chain_id = shared->chain_id,
                                          .kms_app_id = shared->kms_app_id,
                                          .app_registry = shared->app_registry,
                                          .kms_registry = shared->kms_registry,
                                          .kms_generations = shared->kms_generations };
    const bool has_rotated =
        shared->requires_generations != NULL && atomic_load(shared->requires_generations);
    return adoption_cluster_fault(&own, named, shared->is_on_app_registry || has_rotated);
}

bool peer_state_in(const Novakms__V1__PeerState *in, struct replica_state *out,
                   struct status *why) {
    *out = (struct replica_state){ 0 };
    if (in == NULL) {
        status_set(why, STATUS_INVALID_ARGUMENT, "state: is missing");
        return false;
    }
    if (!writer_in(in->incarnation, "state.incarnation", out->incarnation, why)) {
        return false;
    }
    if (in->master_secret_hash.len != 0 && in->master_secret_hash.len != REPLICA_HASH_BYTES) {
        return refuse_size("state.master_secret_hash", in->master_secret_hash.len, "0 or 32", why);
    }
    if (in->master_secret_hash.len != 0) {
        memcpy(out->secret_hash, in->master_secret_hash.data, REPLICA_HASH_BYTES);
    }
    out->head_block = in->head_block;
    out->head_unix_ms = in->head_unix_ms;
    out->unix_ms = in->unix_ms;
    out->in_service = in->in_service;
    out->start_wait_ms = in->start_wait_ms;
    out->pulled_unix_ms = in->pulled_unix_ms;
    if (in->hold.len != 0 && in->hold.len != REPLICA_HOLD_BYTES) {
        return refuse_size("state.hold", in->hold.len, "0 or 16", why);
    }
    out->tells_hold = in->hold.len != 0;
    if (out->tells_hold) {
        memcpy(out->hold, in->hold.data, sizeof(out->hold));
    }
    if (in->generation_hash.len == REPLICA_HASH_BYTES) {
        memcpy(out->generation_hash, in->generation_hash.data, REPLICA_HASH_BYTES);
    } else if (in->generation_hash.len != 0) {
        return refuse_size("state.generation_hash", in->generation_hash.len, "0 or 32", why);
    }
    return peer_cluster_in(in, &out->cluster, why) &&
           peer_voter_set_in(in->council, &out->voter_set, why);
}

static int compare_entries(const void *a, const void *b) {
    const struct store_known_entry *x = a;
    const struct store_known_entry *y = b;
    return span_compare((struct span){ x->writer, STORE_WRITER_BYTES },
                        (struct span){ y->writer, STORE_WRITER_BYTES });
}

/* Sorts the entries, whose order has no meaning, to find duplicate writers. */
static bool entries_differ(struct store_known_entry *entries, size_t count, const char *field,
                           struct status *why) {
    if (count > 1) {
        qsort(entries, count, sizeof(entries[0]), compare_entries);
    }
    for (size_t i = 1; i < count; i++) {
        if (compare_entries(&entries[i - 1], &entries[i]) == 0) {
            status_set(why, STATUS_INVALID_ARGUMENT, "%s: names a writer twice", field);
            return false;
        }
    }
    return true;
}

/* A version vector's field name and size limit. */
struct known_rule {
    const char *field;
    size_t count_max;
};

/* NULL is the empty vector. */
static bool known_in(const Novakms__V1__Known *in, struct known_rule rule, struct arena *arena,
                     struct store_known *out, struct status *why) {
    *out = (struct store_known){ 0 };
    if (in == NULL) {
        return true;
    }
    if (in->n_entries > rule.count_max) {
        status_set(why, STATUS_INVALID_ARGUMENT, "%s: has %zu entries; at most %zu are allowed",
                   rule.field, in->n_entries, rule.count_max);
        return false;
    }
    struct store_known_entry *entries = arena_take(arena, (in->n_entries + 1) * sizeof(*entries));
    if (entries == NULL) {
        return refuse_nomem(why);
    }
    for (size_t i = 0; i < in->n_entries; i++) {
        if (!writer_in(in->entries[i]->writer, rule.field, entries[i].writer, why)) {
            return false;
        }
        entries[i].hlc = in->entries[i]->hlc;
    }
    *out = (struct store_known){ entries, in->n_entries, in->rest_hlc };
    return entries_differ(entries, in->n_entries, rule.field, why);
}

static bool heard_in(Novakms__V1__MemberIncarnation *const *in, size_t count, struct arena *arena,
                     const struct replica_heard **out, struct status *why) {
    if (count > REPLICA_HEARD_COUNT_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "heard: has %zu entries; at most %u are allowed",
                   count, REPLICA_HEARD_COUNT_MAX);
        return false;
    }
    struct replica_heard *heard = arena_take(arena, (count + 1) * sizeof(*heard));
    if (heard == NULL) {
        return refuse_nomem(why);
    }
    for (size_t i = 0; i < count; i++) {
        heard[i] = (struct replica_heard){ 0 };
        if (in[i]->wallet.len != WALLET_BYTES) {
            return refuse_size("heard.wallet", in[i]->wallet.len, "20", why);
        }
        memcpy(heard[i].wallet.bytes, in[i]->wallet.data, WALLET_BYTES);
        if (in[i]->incarnation.len != 0 &&
            !writer_in(in[i]->incarnation, "heard.incarnation", heard[i].incarnation, why)) {
            return false;
        }
    }
    *out = heard;
    return true;
}

bool peer_pull_request_in(const Novakms__V1__PullRequest *in, const struct peer_limits *limits,
                          struct arena *arena, struct replica_request *out, struct status *why) {
    *out = (struct replica_request){
        .since = in->since, .follow = in->follow, .bytes_max = in->bytes_max, .wait_ms = in->wait_ms
    };
    if (!peer_state_in(in->state, &out->state, why)) {
        return false;
    }
    if (in->responder_incarnation.len != 0 &&
        !writer_in(in->responder_incarnation, "responder_incarnation", out->responder_incarnation,
                   why)) {
        return false;
    }
    if (in->wait_ms > REPLICA_WAIT_MS_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "wait_ms: is %u; it must be at most %u",
                   in->wait_ms, REPLICA_WAIT_MS_MAX);
        return false;
    }
    out->heard_count = in->n_heard;
    return known_in(in->known, (struct known_rule){ "known", limits->known_count_max }, arena,
                    &out->known, why) &&
           heard_in(in->heard, in->n_heard, arena, &out->heard, why);
}

static bool refuse_records(size_t idx, const char *what, struct status *why) {
    status_set(why, STATUS_INVALID_ARGUMENT, "records: number %zu %s", idx + 1, what);
    return false;
}

/* The store validates each record's fields, and refuses only that record. */
static bool part_in(ProtobufCBinaryData in, size_t count_max, struct peer_page *out,
                    struct status *why) {
    struct reader r = { in.data, in.len };
    while (r.len > 0) {
        if (out->count == count_max) {
            return refuse_records(out->count, "is one more than record_count", why);
        }
        struct replica_record *record = &out->records[out->count];
        record->is_forged = false;
        struct rc rc = peer_record_read(&r, &record->remote);
        if (rc.err != E_OK) {
            return refuse_records(
                out->count, rc.err == E_TRUNCATED ? "is truncated" : "has unknown flags", why);
        }
        out->count++;
    }
    return true;
}

static bool records_in(const Novakms__V1__PullResponse *in, const struct peer_limits *limits,
                       struct arena *arena, struct peer_page *out, struct status *why) {
    if (in->record_count > limits->record_count_max) {
        status_set(why, STATUS_INVALID_ARGUMENT, "record_count: is %u; it must be at most %zu",
                   in->record_count, limits->record_count_max);
        return false;
    }
    out->records = arena_take(arena, (in->record_count + 1) * sizeof(*out->records));
    if (out->records == NULL) {
        return refuse_nomem(why);
    }
    for (size_t i = 0; i < in->n_records; i++) {
        if (!part_in(in->records[i], in->record_count, out, why)) {
            return false;
        }
    }
    return out->count == in->record_count ||
           refuse_records(out->count, "is missing: record_count says that it is there", why);
}

bool peer_page_in(const Novakms__V1__PullResponse *in, const struct peer_limits *limits,
                  struct arena *arena, struct peer_page *out, struct status *why) {
    *out = (struct peer_page){ 0 };
    struct replica_page *page = &out->page;
    if (!peer_state_in(in->state, &page->state, why) ||
        !writer_in(in->requester_incarnation, "requester_incarnation", page->requester_incarnation,
                   why)) {
        return false;
    }
    page->from = in->from;
    page->next = in->next;
    page->more = in->more;
    page->reset = in->reset;
    page->last = in->last;
    page->newcomer = in->newcomer;
    page->heard_count = in->n_heard;
    return known_in(in->known, (struct known_rule){ "known", limits->known_count_max }, arena,
                    &page->known, why) &&
           known_in(in->floor, (struct known_rule){ "floor", limits->known_count_max }, arena,
                    &page->floor, why) &&
           heard_in(in->heard, in->n_heard, arena, &page->heard, why) &&
           records_in(in, limits, arena, out, why);
}

static bool digest_in(const Novakms__V1__AppDigest *in, struct replica_digest *out,
                      struct status *why) {
    if (in->digest.len != PEER_DIGEST_BYTES) {
        return refuse_size("apps.digest", in->digest.len, "16", why);
    }
    struct reader r = { in->digest.data, in->digest.len };
    struct rc rc = read_u64(&r, &out->digest.high);
    if (rc.err == E_OK) {
        rc = read_u64(&r, &out->digest.low);
    }
    ASSERT(rc.err == E_OK); /* 16 bytes are two numbers. */
    out->app_id = in->app_id;
    return true;
}

bool peer_digests_in(const Novakms__V1__GetDigestResponse *in, const struct peer_limits *limits,
                     struct arena *arena, struct peer_digests *out, struct status *why) {
    *out = (struct peer_digests){ .more = in->more };
    if (!peer_state_in(in->state, &out->state, why) ||
        !known_in(in->known, (struct known_rule){ "known", limits->known_count_max }, arena,
                  &out->known, why)) {
        return false;
    }
    if (in->n_apps > REPLICA_DIGEST_APP_COUNT_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "apps: has %zu entries; at most %u are allowed",
                   in->n_apps, REPLICA_DIGEST_APP_COUNT_MAX);
        return false;
    }
    out->digests = arena_take(arena, (in->n_apps + 1) * sizeof(*out->digests));
    if (out->digests == NULL) {
        return refuse_nomem(why);
    }
    for (size_t i = 0; i < in->n_apps; i++) {
        if (!digest_in(in->apps[i], &out->digests[i], why)) {
            return false;
        }
        if (i > 0 && out->digests[i].app_id <= out->digests[i - 1].app_id) {
            status_set(why, STATUS_INVALID_ARGUMENT, "apps: must be in the order of their ids");
            return false;
        }
    }
    out->count = in->n_apps;
    return true;
}

/* ---- Out ---- */

/* Wraps read-only bytes for protobuf-c. */
static ProtobufCBinaryData bytes_of(const uint8_t *ptr, size_t len) {
    return (ProtobufCBinaryData){ len, (uint8_t *)(uintptr_t)ptr };
}

static ProtobufCBinaryData address_out(const struct wallet *address) {
    return bytes_of(address->bytes, wallet_is_zero(address) ? 0 : WALLET_BYTES);
}

RC peer_state_out(const struct replica_state *state, struct arena *arena,
                  Novakms__V1__PeerState **out) {
    struct {
        Novakms__V1__PeerState message;
        Novakms__V1__Council voter_set;
        struct replica_state copy;
    } *made = arena_take(arena, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    static const uint8_t none[REPLICA_HASH_BYTES];
    novakms__v1__peer_state__init(&made->message);
    made->copy = *state;
    made->message.incarnation = bytes_of(made->copy.incarnation, STORE_WRITER_BYTES);
    if (!span_equal((struct span){ state->secret_hash, REPLICA_HASH_BYTES },
                    (struct span){ none, sizeof(none) })) {
        made->message.master_secret_hash = bytes_of(made->copy.secret_hash, REPLICA_HASH_BYTES);
    }
    made->message.head_block = state->head_block;
    made->message.head_unix_ms = state->head_unix_ms;
    made->message.unix_ms = state->unix_ms;
    made->message.in_service = state->in_service;
    made->message.start_wait_ms = state->start_wait_ms;
    made->message.pulled_unix_ms = state->pulled_unix_ms;
    if (state->tells_hold) {
        made->message.hold = bytes_of(made->copy.hold, REPLICA_HOLD_BYTES);
    }
    made->message.chain_id = state->cluster.chain_id;
    made->message.kms_app_id = state->cluster.kms_app_id;
    made->message.app_registry = address_out(&made->copy.cluster.app_registry);
    made->message.kms_registry = address_out(&made->copy.cluster.kms_registry);
    made->message.generations_contract = address_out(&made->copy.cluster.kms_generations);
    if (!span_is_zero((struct span){ state->generation_hash, REPLICA_HASH_BYTES })) {
        made->message.generation_hash = bytes_of(made->copy.generation_hash, REPLICA_HASH_BYTES);
    }
    if (state->voter_set.is_told) {
        peer_voter_set_out(&made->copy.voter_set, &made->voter_set);
        made->message.council = &made->voter_set;
    }
    *out = &made->message;
    return OK;
}

RC peer_known_out(const struct store_known *known, struct arena *arena, Novakms__V1__Known **out) {
    Novakms__V1__Known *message = arena_take(arena, sizeof(*message));
    Novakms__V1__KnownEntry *entries = arena_take(arena, (known->count + 1) * sizeof(*entries));
    Novakms__V1__KnownEntry **list = arena_take(arena, (known->count + 1) * sizeof(entries));
    ENSURE(message != NULL && entries != NULL && list != NULL, NOMEM);
    novakms__v1__known__init(message);
    for (size_t i = 0; i < known->count; i++) {
        novakms__v1__known_entry__init(&entries[i]);
        entries[i].writer = bytes_of(known->entries[i].writer, STORE_WRITER_BYTES);
        entries[i].hlc = known->entries[i].hlc;
        list[i] = &entries[i];
    }
    message->n_entries = known->count;
    message->entries = list;
    message->rest_hlc = known->rest_hlc;
    *out = message;
    return OK;
}

RC peer_heard_out(const struct replica_heard *heard, size_t count, struct arena *arena,
                  Novakms__V1__MemberIncarnation ***out, size_t *out_count) {
    static const uint8_t none[STORE_WRITER_BYTES];
    Novakms__V1__MemberIncarnation *messages = arena_take(arena, (count + 1) * sizeof(*messages));
    Novakms__V1__MemberIncarnation **list = arena_take(arena, (count + 1) * sizeof(messages));
    ENSURE(messages != NULL && list != NULL, NOMEM);
    for (size_t i = 0; i < count; i++) {
        novakms__v1__member_incarnation__init(&messages[i]);
        messages[i].wallet = bytes_of(heard[i].wallet.bytes, WALLET_BYTES);
        if (!span_equal((struct span){ heard[i].incarnation, STORE_WRITER_BYTES },
                        (struct span){ none, sizeof(none) })) {
            messages[i].incarnation = bytes_of(heard[i].incarnation, STORE_WRITER_BYTES);
        }
        list[i] = &messages[i];
    }
    *out = list;
    *out_count = count;
    return OK;
}

RC peer_pull_request_out(const struct replica_request *request, struct arena *arena,
                         Novakms__V1__PullRequest **out) {
    static const uint8_t none[STORE_WRITER_BYTES];
    Novakms__V1__PullRequest *message = arena_take(arena, sizeof(*message));
    ENSURE(message != NULL, NOMEM);
    novakms__v1__pull_request__init(message);
    TRY(peer_state_out(&request->state, arena, &message->state));
    TRY(peer_known_out(&request->known, arena, &message->known));
    TRY(peer_heard_out(request->heard, request->heard_count, arena, &message->heard,
                       &message->n_heard));
    if (!span_equal((struct span){ request->responder_incarnation, STORE_WRITER_BYTES },
                    (struct span){ none, sizeof(none) })) {
        message->responder_incarnation =
            bytes_of(request->responder_incarnation, STORE_WRITER_BYTES);
    }
    message->since = request->since;
    message->follow = request->follow;
    message->bytes_max = request->bytes_max;
    message->wait_ms = request->wait_ms;
    *out = message;
    return OK;
}
