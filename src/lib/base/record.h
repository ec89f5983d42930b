/* SPDX-License-Identifier: Apache-2.0 */
/* Rules for the records of the key-value store that both nodes and clients apply. */
#pragma once

#include <stdint.h>

/* The longest time to live: 10 years. */
#define RECORD_TTL_MS_MAX (UINT64_C(3653) * 24 * 3600 * 1000)
/* Keys with this prefix hold the wallets that applications generate. A wallet cannot be generated
 * again, so it is never overwritten. */
#define RECORD_WALLET_PREFIX "wallet/eth/app/"
