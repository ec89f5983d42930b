/* SPDX-License-Identifier: Apache-2.0 */
/* Declares the feature (feature.h). */
#include "features/secrets/feature.h"

const struct feature feature_secrets = { 0 };
