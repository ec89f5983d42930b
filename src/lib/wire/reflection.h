/* SPDX-License-Identifier: Apache-2.0 */
/* What a gRPC server says of itself: reflection (v1 and v1alpha have the same messages) and health. Pure, no
 * heap, any thread. */
#pragma once

#include "base/bytes.h"

#define REFLECTION_REQUEST_BYTES_MAX ((size_t)1024)
#define REFLECTION_ANSWER_BYTES_MAX ((size_t)12 * 1024)

/* A FileDescriptorSet of all that is served over gRPC, written by tools/gen. */
extern const struct span reflection_files;

/* Appends the ServerReflectionResponse to a ServerReflectionRequest. MALFORMED; TOO_BIG never within the
 * limits above. */
RC reflection_answer(struct span request, struct writer *out);

/* ServingStatus of health.proto. */
enum health { HEALTH_SERVING = 1, HEALTH_NOT_SERVING = 2, HEALTH_SERVICE_UNKNOWN = 3 };

/* The answer to a HealthCheckRequest; has_keys: KmsService serves. */
enum health reflection_health(struct span request, bool has_keys);
