/* SPDX-License-Identifier: Apache-2.0 */
/* Named keys: versioned keys that sign and encrypt inside the node. */
#pragma once

#include "dispatch/feature.h"

extern const struct feature feature_named_keys;
