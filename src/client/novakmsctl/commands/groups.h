/* SPDX-License-Identifier: Apache-2.0 */
/* The groups of commands. Each is defined in its folder's table.c. */
#pragma once

#include "novakmsctl/common/command.h"

extern const struct ctl_group ctl_kv_group;
extern const struct ctl_group ctl_app_group;
extern const struct ctl_group ctl_app_key_group;
extern const struct ctl_group ctl_keys_group;
extern const struct ctl_group ctl_secrets_group;
extern const struct ctl_group ctl_cluster_group;
extern const struct ctl_group ctl_status_group;
extern const struct ctl_group ctl_doctor_group;
extern const struct ctl_group ctl_identity_group;
extern const struct ctl_group ctl_verify_group;
extern const struct ctl_group ctl_backup_group;
extern const struct ctl_group ctl_request_group;
extern const struct ctl_group ctl_rotate_group;
extern const struct ctl_group ctl_audit_group;
extern const struct ctl_group ctl_anchor_group;
extern const struct ctl_group ctl_approve_group;
extern const struct ctl_group ctl_custodian_group;
extern const struct ctl_group ctl_recovery_group;
extern const struct ctl_group ctl_exit_group;
