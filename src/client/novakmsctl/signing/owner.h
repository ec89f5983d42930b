/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands of an application's owner and of delegates (docs/developers/secrets.md) share:
 * signing a claim, and calling OwnerService. One thread. */
#pragma once

#include "formats/owner_claim.h"
#include "novakms/v1/owner.pb-c.h"
#include "novakmsctl/signing/authorize.h"

/* Looks up --app-id or, with only --dev-dir, the sample application. Prints any error. */
enum ctl_exit ctl_app_find(const struct ctl_options *o, struct novakms *client,
                           struct ctl_app *out);
/* The same for the cluster: the id is 0, and the owner is not known. */
enum ctl_exit ctl_cluster_find(struct novakms *client, struct ctl_app *out);

/* One signed request. It points into itself, so it must not move. */
struct ctl_owner {
    const struct ctl_options *o;
    struct novakms *client;
    struct owner_claim claim;
    bool is_cluster;     /* KMSRegistry's owner signs, for the app id 0. */
    const uint8_t *salt; /* Of owner_op_set_secrets; otherwise NULL. */
    struct ctl_signed pass;
    struct ctl_signed permission;
    Novakms__V1__OwnerAuthorization authorization;
};
/* The caller sets o, client, salt, and the claim's operation with its fields. This completes the claim and
 * signs it. Returns true if `authorization` is ready. Otherwise it has printed an error or the text to sign,
 * and *code is the exit code. */
bool ctl_owner_sign(struct ctl_owner *owner, enum ctl_exit *code);

struct ctl_owner_call {
    const char *method;
    const ProtobufCMessage *request;
    /* For a request that is too large for a new connection: a small one that is sent first. Or NULL. */
    const ProtobufCMessage *greeting;
};
/* Calls OwnerService like ctl_signed_call. Repeats a write whose outcome is unknown, and sets maybe_executed
 * in *result if it stays unknown. */
ProtobufCMessage *ctl_owner_call(const struct ctl_owner *owner, const struct ctl_owner_call *call,
                                 struct novakms_result **result);
/* Returns a request field that borrows the text. Sending a request does not change it. */
static inline char *ctl_request_text(const char *text) {
    return (char *)(uintptr_t)text;
}
