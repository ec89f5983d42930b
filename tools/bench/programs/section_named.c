/* SPDX-License-Identifier: Apache-2.0 */
/* The server CPU of calls with named keys, at 50 connections. Encrypt and a MAC are compared with Get. A signature is
 * compared with Derive plus the signing function alone, which this process runs. A call with a new child key
 * is compared with the same call with its cached parent, and an imported key with a child. All take turns in each round. */
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "crypto/mbed.h"
#include "crypto/named_key.h"
#include "formats/wrapped_key.h"
#include "sections.h"

#define KEY_COUNT 1000
#define SAMPLE_APP_ID 1001

static const uint8_t master[KDF_MASTER_BYTES] = { 1 };
static const char *const environment[] = {
    "MASTER_SECRET_HEX=0100000000000000000000000000000000000000000000000000000000000000", NULL
};

static const struct subject {
    const char *name;
    enum workload_kind kind;
    enum named_key_type type;
} subjects[] = {
    { "xaes-256-gcm", WORKLOAD_ENCRYPT, NAMED_KEY_XAES_256_GCM },
    { "secp256k1", WORKLOAD_SIGN, NAMED_KEY_SECP256K1 },
    { "ed25519", WORKLOAD_SIGN, NAMED_KEY_ED25519 },
    { "p256", WORKLOAD_SIGN, NAMED_KEY_P256 },
    { "schnorr", WORKLOAD_SCHNORR, NAMED_KEY_SECP256K1 },
    { "taproot", WORKLOAD_TAPROOT, NAMED_KEY_SECP256K1 },
    { "hmac-sha256", WORKLOAD_MAC, NAMED_KEY_HMAC_SHA256 },
};

/* The figures of one subject, one for each round, in microseconds. */
struct row {
    double call_us[BENCH_ROUNDS_MAX];
    double child_us[BENCH_ROUNDS_MAX];
    double imported_us[BENCH_ROUNDS_MAX];
    double bare_us[BENCH_ROUNDS_MAX];
    double base_us[BENCH_ROUNDS_MAX]; /* What the call is compared with. */
};

static RC create_key(struct load_cfg cfg, struct workload work) {
    static struct load_result result;
    work.kind = WORKLOAD_CREATE_KEY;
    cfg.connection_count = 1;
    cfg.warmup_ms = 0;
    cfg.request_count = 1;
    result.requests = 0;
    return load_run(&cfg, &work, &result);
}

RC bench_create_key(struct load_cfg cfg, enum named_key_type type) {
    return create_key(cfg, (struct workload){ .key_type = type });
}

/* Makes `work` use an imported key, which *wrapped then holds. */
static RC import_key(const struct load_cfg *load, struct wrapped_key *wrapped,
                     struct workload *work) {
    AUTO(kdf_app_close) struct kdf_app app = { 0 };
    AUTO(named_key_close) struct named_key identity = { 0 };
    struct age_recipient recipient = { 0 };
    char name[32];
    (void)snprintf(name, sizeof(name), NAMED_KEY_IMPORT_PREFIX "%.16s",
                   named_key_type_name(work->key_type));
    const struct named_key_id id = { SAMPLE_APP_ID, span_str(name), work->key_type, 0, 1 };
    TRY(kdf_app_init(&app, master, id.app_id));
    TRY(named_key_derive_importer(&app, 0, &identity));
    memcpy(recipient.key, identity.public_key, sizeof(recipient.key));
    TRY(wrapped_key_seal(&recipient, &id, master, wrapped));
    work->wrapped = (struct span){ wrapped->bytes, wrapped->len };
    return create_key(*load, *work);
}

static RC measure_call(const struct load_cfg *load, struct workload work, double *out_us) {
    static struct load_result result;
    memset(&result, 0, sizeof(result));
    work.value_bytes = BENCH_VALUE_BYTES;
    work.key_count = KEY_COUNT;
    TRY(load_run(load, &work, &result));
    *out_us = bench_cpu_us(&result);
    return OK;
}

/* For Taproot too, the primitive is a BIP 340 signature with a key pair that is ready. */
static RC sign_bare(const struct subject *subject, const struct named_key *key, struct span input,
                    uint8_t signature[static NAMED_KEY_SIGNATURE_BYTES_MAX]) {
    size_t len = 0;
    struct schnorr_public signer;
    return subject->kind == WORKLOAD_SIGN ? named_key_sign(key, input, false, signature, &len)
                                          : schnorr_sign(&key->secret.secp256k1.internal, input,
                                                         input.ptr, signature, &signer);
}

