/* SPDX-License-Identifier: Apache-2.0 */
/* The one change of a named key that KeyService does not offer, because only the application's owner may make
 * it. The methods of KeyService are declared in kms_methods.h. Runs on the call's worker. */
#pragma once

#include "service/kms_methods.h"

struct service_enable {
    const char *name;
    uint32_t version;         /* The oldest version to enable; not 0. */
    uint64_t changed_unix_ms; /* Of the KeyInfo that the owner has seen. */
};

/* Enables a version and all newer ones, for call->caller->app_id. *out lives in the arena. Writes nothing if
 * the version is enabled. Otherwise FAILED_PRECONDITION if the key has changed since changed_unix_ms, so that
 * an old request cannot undo a later disable. Waits and fails like service_disable_key. */
enum service_outcome service_enable_key(struct service_worker *worker, struct service_call *call,
                                        const struct service_enable *in,
                                        Novakms__V1__KeyInfo **out);
