/* SPDX-License-Identifier: Apache-2.0 */
/* How an application's owner disables and enables versions of a named key. The methods of KeyService are
 * declared in dispatch/call.h. Runs on the call's worker. */
#pragma once

#include "dispatch/call.h"

struct service_key_switch {
    const char *name;
    uint32_t version; /* Enable this and all newer versions, or disable this and all older ones. */
    bool is_enable;
    uint64_t issued_unix_ms; /* From the signed text. */
};

/* Changes a key of call->caller->app_id. *out lives in the arena. FAILED_PRECONDITION if that would undo a
 * change that was issued later, so a request may be repeated safely. Otherwise as service_disable_key. */
enum service_outcome service_switch_key(struct service_worker *worker, struct service_call *call,
                                        const struct service_key_switch *in,
                                        Novakms__V1__KeyInfo **out);