static RC measure_bare(const struct bench *bench, const struct subject *subject, double *out_us) {
    AUTO(kdf_app_close) struct kdf_app app = { 0 };
    AUTO(named_key_close) struct named_key key = { 0 };
    uint8_t signature[NAMED_KEY_SIGNATURE_BYTES_MAX] = { 0 };
    uint8_t input[NAMED_KEY_DIGEST_BYTES] = { 0 };
    uint64_t began_ns = 0;
    uint64_t ended_ns = 0;
    uint64_t count = 0;
    TRY(kdf_app_init(&app, master, 1));
    TRY(named_key_derive(&app, &(struct named_key_id){ 1, SPAN_LIT("bench"), subject->type, 0, 1 },
                         &key));
    TRY(process_cpu_ns(getpid(), &began_ns));
    const uint64_t until_ms = clock_mono_ms() + bench->cfg->window_ms;
    do {
        TRY(sign_bare(subject, &key, (struct span){ input, sizeof(input) }, signature));
        memcpy(input, signature, sizeof(input));
        count++;
    } while (clock_mono_ms() < until_ms);
    TRY(process_cpu_ns(getpid(), &ended_ns));
    *out_us = (double)(ended_ns - began_ns) / 1000 / (double)count;
    return OK;
}

static RC measure(const struct bench *bench, const struct load_cfg *load,
                  const struct subject *subject, struct row *row) {
    const enum named_key_type type = subject->type;
    const bool signs = named_key_public_len(type) > 0;
    const struct workload call = { .kind = subject->kind, .key_type = type };
    const struct workload child = { .kind = call.kind, .key_type = type, .uses_children = true };
    const struct workload base = { .kind = signs ? WORKLOAD_DERIVE : WORKLOAD_GET };
    struct workload imported = call;
    struct wrapped_key wrapped = { 0 };
    TRY(bench_create_key(*load, type));
    TRY(signs ? import_key(load, &wrapped, &imported) : OK);
    for (uint64_t round = 0; round < bench->cfg->rounds; round++) {
        TRY(measure_call(load, base, &row->base_us[round]));
        TRY(measure_call(load, call, &row->call_us[round]));
        TRY(measure_call(load, child, &row->child_us[round]));
        TRY(signs ? measure_call(load, imported, &row->imported_us[round]) : OK);
        TRY(signs ? measure_bare(bench, subject, &row->bare_us[round]) : OK);
        row->base_us[round] += row->bare_us[round];
    }
    return OK;
}

static void report_variant(json_t *out, const char *name, const double *call_us,
                           const double *base_us, uint64_t rounds) {
    const double median_us = bench_median(call_us, rounds);
    json_t *variant = json_pack("{s:f}", "server_cpu_us", median_us);
    (void)printf("\n    %-12s %8.2f %8s %8.2f", name, median_us, "", bench_median(base_us, rounds));
    bench_report_ratios(variant, call_us, base_us, rounds);
    (void)json_object_set_new(out, name, variant);
}

static json_t *report(const struct row *row, const char *name, uint64_t rounds) {
    const double call_us = bench_median(row->call_us, rounds);
    const double bare_us = bench_median(row->bare_us, rounds);
    const double base_us = bench_median(row->base_us, rounds);
    json_t *out = json_pack("{s:f,s:f,s:f}", "server_cpu_us", call_us, "bare_cpu_us", bare_us,
                            "base_cpu_us", base_us);
    (void)printf("  %-14s %8.2f %8.2f %8.2f", name, call_us, bare_us, base_us);
    bench_report_ratios(out, row->call_us, row->base_us, rounds);
    report_variant(out, "child", row->child_us, row->call_us, rounds);
    if (row->imported_us[0] > 0) {
        report_variant(out, "imported", row->imported_us, row->child_us, rounds);
    }
    (void)fputc('\n', stdout);
    return out;
}

static RC run_named(struct bench *bench, const struct bench_node *node, json_t *out) {
    const struct load_cfg load = bench_load(bench, node);
    TRY(mbed_init());
    TRY(bench_fill(load, WORKLOAD_FRAMES, 0, KEY_COUNT));
    (void)printf("CPU in us at 50x1. The base is Derive plus bare for a signature, otherwise Get.\n"
                 "%25s %8s %8s   call to base: median (rounds)\n",
                 "call", "bare", "base");
    for (size_t i = 0; i < sizeof(subjects) / sizeof(subjects[0]); i++) {
        const char *name = subjects[i].name;
        struct row row = { 0 };
        TRY(measure(bench, &load, &subjects[i], &row));
        ENSURE(json_object_set_new(out, name, report(&row, name, bench->cfg->rounds)) == 0, NOMEM);
    }
    return OK;
}

RC section_named(struct bench *bench, json_t *out) {
    return bench_with_node(bench, &(struct bench_node_cfg){ .environment = environment }, out,
                           run_named);
}
