/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the enclave's own document, and explains refusals (enclave.h). */
#include "libnovakms/attest/enclave.h"

#include <inttypes.h>

#include "attestation/grant.h"
#include "base/clock.h"
#include "base/hex.h"
#include "nitro/nsm.h"

#define IMAGE_PCR_COUNT 3u

RC enclave_require(struct status *why) {
    if (nsm_exists()) {
        return OK;
    }
    status_set(
        why, STATUS_FAILED_PRECONDITION,
        "the application file has nodes, so the application must attest itself, but " NSM_PATH
        " does not exist. Start the image with nitro-cli run-enclave, or use --dev-dir DIR "
        "outside an enclave");
    return ERR(NOT_FOUND);
}

static RC find_role(const struct app_hosts *hosts, const struct grant *grant, bool *is_listed) {
    *is_listed = hosts->is_any;
    for (size_t i = 0; i < hosts->count && !*is_listed; i++) {
        uint8_t host[GRANT_HASH_BYTES];
        TRY(grant_host_of_role(span_str(hosts->roles[i]), host));
        *is_listed = span_equal((struct span){ host, sizeof(host) },
                                (struct span){ grant->host, sizeof(grant->host) });
    }
    return OK;
}

static RC read_grant(const struct attestation_document *fields, const struct app_file *file,
                     struct grant *out, struct status *why) {
    for (size_t i = 0; i < IMAGE_PCR_COUNT; i++) {
        if (span_is_zero(fields->pcrs[i])) {
            return FAIL_FOR(why, DENIED, DEBUG_MODE,
                            "the enclave runs in debug mode, which hides its code from the nodes. "
                            "Repeat nitro-cli run-enclave without --debug-mode and "
                            "--attach-console. To see why a program fails, use novakms-agent's "
                            "--log-output or --debug-without-keys");
        }
    }
    const struct rc rc = grant_of_document(fields, file->app_id, !file->hosts.is_any, out, why);
    if (rc.err != E_OK && why->reason == REASON_HOST_WITHOUT_ROLE) {
        return FAIL_FOR(why, DENIED, HOST_WITHOUT_ROLE,
                        "the parent instance has no IAM role. Attach one of the application "
                        "file's hosts with aws ec2 associate-iam-instance-profile, and start the "
                        "enclave again");
    }
    return rc;
}

RC enclave_read_facts(struct span document, const struct app_file *file, struct enclave_facts *out,
                      struct status *why) {
    struct attestation_document fields;
    struct grant grant;
    bool is_listed = false;
    TRY(attestation_parse(document, &fields, why));
    TRY(read_grant(&fields, file, &grant, why));
    TRY(find_role(&file->hosts, &grant, &is_listed));
    ENSURE(fields.pcrs[0].len >= ENCLAVE_PCR_SHOWN_BYTES, MALFORMED);
    out->has_other_role = !is_listed;
    out->has_upper_pcrs = !span_is_zero((struct span){ grant.extra, sizeof(grant.extra) });
    hex_encode((struct span){ fields.pcrs[0].ptr, ENCLAVE_PCR_SHOWN_BYTES }, out->pcr0);
    return OK;
}

RC enclave_inspect(const struct app_file *file, struct status *why) {
    const struct nsm_claims nothing = { SPAN_EMPTY, SPAN_EMPTY, SPAN_EMPTY };
    struct nsm_response response;
    struct attestation_document fields;
    struct grant grant;
    struct span document = SPAN_EMPTY;
    TRY(nsm_attest(&nothing, &response, &document, why));
    TRY(attestation_parse(document, &fields, why));
    return read_grant(&fields, file, &grant, why);
}

/* ---- Refusals ---- */

/* An application gets only 256 bytes of a message, and the options that name the app take up to 115. */
static void explain_missing_grant(const struct enclave_refusal *r, struct status *why) {
    char app[APP_FILE_OPTIONS_BYTES];
    if (r->facts->has_other_role) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "the parent has another IAM role than the file's. Attach that "
                   "and restart, or the owner runs: novakmsctl app allow pcrs.json %s --role ARN",
                   app_file_options(r->file, app));
        return;
    }
    status_set(why, STATUS_PERMISSION_DENIED,
               "the app has no grant for this image (PCR0 %s...%s) %s. Allow your own build: "
               "novakmsctl app allow pcrs.json %s",
               r->facts->pcr0, r->facts->has_upper_pcrs ? ", PCR16+" : "",
               r->file->hosts.is_any ? "on any host" : "with this role",
               app_file_options(r->file, app));
}

