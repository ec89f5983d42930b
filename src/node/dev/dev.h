/* SPDX-License-Identifier: Apache-2.0 */
/* A development node (nova-kms --dev) and its directory. Existing files are used as they are.
 *
 * lock: held while a node runs.
 * node.key: the node's wallet key, mode 0600.
 * app.key: the wallet key of a sample application, mode 0600.
 * app.odyn: that application's enclave keys, for odyn-sim.
 * registry.json: the KMS app with this node, and app DEV_SAMPLE_APP_ID with app.key.
 * node.json: the node's addresses. Written when it serves, and removed when it exits.
 * master.key, data.backup: the master secret and the data (data.h). Only with --dir. */
#pragma once

#include "config/config.h"
#include "config/launch.h"

#define DEV_SAMPLE_APP_ID 1001

struct dev; /* Opaque. */

/* Opens or creates the directory and its files. dir is NULL for the default. The caller owns
 * *out; on error it is NULL and *why has a message. EXISTS: another node runs in the directory. */
RC dev_init(struct dev **out, const char *dir, const struct node_config *config,
            struct status *why);
/* Releases the lock, frees *dev and sets it to NULL. Accepts NULL. */
void dev_close(struct dev **dev);
/* Runs the node with `run` until a signal stops it. Prints one line to stdout when the node is ready. Wipes
 * config->master_secret once it is copied. */
RC dev_run(struct dev *dev, struct node_config *config, const char *version, node_run_fn *run,
           struct status *why);
