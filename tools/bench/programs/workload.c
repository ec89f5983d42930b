/* SPDX-License-Identifier: Apache-2.0 */
#include "workload.h"

#include <stdio.h>

#include "etcd.h"
#include "novakms/v1/keys.pb-c.h"
#include "novakms/v1/kms.pb-c.h"
#include "wire/method.h"

#define BATCH_ITEMS 4

/* Indices of KmsService's methods in kms.proto. */
enum method_idx {
    DERIVE,
    PUT,
    GET,
    DELETE,
    LIST,
    BATCH_DERIVE,
    BATCH_GET,
    BATCH_PUT,
    WHO_AM_I,
    PUT_IF
};

/* And of KeyService's in keys.proto. */
enum key_method_idx { CREATE_KEY = 0, ENCRYPT = 5, SIGN = 12, SIGN_SCHNORR = 17, COMPUTE_MAC = 19 };

/* What the requests of MIXED cycle through. */
static const enum method_idx mix[] = { PUT, GET,          DERIVE,    PUT,       GET,   LIST,
                                       GET, BATCH_DERIVE, BATCH_PUT, BATCH_GET, DELETE };

/* One request's ingredients. */
struct parts {
    char name[BATCH_ITEMS][WORKLOAD_KEY_BYTES];
    uint8_t value[WORKLOAD_VALUE_BYTES_MAX];
    size_t value_len;
    Novakms__V1__Durability durability;
};

const char *workload_name(enum workload_kind kind) {
    switch (kind) {
    case WORKLOAD_DERIVE:
        return "Derive";
    case WORKLOAD_GET:
        return "Get";
    case WORKLOAD_PUT:
        return "Put";
    case WORKLOAD_MIXED:
        return "mixed";
    case WORKLOAD_QUORUM_PUT:
        return "quorum-put";
    case WORKLOAD_PUT_IF:
        return "put-if";
    case WORKLOAD_ETCD_PUT:
        return "etcd-put";
    case WORKLOAD_ETCD_TXN:
        return "etcd-txn";
    case WORKLOAD_CREATE_KEY:
        return "CreateKey";
    case WORKLOAD_ENCRYPT:
        return "Encrypt";
    case WORKLOAD_SIGN:
        return "Sign";
    case WORKLOAD_SCHNORR:
    case WORKLOAD_TAPROOT:
        return "SignSchnorr";
    case WORKLOAD_MAC:
        return "ComputeMac";
    }
    return "?";
}

/* SplitMix64 (Steele, Lea and Flood, 2014): spreads a counter over all 64 bits. */
static uint64_t scramble(uint64_t x) {
    x += 0x9e3779b97f4a7c15;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
    x = (x ^ x >> 27) * 0x94d049bb133111eb;
    return x ^ x >> 31;
}

static ProtobufCBinaryData text_field(char *text) {
    return (ProtobufCBinaryData){ strlen(text), (uint8_t *)text };
}

void workload_key(const struct workload *w, uint64_t n, char out[static WORKLOAD_KEY_BYTES]) {
    uint64_t key = w->key_count == 0 ? n : (w->in_order ? n : scramble(n)) % w->key_count;
    (void)snprintf(out, WORKLOAD_KEY_BYTES, "bench/%012llu", (unsigned long long)key);
}

static void fill_parts(const struct workload *w, struct parts *parts) {
    for (size_t i = 0; i < (w->kind == WORKLOAD_MIXED ? BATCH_ITEMS : 1); i++) {
        workload_key(w, w->sequence + i, parts->name[i]);
    }
    parts->value_len = w->value_bytes;
    parts->durability = w->kind == WORKLOAD_QUORUM_PUT ? NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM
                                                       : NOVAKMS__V1__DURABILITY__DURABILITY_LOCAL;
    memset(parts->value, (int)(w->sequence & 0xff), parts->value_len);
}

static RC pack_for(const ProtobufCServiceDescriptor *service, unsigned idx, const void *message,
                   struct workload_call *out) {
    static uint8_t bytes[WORKLOAD_REQUEST_BYTES_MAX];
    struct span name = SPAN_EMPTY;
    *out = (struct workload_call){ .path = "/" };
    TRY(method_name(service, idx, out->path + 1, &name));
    ENSURE(protobuf_c_message_get_packed_size(message) <= sizeof(bytes), TOO_BIG);
    out->message = (struct span){ bytes, protobuf_c_message_pack(message, bytes) };
    return OK;
}

static RC pack(enum method_idx idx, const void *message, struct workload_call *out) {
    return pack_for(&novakms__v1__kms_service__descriptor, idx, message, out);
}

