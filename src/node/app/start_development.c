/* SPDX-License-Identifier: Apache-2.0 */
/* Starts a development build. With --dev the node is a single process with a local wallet and a
 * registry file, and needs no chain and no Odyn. Without --dev it runs on chain. */
#include <stdio.h>

#include "app/node.h"
#include "app/privileges.h"
#include "app/start.h"
#include "base/lock_limit.h"
#include "base/log.h"
#include "base/secret.h"
#include "dev/dev.h"

const char *node_start_help(void) {
    return "  --dev             run a development node on loopback, with a local wallet and "
           "registry\n"
           "  --dir DIR         its directory; default $XDG_STATE_HOME/nova-kms-dev, or\n"
           "                    ~/.local/state/nova-kms-dev\n";
}

bool node_start_allows_dev(void) {
    return true;
}

static RC run_dev(const struct node_args *args, struct node_config *config, struct status *why) {
    AUTO(dev_close) struct dev *dev = NULL;
    TRY(dev_init(&dev, args->dir, config, why));
    TRY(privileges_drop(config, true, why));
    return dev_run(dev, config, args->version, node_run, why);
}

int node_start(const struct node_args *args, struct node_config *config) {
    if (secret_harden_process().err != E_OK) {
        /* Event node.harden: Memory cannot be locked. See docs/reference/settings.md#locked-memory. */
        LOG(WARN, "node.harden",
            "locked_kib_max=%zu: copies of keys in other memory could be swapped to disk; raise "
            "the "
            "limit (ulimit -l unlimited)",
            lock_limit_left_bytes() / 1024);
    }
    struct status why = { 0 };
    struct rc rc =
        args->is_dev ? run_dev(args, config, &why) : node_run_on_chain(args, config, &why);
    if (rc.err == E_OK) {
        return NODE_EXIT_OK;
    }
    (void)fprintf(stderr, "nova-kms: %s\n", why.text);
    return NODE_EXIT_FAILED;
}
