/* SPDX-License-Identifier: Apache-2.0 */
/* The verify command: gathers the evidence about each node or from a file, and prints the findings. */
#include "novakmsctl/commands/verify/verify.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/evidence.h"
#include "novakmsctl/trust/trust.h"
#include "novakmsctl/trust/verify_input.h"

/* Enough for a document in hex, with a space after each byte and with line ends. */
#define FILE_BYTES_MAX ((size_t)4 * ATTESTATION_DOCUMENT_BYTES_MAX)
#define SHOWN_PCR_COUNT 3u
#define PCR_TEXT_BYTES HEX_TEXT_BYTES(ATTESTATION_PCR_BYTES * 2)
/* A client must be opened with a wallet to trust. Nobody has the key of this one. */

/* One node or file, with its findings. About 8 KiB, so functions that have one are not inlined. */
struct subject {
    const char *name;
    const struct ctl_evidence *evidence;
    const Novakms__V1__GetStatusResponse *status; /* NULL unless the node is verified. */
    struct ctl_findings findings;
};

/* ---- Output ---- */

static const char *hex_text(struct span bytes, char text[static PCR_TEXT_BYTES]) {
    ASSERT(HEX_TEXT_BYTES(bytes.len) <= PCR_TEXT_BYTES);
    hex_encode(bytes, text);
    return text;
}

static struct span measurement_of(const struct subject *s) {
    return (struct span){ s->findings.report.measurement, ATTESTATION_MEASUREMENT_BYTES };
}

static void print_signers(const Novakms__V1__GetStatusResponse *status) {
    char wallet[WALLET_TEXT_BYTES];
    const bool has_signer = status->statement_signer.len == WALLET_BYTES;
    printf("  signer       %s\n", has_signer
                                      ? ctl_wallet_text(status->statement_signer.data, wallet)
                                      : "none: the node has no master secret, or is too old");
    for (size_t i = 0; i < status->n_statement_signers; i++) {
        const Novakms__V1__StatementSigner *signer = status->statement_signers[i];
        if (signer->generation > 0 && signer->address.len == WALLET_BYTES) {
            printf("  signer       %s (generation %" PRIu32 ")\n",
                   ctl_wallet_text(signer->address.data, wallet), signer->generation);
        }
    }
}

static void print_steps(const struct ctl_findings *f) {
    static const char *const results[] = {
        [CTL_STEP_PASSED] = "ok", [CTL_STEP_UNCHECKED] = "NOT CHECKED", [CTL_STEP_FAILED] = "FAILED"
    };
    for (size_t i = 0; i < f->count; i++) {
        printf("  %-12s %-11s ", results[f->steps[i].result], ctl_step_name((enum ctl_step)i));
        ctl_print_text(stdout, f->steps[i].text);
        printf("\n");
    }
}

static void print_subject(const struct subject *s) {
    const struct ctl_findings *f = &s->findings;
    char text[PCR_TEXT_BYTES];
    ctl_print_text(stdout, s->name);
    printf("\n");
    print_steps(f);
    for (unsigned i = 0; f->is_authentic && i < SHOWN_PCR_COUNT; i++) {
        printf("  PCR%u         %s\n", i, hex_text(f->report.document.pcrs[i], text));
    }
    if (f->is_authentic) {
        printf("  measurement  0x%s\n", hex_text(measurement_of(s), text));
    }
    if (s->status != NULL) {
        print_signers(s->status);
    }
    printf("  result       %s", f->code == CTL_DONE ? "verified" : "NOT VERIFIED");
    const char *separator = ", except for: ";
    for (size_t i = 0; f->code == CTL_DONE && i < f->count; i++) {
        if (f->steps[i].result == CTL_STEP_UNCHECKED) {
            printf("%s%s", separator, ctl_step_name((enum ctl_step)i));
            separator = ", ";
        }
    }
    printf("\n\n");
}

/* These return NULL if memory is exhausted. */
static json_t *steps_json(const struct ctl_findings *f) {
    static const char *const results[] = { [CTL_STEP_PASSED] = "passed",
                                           [CTL_STEP_UNCHECKED] = "not_checked",
                                           [CTL_STEP_FAILED] = "failed" };
    json_auto_t *list = json_array();
    for (size_t i = 0; i < f->count; i++) {
        json_t *step =
            json_pack("{s:s,s:s,s:o}", "name", ctl_step_name((enum ctl_step)i), "result",
                      results[f->steps[i].result], "message", ctl_json_text(f->steps[i].text));
        if (json_array_append_new(list, step) != 0) {
            return NULL;
        }
    }
    return json_incref(list);
}

static json_t *signers_json(const Novakms__V1__GetStatusResponse *status) {
    json_auto_t *signers = json_object();
    for (size_t i = 0; status != NULL && i < status->n_statement_signers; i++) {
        const Novakms__V1__StatementSigner *signer = status->statement_signers[i];
        char number[12];
        (void)snprintf(number, sizeof(number), "%" PRIu32, signer->generation);
        if (signer->address.len == WALLET_BYTES &&
            json_object_set_new(signers, number, ctl_json_wallet(signer->address.data)) != 0) {
            return NULL;
        }
    }
    return json_incref(signers);
}

