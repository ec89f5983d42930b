/* SPDX-License-Identifier: Apache-2.0 */
/* Saves a development node's data in its directory, in the backup format (formats/backup.h). The
 * file is read before the node serves. It is written every few seconds if the data has changed,
 * and at exit. Each write goes to a temporary file, which then replaces the previous one. Call
 * these functions on the controlling thread; periodic writes run on libuv's thread pool. */
#pragma once

#include <uv.h>

#include "base/status.h"
#include "dispatch/call.h"

#define DEV_DATA_NAME "data.backup"

struct dev_data; /* Opaque. */

/* Creates the state for a file in dir. The caller owns *out; it is NULL on error. NOMEM. */
RC dev_data_init(struct dev_data **out, const char *dir);
/* Frees *data and sets it to NULL. Call it after dev_data_end. Accepts NULL. */
void dev_data_close(struct dev_data **data);

/* Loads the file into the store, and starts saving changes. An unreadable file is renamed, and
 * its new name is logged. QUOTA: the data exceeds the node's limits; the file is unchanged, and
 * *why names the limit. loop and shared are borrowed until dev_data_end. */
RC dev_data_begin(struct dev_data *data, uv_loop_t *loop, const struct state_shared *shared,
                  struct status *why);
/* Saves the last changes. Call it after the node has stopped serving and the loop has ended.
 * Does nothing if dev_data_begin has not succeeded. IO, with *why. */
RC dev_data_end(struct dev_data *data, struct status *why);
