/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the whole status of the node that a client uses. One thread. */
#pragma once

#include "novakms/v1/node.pb-c.h"
#include "novakmsctl/common/options.h"

/* The caller owns *out, which is NULL on error. Prints any error, and returns the exit code. */
enum ctl_exit ctl_status_read(struct novakms *client, Novakms__V1__GetStatusResponse **out);
/* Frees *status. Accepts NULL. */
void ctl_status_free(Novakms__V1__GetStatusResponse **status);
