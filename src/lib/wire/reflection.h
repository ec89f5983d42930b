/* SPDX-License-Identifier: Apache-2.0 */
/* Implements gRPC's server reflection (v1 and v1alpha have the same messages) and health check. No
 * I/O, no heap; any thread. */
#pragma once

#include "base/bytes.h"

#define REFLECTION_REQUEST_BYTES_MAX ((size_t)1024)
/* Fits the request, and keys.proto with its import. */
#define REFLECTION_ANSWER_BYTES_MAX ((size_t)15 * 1024)

/* A FileDescriptorSet of all services that are available over gRPC. tools/gen generates it. */
extern const struct span reflection_files;

/* Appends the ServerReflectionResponse for a ServerReflectionRequest. MALFORMED. TOO_BIG cannot
 * occur within the limits above. */
RC reflection_answer(struct span request, struct writer *out);

/* ServingStatus of health.proto. */
enum health { HEALTH_SERVING = 1, HEALTH_NOT_SERVING = 2, HEALTH_SERVICE_UNKNOWN = 3 };

/* Returns the status for a HealthCheckRequest. has_keys is true if the services for keys are ready. */
enum health reflection_health(struct span request, bool has_keys);