static json_t *document_json(const struct subject *s) {
    const struct attestation_report *report = &s->findings.report;
    char pcrs[SHOWN_PCR_COUNT][PCR_TEXT_BYTES];
    char measurement[PCR_TEXT_BYTES];
    char root[PCR_TEXT_BYTES];
    if (!s->findings.is_authentic) {
        return json_null();
    }
    return json_pack("{s:s+,s:[s,s,s],s:o,s:o,s:s}", "measurement", "0x",
                     hex_text(measurement_of(s), measurement), "pcrs",
                     hex_text(report->document.pcrs[0], pcrs[0]),
                     hex_text(report->document.pcrs[1], pcrs[1]),
                     hex_text(report->document.pcrs[2], pcrs[2]), "wallet",
                     report->has_wallet ? ctl_json_wallet(report->wallet.bytes) : json_null(),
                     "created_unix_ms", ctl_json_u64(report->document.created_unix_ms), "root",
                     hex_text((struct span){ report->root, sizeof(report->root) }, root));
}

static json_t *subject_json(const struct subject *s) {
    const struct ctl_evidence *e = s->evidence;
    const bool has_signer = s->status != NULL && s->status->statement_signer.len == WALLET_BYTES;
    return json_pack("[{s:o,s:b,s:b,s:o,s:o,s:o,s:o,s:o}]", "name", ctl_json_text(s->name),
                     "is_verified", (int)(s->findings.code == CTL_DONE), "is_aws_root",
                     (int)s->findings.is_aws_root, "wallet",
                     e->is_received ? ctl_json_wallet(e->wallet.bytes) : json_null(), "steps",
                     steps_json(&s->findings), "document", document_json(s), "statement_signer",
                     has_signer ? ctl_json_wallet(s->status->statement_signer.data) : json_null(),
                     "statement_signers", signers_json(s->status));
}

static enum ctl_exit output_subject(const struct ctl_options *o, const struct subject *s) {
    if (!o->json) {
        print_subject(s);
        return CTL_DONE;
    }
    json_auto_t *item = subject_json(s);
    return ctl_json_stream("results", item);
}

/* ---- A stored document ---- */

__attribute__((noinline)) static enum ctl_exit
check_stored(const struct ctl_options *o, const char *name, const struct ctl_evidence *e) {
    const struct ctl_expectation want = {
        .root = o->where.attestation_root,
        .measurements = ctl_trust_measurements(o->trust),
        .wallets = o->where.server_wallet,
        .now_unix_ms = o->verify.at_unix_ms != 0 ? o->verify.at_unix_ms : clock_unix_ms(),
    };
    struct subject s = { .name = name, .evidence = e };
    char date[CLOCK_TEXT_BYTES];
    ctl_evidence_check(e, &want, &s.findings);
    const enum ctl_exit code = output_subject(o, &s);
    if (code != CTL_DONE || s.findings.code == CTL_DONE) {
        return code;
    }
    (void)fflush(stdout);
    if (s.findings.report.failed == ATTESTATION_STEP_DATES && o->verify.at_unix_ms == 0) {
        ctl_complain(
            "%s is not verified: %s. To check it at the time that it claims, add --at '%s'.", name,
            ctl_findings_reason(&s.findings),
            clock_text(s.findings.report.document.created_unix_ms / 1000, date));
    } else {
        ctl_complain("%s is not verified: %s.", name, ctl_findings_reason(&s.findings));
    }
    return s.findings.code;
}

static enum ctl_exit verify_file(const struct ctl_options *o, struct ctl_evidence *e) {
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    struct writer document = { e->document, 0, sizeof(e->document) };
    const char *why = "";
    if (!ctl_input_init(&input, o->verify.document, "an attestation document", FILE_BYTES_MAX)) {
        return CTL_OTHER;
    }
    if (ctl_document_decode((struct span){ input.bytes, input.len }, &document, &why).err != E_OK) {
        ctl_complain("%s %s. --document takes CBOR, hex or base64.", input.name, why);
        return CTL_OTHER;
    }
    e->is_stored = true;
    e->document_len = document.len;
    return check_stored(o, input.name, e);
}

