/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a custodian's two commands of an upgrade as one (approve_sync.h). Only the approval accepts code: the sync
 * starts afterwards, from the anchor on disk, exactly as if it had been typed. */
#include "novakmsctl/commands/approve/approve_sync.h"

#include <stdlib.h>

#include "novakmsctl/commands/approve/approve.h"
#include "novakmsctl/commands/custodian/settings.h"
#include "novakmsctl/commands/custodian/sync.h"
#include "novakmsctl/common/output.h"

/* Too large for the stack. */
struct approval {
    struct ctl_options options;
    struct ctl_settings settings;
    char text_path[PATH_MAX];
};

static void approval_close(struct approval **a) {
    if (*a != NULL) {
        ctl_settings_close(&(*a)->settings);
        free(*a);
    }
}

static enum ctl_exit approve_as_remembered(struct approval *a, struct ctl_nodes *nodes) {
    CTL_TRY(ctl_settings_apply(&a->settings, &a->options));
    if (a->options.text == NULL) {
        if (!ctl_settings_find_text(&a->settings, a->text_path)) {
            return CTL_OTHER;
        }
        a->options.text = a->text_path;
    }
    return ctl_approve(&a->options, nodes);
}

enum ctl_exit ctl_approve_and_sync(const struct ctl_options *o, struct ctl_nodes *nodes) {
    if (!o->approve.syncs) {
        return ctl_approve(o, nodes);
    }
    AUTO(approval_close) struct approval *a = calloc(1, sizeof(*a));
    if (a == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    a->options = *o;
    const enum ctl_exit code = approve_as_remembered(a, nodes);
    ctl_nodes_close(nodes); /* Their clients borrow from the settings. */
    CTL_TRY(code);
    CTL_TRY(ctl_finish(CTL_DONE));
    a->options = *o;
    a->options.text = NULL;
    a->options.strict = (struct ctl_strict){ 0 }; /* It does not describe the old nodes. */
    a->options.custodian.waits = true;
    return ctl_custodian_sync(&a->options, nodes);
}