/* A goaway has no field for the date, so the protocol fixes its place in the text. Returns out, or a static text. */
static const char *read_date(const char *text, char out[static CLOCK_TEXT_BYTES]) {
    static const char lead[] = "takes effect at ";
    static const char form[CLOCK_TEXT_BYTES] = "0000-00-00 00:00:00Z";
    const char *at = strstr(text, lead);
    for (size_t i = 0; i < CLOCK_TEXT_BYTES - 1; i++) {
        out[i] = (char)(at == NULL ? '\0' : at[strlen(lead) + i]);
        if (form[i] == '0' ? out[i] < '0' || out[i] > '9' : out[i] != form[i]) {
            return "an unknown time";
        }
    }
    out[CLOCK_TEXT_BYTES - 1] = '\0';
    return out;
}

/* Returns false if the refusal does not concern the grant. These messages name no port, because all nodes read the
 * same registry. */
static bool explain_grant(const struct enclave_refusal *r, struct status *why) {
    const uint64_t app_id = r->file->app_id;
    char until[CLOCK_TEXT_BYTES];
    char app[APP_FILE_OPTIONS_BYTES];
    if (r->reason == REASON_GRANT_NOT_FOUND) {
        explain_missing_grant(r, why);
    } else if (r->reason == REASON_GRANT_PENDING) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "the grant for this image is pending until %s, when the app's delay ends. Check "
                   "it with: novakmsctl app grants %s",
                   read_date(r->text, until), app_file_options(r->file, app));
    } else if (r->reason == REASON_GRANT_REMOVED) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "the owner has removed the grant for this image (PCR0 %s...)."
                   " Start an allowed image; see: novakmsctl app grants %s",
                   r->facts->pcr0, app_file_options(r->file, app));
    } else if (r->reason == REASON_APP_NOT_SERVED) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "the cluster does not serve app %" PRIu64 ": it is new, or suspended. The "
                   "cluster's operator runs: novakmsctl app serve %" PRIu64,
                   app_id, app_id);
    } else {
        return false;
    }
    return true;
}

#define REPOINT "On the parent, point its relay at a node that novakmsctl nodes lists"

/* Returns a text that follows "the node behind vsock:PORT". */
static const char *explain_node(const struct enclave_refusal *r) {
    if (r->code == STATUS_UNIMPLEMENTED || r->reason == REASON_WALLET_NOT_REGISTERED ||
        r->reason == REASON_CERTIFICATE_REQUIRED) {
        return "is skipped, because it has release 0.4.0 or older and cannot attest applications. "
               "The cluster's operator runs: novakmsctl upgrade";
    }
    if (r->reason == REASON_OTHER_CLUSTER ||
        (r->is_of_document && r->code == STATUS_FAILED_PRECONDITION)) {
        return "belongs to another cluster than the application file. " REPOINT;
    }
    if (r->reason == REASON_DOCUMENT_EXPIRED) {
        return "finds a new attestation document too old, so its clock is wrong. The cluster's "
               "operator runs: novakmsctl doctor";
    }
    if (r->is_of_document && r->code == STATUS_PERMISSION_DENIED) {
        return "does not accept this enclave's attestation document. Nodes accept only documents "
               "that AWS has signed. " REPOINT;
    }
    if (r->code == STATUS_RESOURCE_EXHAUSTED) {
        return "is at its limit of attestations or connections, and is asked again. If this lasts, "
               "the cluster's operator runs: novakmsctl doctor";
    }
    if (r->code == STATUS_UNAUTHENTICATED) {
        return "does not accept its own ticket; the port may lead to ever different "
               "servers. " REPOINT;
    }
    return "is not ready, or lacks the generation of the application file's signer. If this lasts, "
           "run novakmsctl app check; the cluster's operator runs: novakmsctl doctor";
}

void enclave_explain_refusal(const struct enclave_refusal *refusal, struct status *why) {
    if (!explain_grant(refusal, why)) {
        status_set(why, STATUS_UNAVAILABLE, "the node behind vsock:%u %s", refusal->port,
                   explain_node(refusal));
    }
    why->reason = refusal->reason;
}

void enclave_explain_setback(uint16_t port, enum rpc_setback setback, struct status *why) {
    const struct status cause = *why;
    switch (setback) {
    case RPC_SETBACK_NO_RELAY:
        status_set(why, STATUS_UNAVAILABLE,
                   "no proxy listens on the parent (%.80s). Relay vsock port %u to a node, as "
                   "tools/host/application start does",
                   cause.text, port);
        break;
    case RPC_SETBACK_CLOSED:
        status_set(why, STATUS_UNAVAILABLE,
                   "the proxy at vsock:%u closes connections, so its node is down or "
                   "unreachable. " REPOINT,
                   port);
        break;
    case RPC_SETBACK_SILENT:
        status_set(why, STATUS_UNAVAILABLE,
                   "the proxy at vsock:%u accepts connections but stays silent: it is full, or a "
                   "firewall blocks its node. vsock-proxy serves 4 connections for all enclaves "
                   "together; on the parent, restart it with --num_workers 64",
                   port);
        break;
    case RPC_SETBACK_OTHER:
        break;
    }
}
