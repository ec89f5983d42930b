/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the evidence about a node, and describes each step in words (evidence.h). */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/trust/evidence.h"

#define DIGEST_TEXT_BYTES HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES)
#define MODULE_TEXT_BYTES 80

const char *ctl_step_name(enum ctl_step step) {
#define STEP_NAME(id, name) name,
    static const char *const names[] = { CTL_STEP_MAP(STEP_NAME) };
#undef STEP_NAME
    return names[step];
}

struct check {
    const struct ctl_evidence *e;
    const struct ctl_expectation *want;
    struct ctl_findings *out;
    const struct attestation_report *report;
    struct status why; /* Of the verifier's failed step. */
};

/* Records the current step. */
__attribute__((format(printf, 3, 4))) static void say(const struct check *c, unsigned result,
                                                      const char *format, ...) {
    struct ctl_finding *finding = &c->out->steps[c->out->count];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(finding->text, sizeof(finding->text), format, args);
    va_end(args);
    finding->result = result;
    if (result == CTL_STEP_FAILED && c->out->code == CTL_DONE) {
        c->out->code = CTL_PERMISSION;
    }
}

static const char *digest_text(const uint8_t *digest, char text[static DIGEST_TEXT_BYTES]) {
    hex_encode((struct span){ digest, ATTESTATION_MEASUREMENT_BYTES }, text);
    return text;
}

/* Returns the registration, or NULL unless the wallet is a registered node. */
static const struct ctl_registration *registered(const struct check *c) {
    const struct ctl_registration *r = c->want->registration;
    return r != NULL && r->rc.err == E_OK ? r : NULL;
}

/* ---- The steps. Each runs only if the verifier has passed its counterpart. ---- */

static void check_connection(const struct check *c) {
    char wallet[WALLET_TEXT_BYTES];
    if (c->e->is_stored) {
        say(c, CTL_STEP_UNCHECKED, "a stored document says nothing about any connection");
    } else if (c->e->is_received) {
        say(c, CTL_STEP_PASSED, "the node proved the wallet %s in the TLS handshake",
            wallet_format(&c->e->wallet, wallet));
    } else {
        c->out->code =
            c->e->absence.code == STATUS_UNAUTHENTICATED ? CTL_PERMISSION : CTL_UNAVAILABLE;
        say(c, CTL_STEP_FAILED, "%s", c->e->absence.text);
    }
}

static void check_document(const struct check *c) {
    char module[MODULE_TEXT_BYTES];
    if (c->e->absence.code != STATUS_OK) {
        c->out->code = c->e->absence.code == STATUS_UNAVAILABLE ? CTL_UNAVAILABLE : CTL_PERMISSION;
        say(c, CTL_STEP_FAILED, "%s", c->e->absence.text);
        return;
    }
    say(c, CTL_STEP_PASSED, "a Nitro attestation document of the enclave %s%s",
        text_escape(c->report->document.module_id, module, sizeof(module)),
        c->e->is_from_platform ? ", from the platform's public route" : "");
}

static void check_root(const struct check *c) {
    char root[DIGEST_TEXT_BYTES];
    if (c->out->is_aws_root) {
        say(c, CTL_STEP_PASSED, "its root certificate is that of AWS Nitro Enclaves");
    } else {
        say(c, CTL_STEP_UNCHECKED,
            "its root is NOT AWS's but the one that you named, %s: this proves no real enclave",
            digest_text(c->report->root, root));
    }
}

static void check_chain(const struct check *c) {
    say(c, CTL_STEP_PASSED, "%zu certificates lead from that root to the enclave",
        c->report->document.bundle_count + 1);
}

static void check_dates(const struct check *c) {
    char now[CLOCK_TEXT_BYTES];
    say(c, CTL_STEP_PASSED, "all of them are valid at %s",
        clock_text(c->want->now_unix_ms / 1000, now));
}

static void check_signature(const struct check *c) {
    say(c, CTL_STEP_PASSED, "the last of them has signed the document");
}

