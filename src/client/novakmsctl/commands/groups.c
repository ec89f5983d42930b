/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the groups of commands, in the order of the help.
 *
 * To add a command: in its group's folder, add the code, a row in table.c, a passage in manual.in, and its
 * options' values in options.h. List a new group in groups.c, groups.h, common/options.h and
 * novakmsctl.1.in. Build, and run tools/internal/gen-ctl. Add the command to test_cli.py, test_cli_help.py,
 * test_cli_json.py and test_false_node.py. Only ctl_connect may open a client, so that every connection has
 * a trust policy. A command that an owner signs lists CTL_SIGNING_USES, and passes its text to
 * ctl_authorize. */
#include "novakmsctl/commands/groups.h"

const struct ctl_group *const ctl_groups[] = {
    &ctl_app_group,      &ctl_app_key_group,  &ctl_kv_group,        &ctl_keys_group,
    &ctl_secrets_group,  &ctl_cluster_group,  &ctl_status_group,    &ctl_doctor_group,
    &ctl_identity_group, &ctl_verify_group,   &ctl_backup_group,    &ctl_request_group,
    &ctl_rotate_group,   &ctl_audit_group,    &ctl_custodian_group, &ctl_anchor_group,
    &ctl_approve_group,  &ctl_recovery_group, &ctl_exit_group,      NULL,
};