/* A key is named after its type. */
static RC request_named(const struct workload *w, struct parts *parts, struct workload_call *out) {
    const ProtobufCServiceDescriptor *service = &novakms__v1__key_service__descriptor;
    char *name = (char *)(uintptr_t)named_key_type_name(w->key_type);
    const ProtobufCBinaryData wrapped = { w->wrapped.len, (uint8_t *)(uintptr_t)w->wrapped.ptr };
    char imported[32];
    if (wrapped.len > 0) {
        (void)snprintf(imported, sizeof(imported), NAMED_KEY_IMPORT_PREFIX "%.16s", name);
        name = imported;
    }
    if (w->kind == WORKLOAD_CREATE_KEY) {
        Novakms__V1__CreateKeyRequest create;
        novakms__v1__create_key_request__init(&create);
        create.name = name;
        create.type = (Novakms__V1__KeyType)w->key_type;
        return pack_for(service, CREATE_KEY, &create, out);
    }
    char child[64];
    if (w->uses_children) {
        (void)snprintf(child, sizeof(child), "%.16s#%llu", name, (unsigned long long)w->sequence);
        name = child;
    }
    memcpy(parts->value, &w->sequence, sizeof(w->sequence));
    if (w->kind == WORKLOAD_ENCRYPT) {
        Novakms__V1__EncryptRequest encrypt;
        novakms__v1__encrypt_request__init(&encrypt);
        encrypt.name = name;
        encrypt.plaintext = (ProtobufCBinaryData){ parts->value_len, parts->value };
        return pack_for(service, ENCRYPT, &encrypt, out);
    }
    if (w->kind == WORKLOAD_MAC) {
        Novakms__V1__ComputeMacRequest mac;
        novakms__v1__compute_mac_request__init(&mac);
        mac.name = name;
        mac.message = (ProtobufCBinaryData){ parts->value_len, parts->value };
        return pack_for(service, COMPUTE_MAC, &mac, out);
    }
    if (w->kind != WORKLOAD_SIGN) {
        Novakms__V1__SignSchnorrRequest schnorr;
        novakms__v1__sign_schnorr_request__init(&schnorr);
        schnorr.name = name;
        schnorr.wrapped_key = wrapped;
        schnorr.version = 1;
        schnorr.digest = (ProtobufCBinaryData){ 32, parts->value };
        schnorr.is_taproot = w->kind == WORKLOAD_TAPROOT;
        return pack_for(service, SIGN_SCHNORR, &schnorr, out);
    }
    Novakms__V1__SignRequest sign;
    novakms__v1__sign_request__init(&sign);
    sign.name = name;
    sign.wrapped_key = wrapped;
    sign.version = 1;
    sign.input = (ProtobufCBinaryData){ 32, parts->value };
    return pack_for(service, SIGN, &sign, out);
}

static RC request_derive(struct parts *parts, struct workload_call *out) {
    Novakms__V1__DeriveRequest message = NOVAKMS__V1__DERIVE_REQUEST__INIT;
    message.path = text_field(parts->name[0]);
    message.length = 32;
    return pack(DERIVE, &message, out);
}

static RC request_put(struct parts *parts, struct workload_call *out) {
    Novakms__V1__PutRequest message = NOVAKMS__V1__PUT_REQUEST__INIT;
    message.key = text_field(parts->name[0]);
    message.value = (ProtobufCBinaryData){ parts->value_len, parts->value };
    message.durability = parts->durability;
    return pack(PUT, &message, out);
}

static RC request_put_if(struct parts *parts, struct workload_call *out) {
    Novakms__V1__PutIfRequest message = NOVAKMS__V1__PUT_IF_REQUEST__INIT;
    message.key = text_field(parts->name[0]);
    message.value = (ProtobufCBinaryData){ parts->value_len, parts->value };
    message.condition = NOVAKMS__V1__CONDITION__CONDITION_ABSENT;
    return pack(PUT_IF, &message, out);
}

static RC request_get(struct parts *parts, struct workload_call *out) {
    Novakms__V1__GetRequest message = NOVAKMS__V1__GET_REQUEST__INIT;
    message.key = text_field(parts->name[0]);
    return pack(GET, &message, out);
}

static RC request_delete(struct parts *parts, struct workload_call *out) {
    Novakms__V1__DeleteRequest message = NOVAKMS__V1__DELETE_REQUEST__INIT;
    message.key = text_field(parts->name[0]);
    return pack(DELETE, &message, out);
}

