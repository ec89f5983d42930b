/* SPDX-License-Identifier: Apache-2.0 */
/* The settings that protect a new cluster, and their effective values in a build. One thread. */
#pragma once

#include <jansson.h>

#include "base/bytes.h"

enum ctl_protection {
    CTL_PROTECTION_APPROVAL,
    CTL_PROTECTION_TEE_KEY,
    CTL_PROTECTION_HTTP_API,
    CTL_PROTECTION_TAKEOVER,
    CTL_PROTECTION_LEGACY,
    CTL_PROTECTION_COUNT,
};

/* UNKNOWN includes invalid values. */
enum ctl_switch { CTL_SWITCH_UNKNOWN, CTL_SWITCH_OFF, CTL_SWITCH_ON, CTL_SWITCH_UNSET };

/* What a build's files say, before defaults apply. */
struct ctl_protections {
    enum ctl_switch at[CTL_PROTECTION_COUNT];
};

struct ctl_protections ctl_protections_read(struct span dockerfile, struct span custodians);
/* With a configuration folder, the release decides all but approval. */
struct ctl_protections ctl_protections_of_folder(struct span custodians);
/* Names each setting that is weak, unknown or contradictory, on stderr. */
void ctl_protections_warn(const struct ctl_protections *p);
/* Returns true if every setting has its safe value. */
bool ctl_protections_are_complete(const struct ctl_protections *p);
/* Prints the effective values. */
void ctl_protections_print(const struct ctl_protections *p);
/* Returns them as true, false or null, by name. The caller owns the result; NULL if memory is exhausted. */
json_t *ctl_protections_json(const struct ctl_protections *p);
