/* SPDX-License-Identifier: Apache-2.0 */
#include "self_test/checks.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "attestation/attestation.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/secret.h"
#include "nitro/clock.h"
#include "nitro/nsm.h"
#include "nitro/vsock.h"

#define PCR_COUNT 4 /* The image's three, and that of the host's IAM role. */
#define CLOCK_STEP_MS 60000
#define CLOCK_TOLERANCE_MS 1000
#define LOCKED_MIB 64 /* More than any default limit. */
#define RNG_PATH "/sys/class/misc/hw_random/rng_current"

/* Sets the report's text for a check that has passed. */
#define PASS(text, ...) (status_set((text), STATUS_OK, __VA_ARGS__), OK)

struct state {
    struct self_test_report *report;
    struct nsm_response response;
    struct span document; /* Empty unless the module has returned one. Borrows from response. */
};

static void close_fd(const int *fd) {
    if (*fd >= 0) {
        (void)close(*fd);
    }
}

static RC report_facts(struct state *state, const struct attestation_document *document) {
    for (int idx = 0; idx < PCR_COUNT; idx++) {
        char text[HEX_TEXT_BYTES(ATTESTATION_PCR_BYTES)];
        ENSURE(document->pcrs[idx].len == ATTESTATION_PCR_BYTES, MALFORMED);
        hex_encode(document->pcrs[idx], text);
        self_test_report_line(state->report, "fact pcr%d %s", idx, text);
    }
    self_test_report_line(state->report, "fact time %" PRIu64, document->created_unix_ms);
    return OK;
}

/* All three fields have the largest size that the runtime may send. */
static RC check_device(struct state *state, struct status *text) {
    uint8_t fields[3][NSM_FIELD_BYTES_MAX];
    for (size_t idx = 0; idx < 3; idx++) {
        memset(fields[idx], (int)idx, sizeof(fields[idx]));
        memcpy(fields[idx], state->report->challenge, SHA256_BYTES);
    }
    struct nsm_claims claims = { .user_data = { fields[0], sizeof(fields[0]) },
                                 .nonce = { fields[1], sizeof(fields[1]) },
                                 .public_key = { fields[2], sizeof(fields[2]) } };
    struct span bytes = SPAN_EMPTY;
    struct attestation_document document;
    uint64_t began_at_ms = clock_mono_ms();
    TRY(nsm_attest(&claims, &state->response, &bytes, text));
    uint64_t duration_ms = clock_mono_ms() - began_at_ms;
    TRY(attestation_parse(bytes, &document, text));
    if (!span_equal(document.user_data, claims.user_data) ||
        !span_equal(document.nonce, claims.nonce) ||
        !span_equal(document.public_key, claims.public_key)) {
        return FAIL(text, MALFORMED, "the document lacks the requested user data, nonce or key");
    }
    TRY(report_facts(state, &document));
    state->document = bytes;
    return PASS(text, "a document of %zu bytes in %" PRIu64 " ms", bytes.len, duration_ms);
}

static int64_t boot_unix_ms(void) {
    return (int64_t)clock_unix_ms() - (int64_t)clock_mono_ms();
}

/* Makes the clock wrong, and then corrects it as the runtime does. */
static RC check_clock_set(struct state *state, struct status *text) {
    (void)state;
    int64_t before_ms = boot_unix_ms();
    TRY(nitro_clock_step(CLOCK_STEP_MS, text));
    int64_t moved_ms = boot_unix_ms() - before_ms;
    struct nitro_clock_sample sample;
    TRY(nitro_clock_measure(&sample, text));
    TRY(nitro_clock_step(sample.offset_ms, text));
    if (llabs(moved_ms - CLOCK_STEP_MS) > CLOCK_TOLERANCE_MS) {
        return FAIL(text, IO, "a step of %d ms moved the clock by %" PRId64 " ms", CLOCK_STEP_MS,
                    moved_ms);
    }
    uint64_t uncertain_ms = sample.duration_ms;
    TRY(nitro_clock_measure(&sample, text));
    if ((uint64_t)llabs(sample.offset_ms) > CLOCK_TOLERANCE_MS + uncertain_ms) {
        return FAIL(text, IO, "the offset is %" PRId64 " ms after a correction", sample.offset_ms);
    }
    TRY(nitro_clock_slew(1, text));
    return PASS(text, "stepped, corrected and slewed; the offset is now %" PRId64 " ms",
                sample.offset_ms);
}

static RC check_clock_read(struct state *state, struct status *text) {
    (void)state;
    struct nitro_clock_sample sample;
    TRY(nitro_clock_measure(&sample, text));
    return PASS(text,
                "after boot, the module was %" PRId64 " ms ahead of the kernel (within %" PRIu64
                " ms)",
                sample.offset_ms, sample.duration_ms);
}

/* The policy has no root, which means AWS's, in every build. */
static RC check_signature(struct state *state, struct status *text) {
    struct attestation_policy policy = { .now_unix_ms = clock_unix_ms() };
    struct attestation_report found;
    struct rc rc = attestation_verify(state->document, &policy, &found, text);
    if (rc.err != E_OK && found.failed == ATTESTATION_STEP_ROOT) {
        char root[HEX_TEXT_BYTES(ATTESTATION_ROOT_BYTES)];
        hex_encode((struct span){ found.root, sizeof(found.root) }, root);
        return FAIL(text, BAD_AUTH, "AWS has not signed the document: its root is %s", root);
    }
    TRY(rc);
    return PASS(text, "%zu certificates lead to AWS's root; no debug mode",
                found.document.bundle_count + 1);
}

