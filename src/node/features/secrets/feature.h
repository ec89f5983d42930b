/* SPDX-License-Identifier: Apache-2.0 */
/* The secrets that an application's owner stores for it. */
#pragma once

#include "dispatch/feature.h"

extern const struct feature feature_secrets;
