/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a loss of the cluster's data to an application's owner. Pure, any thread. */
#pragma once

#include <stdbool.h>

#include "novakms/v1/node.pb-c.h"

/* The most losses that a node reports. */
#define APP_LOSS_COUNT_MAX 256u
#define APP_LOSS_TEXT_BYTES 256

/* Writes a lowercase message without a final period, which repeats no text of the node. Returns text or a static
 * string. */
const char *app_loss_text(const Novakms__V1__Loss *loss, char text[static APP_LOSS_TEXT_BYTES]);
/* Returns true if the entry is no recorded loss, but says that the node's list may be incomplete. */
bool app_loss_is_unconfirmed(const Novakms__V1__Loss *loss);
