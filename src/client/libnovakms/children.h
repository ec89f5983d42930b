/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes nodes that have no child keys. Pure, any thread. */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "base/status.h"

/* Returns true if `why` is how a node of 0.2.0 refuses this request for a child key. Another node may serve it. */
bool client_child_is_unsupported(const ProtobufCMessage *request, const struct status *why);