static RC check_entropy(struct state *state, struct status *text) {
    (void)state;
    uint8_t bytes[2][32] = { 0 };
    TRY(nsm_random(bytes[0], sizeof(bytes[0]), text));
    TRY(nsm_random(bytes[1], sizeof(bytes[1]), text));
    if (secret_equal(bytes[0], bytes[1], sizeof(bytes[0]))) {
        return FAIL(text, IO, "the module returned the same random bytes twice");
    }
    return PASS(text, "the module returns random bytes");
}

static RC check_kernel_entropy(struct state *state, struct status *text) {
    (void)state;
    char name[64] = "";
    FILE *file = fopen(RNG_PATH, "re");
    if (file == NULL) {
        return FAIL(text, IO, "cannot open " RNG_PATH ": error %d", errno);
    }
    bool has_name = fgets(name, sizeof(name), file) != NULL;
    (void)fclose(file);
    name[strcspn(name, "\n")] = '\0';
    if (!has_name || strcmp(name, "nsm-hwrng") != 0) {
        return FAIL(text, IO, "the kernel's hardware source is '%s', not nsm-hwrng", name);
    }
    uint8_t byte = 0;
    uint64_t began_at_ms = clock_mono_ms();
    if (getrandom(&byte, 1, 0) != 1) {
        return FAIL(text, IO, "getrandom failed: error %d", errno);
    }
    return PASS(text, "nsm-hwrng feeds the kernel; getrandom took %" PRIu64 " ms",
                clock_mono_ms() - began_at_ms);
}

/* The node needs the unlimited limit, because it drops root. */
static RC check_locked_memory(struct state *state, struct status *text) {
    (void)state;
    struct rlimit unlimited = { RLIM_INFINITY, RLIM_INFINITY };
    if (setrlimit(RLIMIT_MEMLOCK, &unlimited) != 0) {
        return FAIL(text, IO, "cannot remove the limit on locked memory: error %d", errno);
    }
    AUTO(secret_close) struct secret pages = { 0 };
    if (secret_harden_process().err != E_OK ||
        secret_init(&pages, (size_t)LOCKED_MIB << 20).err != E_OK) {
        return FAIL(text, NOMEM, "cannot lock the process's memory and %d MiB more", LOCKED_MIB);
    }
    return PASS(text, "the whole process and %d MiB more, without a limit", LOCKED_MIB);
}

static RC check_loopback(struct state *state, struct status *text) {
    (void)state;
    TRY(vsock_raise_loopback(text));
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
    struct sockaddr *any = (struct sockaddr *)&address;
    socklen_t len = sizeof(address);
    AUTO(close_fd) int listener = socket(AF_INET, SOCK_STREAM, 0);
    AUTO(close_fd) int client = socket(AF_INET, SOCK_STREAM, 0);
    if (listener < 0 || client < 0 || bind(listener, any, len) != 0 || listen(listener, 1) != 0 ||
        getsockname(listener, any, &len) != 0 || connect(client, any, len) != 0) {
        return FAIL(text, IO, "cannot connect to 127.0.0.1: error %d", errno);
    }
    AUTO(close_fd) int server = accept(listener, NULL, NULL);
    char byte = 0;
    if (server < 0 || send(client, "x", 1, MSG_NOSIGNAL) != 1 || recv(server, &byte, 1, 0) != 1) {
        return FAIL(text, IO, "cannot send over 127.0.0.1: error %d", errno);
    }
    return PASS(text, "TCP works on 127.0.0.1");
}

/* Checks that the module cannot delay come first. The signature's dates need the corrected clock. */
static const struct check {
    const char *name;
    struct rc (*run)(struct state *state, struct status *text);
    bool needs_module;
} checks[] = {
    { "loopback", check_loopback, false },  { "locked-memory", check_locked_memory, false },
    { "device", check_device, false },      { "clock-read", check_clock_read, true },
    { "clock-set", check_clock_set, true }, { "signature", check_signature, true },
    { "entropy", check_entropy, true },     { "kernel-entropy", check_kernel_entropy, false },
};

bool self_test_run_checks(struct self_test_report *report) {
    static struct state state;
    state.report = report;
    struct utsname system;
    if (uname(&system) == 0) {
        self_test_report_line(report, "fact kernel %s", system.release);
    }
    bool all_passed = true;
    for (size_t idx = 0; idx < sizeof(checks) / sizeof(checks[0]); idx++) {
        const struct check *check = &checks[idx];
        if (check->needs_module && state.document.len == 0) {
            self_test_report_line(report, "skipped %s it needs the device", check->name);
            continue;
        }
        self_test_report_line(report, "begin %s", check->name);
        struct status text = { 0 };
        struct rc rc = check->run(&state, &text);
        status_complete(&text, rc);
        self_test_report_line(report, "%s %s %s", rc.err == E_OK ? "passed" : "failed", check->name,
                              text.text);
        all_passed = all_passed && rc.err == E_OK;
    }
    return all_passed;
}