static void check_freshness(const struct check *c) {
    char date[CLOCK_TEXT_BYTES];
    (void)clock_text(c->report->document.created_unix_ms / 1000, date);
    if (c->e->nonce_len > 0) {
        say(c, CTL_STEP_PASSED, "it contains the random nonce that this command sent");
    } else if (c->e->is_stored) {
        say(c, CTL_STEP_UNCHECKED, "a stored document is not fresh; it was made at %s", date);
    } else {
        say(c, CTL_STEP_UNCHECKED,
            "the node was too busy to sign a nonce; its document was made recently, at %s", date);
    }
}

static void check_debug(const struct check *c) {
    say(c, CTL_STEP_PASSED, "the enclave does not run in debug mode");
}

static bool is_listed(const char *wallets, const struct wallet *wallet) {
    struct span left = text_setting(wallets);
    struct span one = SPAN_EMPTY;
    while (text_next(&left, &one)) {
        struct wallet listed = { 0 };
        if (text_read_wallet(one, &listed).err == E_OK && wallet_equal(&listed, wallet)) {
            return true;
        }
    }
    return false;
}

static void check_wallet(const struct check *c) {
    char text[WALLET_TEXT_BYTES];
    const char *wallet = c->report->has_wallet ? wallet_format(&c->report->wallet, text) : "none";
    if (!c->e->is_stored) {
        say(c, CTL_STEP_PASSED, "the document names the wallet of this connection");
    } else if (c->want->wallets == NULL) {
        say(c, CTL_STEP_UNCHECKED, "no --server-wallet was given; the document's wallet: %s",
            wallet);
    } else if (c->report->has_wallet && is_listed(c->want->wallets, &c->report->wallet)) {
        say(c, CTL_STEP_PASSED, "the document names the expected wallet, %s", wallet);
    } else {
        say(c, CTL_STEP_FAILED, "the document's wallet (%s) is not in --server-wallet", wallet);
    }
}

static void check_registry(const struct check *c) {
    const struct ctl_registration *r = c->want->registration;
    if (r == NULL) {
        say(c, CTL_STEP_UNCHECKED, "%s",
            c->e->is_stored ? "a stored document is checked offline"
                            : "no registry was given, so this may be a node of any cluster");
    } else if (r->rc.err == E_OK) {
        say(c, CTL_STEP_PASSED, "the wallet is the active instance %" PRIu64 " of app %" PRIu64,
            r->instance.id, r->instance.app_id);
    } else if (r->rc.err == E_DENIED) {
        say(c, CTL_STEP_FAILED, "the wallet is not a node of this cluster: %s", r->why.text);
    } else {
        c->out->code = CTL_UNAVAILABLE;
        say(c, CTL_STEP_FAILED, "the registry cannot be read: %s", r->why.text);
    }
}

static void check_key(const struct check *c) {
    const struct ctl_registration *r = registered(c);
    if (r != NULL && r->instance.tee_pubkey_len > 0) {
        say(c, CTL_STEP_PASSED, "the document names the instance's registered key");
    } else if (r != NULL && r->is_on_chain) {
        say(c, CTL_STEP_FAILED, "the instance is registered without a key");
    } else {
        say(c, CTL_STEP_UNCHECKED, "there is no registered key to compare with");
    }
}

static void check_enrolled(const struct check *c) {
    const struct ctl_registration *r = registered(c);
    if (r != NULL && r->is_on_chain) {
        say(c, CTL_STEP_PASSED, "the PCRs hash to the measurement enrolled as version %" PRIu64,
            r->instance.version_id);
    } else {
        say(c, CTL_STEP_UNCHECKED, "there is no enrolled measurement to compare with");
    }
}

static void check_expected(const struct check *c) {
    char hex[DIGEST_TEXT_BYTES];
    if (c->want->measurements == NULL) {
        say(c, CTL_STEP_UNCHECKED,
            "no --measurement was given, so nothing says whose code this is");
    } else if (client_measurements_have(c->want->measurements, c->report->measurement)) {
        say(c, CTL_STEP_PASSED, "the measurement is one that you expect");
    } else {
        say(c, CTL_STEP_FAILED, "its measurement 0x%s is not an accepted one",
            digest_text(c->report->measurement, hex));
    }
}

