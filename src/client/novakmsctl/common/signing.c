/* SPDX-License-Identifier: Apache-2.0 */
/* Signs texts, and makes the calls that they authorize (signing.h). */
#include "novakmsctl/common/signing.h"

#include <limits.h>
#include <stdio.h>
#include <time.h>

#include "identity/keyfile.h"
#include "novakmsctl/common/output.h"

/* The retries while a node reads the chain take about ten seconds in total. */
#define CHAIN_RETRY_COUNT 44u
#define CHAIN_RETRY_DOUBLING_COUNT 4u
#define CHAIN_RETRY_MS_MIN 16L
#define CHAIN_RETRY_MS 250L

void ctl_signed_set(struct ctl_signed *out, size_t len, uint64_t until_unix_s) {
    novakms__v1__signed_until__init(&out->message);
    out->message.until = until_unix_s;
    out->message.signature = (ProtobufCBinaryData){ len, out->bytes };
}

bool ctl_signed_read(const struct ctl_options *o, uint64_t until_unix_s, struct ctl_signed *out) {
    struct writer signature = { out->bytes, 0, sizeof(out->bytes) };
    bool is_read = ctl_read_signature(o, &signature);
    ctl_signed_set(out, signature.len, until_unix_s);
    return is_read;
}

bool ctl_can_sign(const struct ctl_options *o) {
    return o->where.identity != NULL || o->where.dev_dir != NULL;
}

enum ctl_exit ctl_sign_text(const struct ctl_options *o, const char *text, uint64_t until_unix_s,
                            struct ctl_signed *out) {
    char path[PATH_MAX];
    struct eth_signature signature = { 0 };
    struct identity_keyfile keyfile = { 0 };
    struct status why = { 0 };
    int len = o->where.identity != NULL
                  ? snprintf(path, sizeof(path), "%s", o->where.identity)
                  : snprintf(path, sizeof(path), "%s/node.key", o->where.dev_dir);
    if (len < 0 || (size_t)len >= sizeof(path)) {
        ctl_complain("the path of the key file is too long.");
        return CTL_USAGE;
    }
    struct rc rc = identity_keyfile_load_dev(&keyfile, path, o->where.dev_dir, &why);
    if (rc.err == E_OK) {
        const struct identity_signer signer = identity_keyfile_signer(&keyfile);
        rc = signer.sign_text(signer.ctx, span_str(text), &signature);
    }
    identity_keyfile_close(&keyfile);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    memcpy(out->bytes, signature.bytes, sizeof(signature.bytes));
    ctl_signed_set(out, sizeof(signature.bytes), until_unix_s);
    return CTL_DONE;
}

ProtobufCMessage *ctl_signed_call(struct novakms *client, const struct client_raw *raw,
                                  struct novakms_result **result) {
    enum novakms_code code = client_raw_call(client, raw, result);
    for (unsigned i = 0; i < CHAIN_RETRY_COUNT && (*result)->reason == REASON_CHAIN_CHECK_PENDING;
         i++) {
        const long pause_ms =
            i < CHAIN_RETRY_DOUBLING_COUNT ? CHAIN_RETRY_MS_MIN << i : CHAIN_RETRY_MS;
        (void)nanosleep(&(struct timespec){ .tv_nsec = pause_ms * 1000000L }, NULL);
        const bool was_undecided = (*result)->maybe_executed;
        novakms_free(result);
        code = client_raw_call(client, raw, result);
        if (was_undecided && code != NOVAKMS_OK) {
            (*result)->maybe_executed = true;
        }
    }
    if (code != NOVAKMS_OK) {
        return NULL;
    }
    const ProtobufCMethodDescriptor *method =
        protobuf_c_service_descriptor_get_method_by_name(raw->service, raw->method);
    const struct novakms_span bytes = (*result)->bytes;
    return protobuf_c_message_unpack(method->output, NULL, bytes.len, bytes.ptr);
}
