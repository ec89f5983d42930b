/* SPDX-License-Identifier: Apache-2.0 */
/* The audit log: writes the queued events (audit/audit.h) to the store, and reads them for clients. */
#pragma once

#include "dispatch/feature.h"

extern const struct feature feature_audit;
