/* SPDX-License-Identifier: Apache-2.0 */
/* Declares the feature (feature.h). */
#include "features/kv/feature.h"

const struct feature feature_kv = { 0 };
