/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers the instances that a node has seen stopped. The registry never reactivates one, but a light
 * client's upstream server can pass an old block's state off as the newest. All of a node's chains share
 * one object, through struct registry_chain_cfg. */
#pragma once

#include "base/err.h"

/* Beyond this, the instance that was looked up least recently is forgotten. */
#define CHAIN_STOP_COUNT_MAX 65536u

struct chain_stops; /* Opaque. */

/* Creates an object that the caller owns; *out is NULL on error. NOMEM, or an error of random_bytes. */
RC chain_stops_init(struct chain_stops **out);
/* Frees *stops and sets it to NULL, after all chains that use it are closed. Accepts NULL in *stops. */
void chain_stops_close(struct chain_stops **stops);