#define NO_COUNTERPART ATTESTATION_STEP_COUNT

static const struct {
    void (*run)(const struct check *c);
    enum attestation_step counterpart;
} steps[CTL_STEP_COUNT] = {
    [CTL_STEP_CONNECTION] = { check_connection, NO_COUNTERPART },
    [CTL_STEP_DOCUMENT] = { check_document, ATTESTATION_STEP_FORMAT },
    [CTL_STEP_ROOT] = { check_root, ATTESTATION_STEP_ROOT },
    [CTL_STEP_CHAIN] = { check_chain, ATTESTATION_STEP_CHAIN },
    [CTL_STEP_DATES] = { check_dates, ATTESTATION_STEP_DATES },
    [CTL_STEP_SIGNATURE] = { check_signature, ATTESTATION_STEP_SIGNATURE },
    [CTL_STEP_FRESHNESS] = { check_freshness, ATTESTATION_STEP_FRESHNESS },
    [CTL_STEP_DEBUG] = { check_debug, ATTESTATION_STEP_DEBUG },
    [CTL_STEP_WALLET] = { check_wallet, ATTESTATION_STEP_WALLET },
    [CTL_STEP_REGISTRY] = { check_registry, NO_COUNTERPART },
    [CTL_STEP_KEY] = { check_key, ATTESTATION_STEP_KEY },
    [CTL_STEP_ENROLLED] = { check_enrolled, ATTESTATION_STEP_MEASUREMENT },
    [CTL_STEP_EXPECTED] = { check_expected, NO_COUNTERPART },
};
_Static_assert(ATTESTATION_STEP_COUNT == 10, "each step of the verifier needs a row above");

static RC verify(struct check *c, const uint8_t *root) {
    const struct ctl_evidence *e = c->e;
    const struct ctl_registration *r = registered(c);
    struct attestation_policy policy = { .root = root,
                                         .now_unix_ms = c->want->now_unix_ms,
                                         .nonce = { e->nonce, e->nonce_len },
                                         .age_ms_max = e->is_stored ? UINT64_MAX : 0,
                                         .wallet = e->is_stored ? NULL : &e->wallet };
    if (r != NULL) {
        policy.public_key = (struct span){ r->instance.tee_pubkey, r->instance.tee_pubkey_len };
        policy.measurement = r->is_on_chain ? r->measurement : NULL;
    }
    return attestation_verify((struct span){ e->document, e->document_len }, &policy,
                              &c->out->report, &c->why);
}

void ctl_evidence_check(const struct ctl_evidence *e, const struct ctl_expectation *want,
                        struct ctl_findings *out) {
    struct check c = { .e = e, .want = want, .out = out, .report = &out->report };
    uint8_t root[ATTESTATION_ROOT_BYTES] = { 0 };
    const bool has_root = client_root_read(want->root, root);
    ASSERT(has_root); /* The option's parser has checked it. */
    *out = (struct ctl_findings){ .code = CTL_DONE };
    out->is_aws_root = span_equal((struct span){ root, sizeof(root) },
                                  (struct span){ attestation_aws_root, sizeof(root) });
    const bool has_document = e->absence.code == STATUS_OK;
    const struct rc rc = has_document ? verify(&c, root) : OK;
    status_complete(&c.why, rc);
    out->is_authentic = has_document && out->report.failed > ATTESTATION_STEP_SIGNATURE;
    for (; out->count < CTL_STEP_COUNT && out->code == CTL_DONE; out->count++) {
        if (rc.err != E_OK && steps[out->count].counterpart == out->report.failed) {
            out->code = rc.err == E_NOMEM ? CTL_UNAVAILABLE : CTL_PERMISSION;
            say(&c, CTL_STEP_FAILED, "%s", c.why.text);
        } else {
            steps[out->count].run(&c);
        }
    }
    ASSERT(rc.err == E_OK || out->code != CTL_DONE);
}
