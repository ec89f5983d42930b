/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the JSON bodies of /v1/app-wallet/sign and /v1/app-wallet/sign-tx, as the platform's runtime
 * accepts them. Unknown fields are ignored. Results are allocated in the arena, and do not refer to the body.
 * Any thread. */
#pragma once

#include "base/arena.h"
#include "base/status.h"
#include "ethereum/eip1559.h"

/* Returns the message, which is UTF-8 and not empty. MALFORMED with *why; NOMEM. */
RC agent_sign_request_message(struct span body, struct arena *arena, struct span *out,
                              struct status *why);
/* Returns the transaction, from a payload of kind "structured" or "raw_rlp". MALFORMED with *why; NOMEM. */
RC agent_sign_request_tx(struct span body, struct arena *arena, struct eip1559_tx *out,
                         struct status *why);
