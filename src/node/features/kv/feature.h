/* SPDX-License-Identifier: Apache-2.0 */
/* Derived keys, and the applications' key-value store. */
#pragma once

#include "dispatch/feature.h"

extern const struct feature feature_kv;