static RC request_list(struct parts *parts, struct workload_call *out) {
    Novakms__V1__ListRequest message = NOVAKMS__V1__LIST_REQUEST__INIT;
    message.prefix = text_field(parts->name[0]);
    message.prefix.len -= 2; /* Up to a hundred keys share it. */
    return pack(LIST, &message, out);
}

static RC request_batch_derive(struct parts *parts, struct workload_call *out) {
    Novakms__V1__DeriveRequest items[BATCH_ITEMS];
    Novakms__V1__DeriveRequest *refs[BATCH_ITEMS];
    for (size_t i = 0; i < BATCH_ITEMS; i++) {
        items[i] = (Novakms__V1__DeriveRequest)NOVAKMS__V1__DERIVE_REQUEST__INIT;
        items[i].path = text_field(parts->name[i]);
        refs[i] = &items[i];
    }
    Novakms__V1__BatchDeriveRequest message = NOVAKMS__V1__BATCH_DERIVE_REQUEST__INIT;
    message.items = refs;
    message.n_items = BATCH_ITEMS;
    return pack(BATCH_DERIVE, &message, out);
}

static RC request_batch_get(struct parts *parts, struct workload_call *out) {
    ProtobufCBinaryData keys[BATCH_ITEMS];
    for (size_t i = 0; i < BATCH_ITEMS; i++) {
        keys[i] = text_field(parts->name[i]);
    }
    Novakms__V1__BatchGetRequest message = NOVAKMS__V1__BATCH_GET_REQUEST__INIT;
    message.keys = keys;
    message.n_keys = BATCH_ITEMS;
    return pack(BATCH_GET, &message, out);
}

static RC request_batch_put(struct parts *parts, struct workload_call *out) {
    Novakms__V1__BatchPutEntry entries[BATCH_ITEMS];
    Novakms__V1__BatchPutEntry *refs[BATCH_ITEMS];
    for (size_t i = 0; i < BATCH_ITEMS; i++) {
        entries[i] = (Novakms__V1__BatchPutEntry)NOVAKMS__V1__BATCH_PUT_ENTRY__INIT;
        entries[i].key = text_field(parts->name[i]);
        entries[i].value = (ProtobufCBinaryData){ parts->value_len, parts->value };
        entries[i].ttl_ms = i == 0 ? 1000 : 0;
        refs[i] = &entries[i];
    }
    Novakms__V1__BatchPutRequest message = NOVAKMS__V1__BATCH_PUT_REQUEST__INIT;
    message.entries = refs;
    message.n_entries = BATCH_ITEMS;
    return pack(BATCH_PUT, &message, out);
}

typedef RC (*request_fn)(struct parts *parts, struct workload_call *out);

static const request_fn requests[] = {
    [DERIVE] = request_derive,
    [PUT] = request_put,
    [GET] = request_get,
    [DELETE] = request_delete,
    [LIST] = request_list,
    [BATCH_DERIVE] = request_batch_derive,
    [BATCH_GET] = request_batch_get,
    [BATCH_PUT] = request_batch_put,
    [PUT_IF] = request_put_if,
};

static enum method_idx method_of(const struct workload *w) {
    switch (w->kind) {
    case WORKLOAD_GET:
        return GET;
    case WORKLOAD_PUT:
    case WORKLOAD_QUORUM_PUT:
    case WORKLOAD_ETCD_PUT:
        return PUT;
    case WORKLOAD_PUT_IF:
    case WORKLOAD_ETCD_TXN:
        return PUT_IF;
    case WORKLOAD_MIXED:
        return mix[w->sequence % (sizeof(mix) / sizeof(mix[0]))];
    case WORKLOAD_DERIVE:
    case WORKLOAD_CREATE_KEY:
    case WORKLOAD_ENCRYPT:
    case WORKLOAD_SIGN:
    case WORKLOAD_SCHNORR:
    case WORKLOAD_TAPROOT:
    case WORKLOAD_MAC:
        break;
    }
    return DERIVE;
}

RC workload_next(struct workload *w, struct workload_call *out) {
    ENSURE(w->value_bytes <= WORKLOAD_VALUE_BYTES_MAX, TOO_BIG);
    struct parts parts;
    fill_parts(w, &parts);
    enum method_idx idx = method_of(w);
    w->sequence++;
    if (workload_is_etcd(w->kind)) {
        const struct span value = { parts.value, parts.value_len };
        return etcd_request(idx == PUT_IF, span_str(parts.name[0]), value, out);
    }
    return named_key_is_type(w->key_type) ? request_named(w, &parts, out)
                                          : requests[idx](&parts, out);
}
