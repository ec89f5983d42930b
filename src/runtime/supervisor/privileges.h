/* SPDX-License-Identifier: Apache-2.0 */
/* What the runtime does as root, and how it leaves root. The main thread. */
#pragma once

#include "base/status.h"

/* The runtime's user and group. It differs from the node's (65532), so neither can trace or signal the
 * other as its owner. */
#define PRIVILEGES_RUNTIME_ID 65531

/* Seeds the kernel's random generator from the security module, because the node's keys come from it and the
 * host influences an enclave's other sources. Then restricts /dev/nsm to the runtime's user, because whoever
 * can open it can attest any key. Also limits every TCP socket's queue. Only in an enclave. Blocks and fails like
 * nitro/nsm.h. */
RC privileges_claim_devices(struct status *why);

/* Changes all threads to the runtime's user. The calling thread, and those that it starts later, keep only
 * CAP_SYS_TIME for the clock, CAP_KILL for the node's signals, and CAP_IPC_LOCK. DENIED; the process must
 * then exit. */
RC privileges_leave_root(struct status *why);
