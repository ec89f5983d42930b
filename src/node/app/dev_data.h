/* SPDX-License-Identifier: Apache-2.0 */
/* The data of a development node, in a backup's file (formats/backup.h) in its directory: read before the
 * node serves, written every few seconds when something has changed, and at the end. Each is written
 * beside the last one and takes its place when it is whole. On the node's controlling thread, but for the
 * writing itself. */
#pragma once

#include <uv.h>

#include "base/status.h"
#include "service/kms_methods.h"

#define DEV_DATA_NAME "data.backup"

struct dev_data; /* Opaque. */

/* Gives *out, NULL on error; the file is in dir. NOMEM. */
RC dev_data_init(struct dev_data **out, const char *dir);
/* Takes *data after dev_data_end: frees, sets NULL. Accepts a closed one. */
void dev_data_close(struct dev_data **data);

/* Fills the node's store, and keeps its file from now on. A file that cannot be read is given another
 * name, which the log has. QUOTA: the node's limits are too small for it; it stays as it is, and *why
 * names the limit. loop and shared are lent until dev_data_end. */
RC dev_data_begin(struct dev_data *data, uv_loop_t *loop, const struct service_shared *shared,
                  struct status *why);
/* Writes what has changed. The node serves nobody any more, and loop has ended. Accepts data that did not
 * begin. IO with *why. */
RC dev_data_end(struct dev_data *data, struct status *why);
