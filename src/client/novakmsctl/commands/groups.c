/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the groups of commands, in the order of --help. */
#include "novakmsctl/commands/groups.h"

const struct ctl_group *const ctl_groups[] = {
    &ctl_app_group,
    &ctl_app_key_group,
    &ctl_kv_group,
    &ctl_keys_group,
    &ctl_secrets_group,
    &ctl_cluster_group,
    &ctl_status_group,
    &ctl_doctor_group,
    &ctl_identity_group,
    &ctl_verify_group,
    &ctl_backup_group,
    &ctl_request_group,
    &ctl_rotate_group,
    &ctl_audit_group,
    &ctl_custodian_group,
    &ctl_anchor_group,
    &ctl_approve_group,
    &ctl_recovery_group,
    NULL,
};
