/* SPDX-License-Identifier: Apache-2.0 */
/* Reports each chain source (ethereum/sources.h) in the log, /status and /metrics. */
#pragma once

#include "dispatch/feature.h"

extern const struct feature feature_chain_sources;
