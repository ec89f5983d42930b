/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of the methods that belong to no feature (dispatch/method.h). */
#include "dispatch/checks.h"
#include "dispatch/node_service.h"
#include "dispatch/signed.h"

static RC find_owner(struct method_call *m, const Novakms__V1__GetOwnerRequest *in) {
    struct registry_signer owner = { 0 };
    m->caller.app_id = in->app_id;
    TRY(method_check_served(m));
    TRY(method_find_owner(m, in->app_id, &owner));
    m->caller.owner = owner.wallet;
    return OK;
}

static void get_owner(const struct method_call *m, const Novakms__V1__GetOwnerRequest *in,
                      Novakms__V1__GetOwnerResponse_Closure closure) {
    (void)in;
    Novakms__V1__GetOwnerResponse out = NOVAKMS__V1__GET_OWNER_RESPONSE__INIT;
    out.owner = dispatch_bytes(wallet_span(&m->caller.owner));
    out.kms_registry = dispatch_bytes(wallet_span(&m->env->shared.kms_registry));
    closure(&out, m->rpc);
}

METHOD(NodeService_GetStatus, ANYBODY, ALWAYS, NOTHING, DIRECT, dispatch_get_status, "get_status");
METHOD(NodeService_ListNodes, ANYBODY, ALWAYS, NOTHING, DIRECT, dispatch_list_nodes, "list_nodes");
METHOD_CHECKED(OwnerService_GetOwner, ANYBODY, SERVING, NOTHING, find_owner, DIRECT, get_owner,
               "get_owner");
METHOD_OF_TRANSPORT(Health_Check, "health_check");
METHOD_OF_TRANSPORT(Health_Watch, "health_watch");