static enum ctl_exit verify_document(const struct ctl_options *o) {
    struct ctl_evidence *e = calloc(1, sizeof(*e));
    if (e == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    const enum ctl_exit code = verify_file(o, e);
    free(e);
    return code;
}

/* ---- Nodes ---- */

/* A named node is contacted whatever its wallet, unless --server-wallet is given, so that the registry's
 * verdict becomes one of the steps. */
static enum ctl_exit open_nodes(const struct ctl_options *o, struct ctl_nodes *nodes) {
    struct ctl_options named = *o;
    const bool is_named = o->where.server != NULL || o->where.dev_dir != NULL;
    const bool trusts_anybody = is_named && o->where.server_wallet == NULL;
    named.where.registry = is_named ? NULL : o->where.registry;
    named.where.server_wallet = trusts_anybody ? CTL_NO_WALLET : o->where.server_wallet;
    nodes->wants_evidence = true;
    nodes->accepts_any_wallet = trusts_anybody;
    const enum ctl_exit code = ctl_nodes_open(nodes, &named);
    for (size_t i = 0; code == CTL_DONE && i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (node->status.code == NOVAKMS_INVALID_ARGUMENT && is_named) {
            return ctl_answer_report(&node->status);
        }
    }
    if (code == CTL_DONE && nodes->count == 0) {
        ctl_complain("the registry lists no active, verified node.");
        return CTL_UNAVAILABLE;
    }
    if (code == CTL_DONE && o->verify.save != NULL && nodes->count > 1) {
        ctl_complain("--save needs a single node: name it as URL.");
        return CTL_USAGE;
    }
    return code;
}

/* Sets *verdict to the node's exit code, and returns that of the output. registry may be closed. */
__attribute__((noinline)) static enum ctl_exit verify_node(const struct ctl_options *o,
                                                           const struct client_members *registry,
                                                           const struct ctl_node *node,
                                                           enum ctl_exit *verdict) {
    struct ctl_evidence *e = node->evidence;
    struct ctl_registration registration = { 0 };
    struct ctl_expectation want = { .root = o->where.attestation_root,
                                    .measurements = ctl_trust_measurements(o->trust) };
    struct subject s = { .name = node->server, .evidence = e };
    ctl_node_complete_evidence(o, node);
    if (e->absence.code == STATUS_OK && registry->source != NULL) {
        ctl_registration_read(registry, &e->wallet, &registration);
        want.registration = &registration;
    }
    want.now_unix_ms = clock_unix_ms();
    ctl_evidence_check(e, &want, &s.findings);
    *verdict = s.findings.code;
    s.status = *verdict == CTL_DONE ? ctl_node_status(node) : NULL;
    if (*verdict == CTL_DONE && s.status == NULL) {
        ctl_warn("warning: %s did not tell its signing address: %s", node->server,
                 node->status.text);
    }
    CTL_TRY(output_subject(o, &s));
    if (o->verify.save == NULL || e->document_len == 0) {
        return CTL_DONE;
    }
    return ctl_write_file(o, o->verify.save, (struct novakms_span){ e->document, e->document_len },
                          CTL_FORMAT_RAW);
}

static enum ctl_exit verify_nodes(const struct ctl_options *o, struct ctl_nodes *nodes) {
    AUTO(client_members_close) struct client_members registry = { 0 };
    CTL_TRY(ctl_registry_open(o, &registry));
    CTL_TRY(open_nodes(o, nodes));
    ctl_nodes_ask(o, nodes);
    size_t failed_count = 0;
    size_t open_count = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        enum ctl_exit verdict = CTL_DONE;
        CTL_TRY(verify_node(o, &registry, &nodes->at[i], &verdict));
        failed_count += verdict == CTL_PERMISSION ? 1 : 0;
        open_count += verdict == CTL_UNAVAILABLE ? 1 : 0;
    }
    if (failed_count + open_count == 0) {
        return CTL_DONE;
    }
    (void)fflush(stdout);
    ctl_complain("%zu of %zu nodes verified; %zu failed a check, and %zu could not be checked.",
                 nodes->count - failed_count - open_count, nodes->count, failed_count, open_count);
    return failed_count > 0 ? CTL_PERMISSION : CTL_UNAVAILABLE;
}

/* Returns NULL, or what is wrong with the options. */
static const char *find_conflict(const struct ctl_options *o) {
    if (o->verify.image != NULL) {
        return "--image needs your own build, so nothing was verified. In the source tree, run "
               "'sudo tools/release/image --keep build-COMMIT', then 'tools/release/verify-image "
               "FILE --build build-COMMIT --measurement 0x...'. See docs/platform/verify.md.";
    }
    if (o->verify.document != NULL && (o->operand_count > 0 || o->verify.save != NULL)) {
        return "--document checks a file, so it excludes URL and --save.";
    }
    if (o->verify.document == NULL && o->verify.at_unix_ms != 0) {
        return "--at needs --document FILE; a node is checked at the present time.";
    }
    if (o->verify.save != NULL &&
        (strcmp(o->verify.save, "-") == 0 || ctl_is_standard_output(o->verify.save))) {
        return "--save needs a file; standard output has the report.";
    }
    return NULL;
}

enum ctl_exit ctl_verify(const struct ctl_options *o, struct ctl_nodes *nodes) {
    const char *conflict = find_conflict(o);
    if (conflict != NULL) {
        ctl_complain("%s", conflict);
        return CTL_USAGE;
    }
    if (o->verify.document != NULL) {
        return verify_document(o);
    }
    struct ctl_options full = *o;
    struct status why = { 0 };
    full.where.server = o->operand_count > 0 ? o->operands[0] : o->where.server;
    struct cli_where checked = full.where;
    checked.server_wallet =
        CTL_NO_WALLET; /* Unlike other commands, this one needs nothing to trust. */
    if (cli_where_check(&checked, &why).err != E_OK) {
        ctl_complain("%s", why.text);
        return CTL_USAGE;
    }
    return verify_nodes(&full, nodes);
}
