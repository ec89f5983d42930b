/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the audit log: their options, help and examples. */
#include "novakmsctl/commands/audit/audit.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/shared_options.h"

static const struct cli_option options[] = {
    { "as", "cluster|owner|app", NULL, 0, ctl_parse_reader, CTL_FIELD(audit.reader),
      "cluster, owner or app",
      "Read as KMSRegistry's owner, as the owner of --app-id, or as the application of --identity. "
      "Default: whichever the identity is." },
    { "since", "TIME", NULL, 0, ctl_parse_audit_time, CTL_FIELD(audit.since_unix_ms),
      CTL_AUDIT_TIME_RULE,
      "Only events from TIME on: a date, an RFC 3339 time, or an age such as 2h." },
    { "before", "TIME", NULL, 0, ctl_parse_audit_time, CTL_FIELD(audit.before_unix_ms),
      CTL_AUDIT_TIME_RULE, "Only events before TIME." },
    { "kind", "KIND,...", NULL, 0, ctl_parse_audit_kinds, CTL_FIELD(audit.kinds),
      "kinds of events such as key.used, or their first words such as key, separated by commas",
      "Only events of these kinds. A first word, such as key, stands for all its kinds. "
      "Repeatable." },
    { "follow", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(audit.follow), "",
      "Keep showing new events." },
};

static enum ctl_exit run_audit(const struct ctl_options *o) {
    AUTO(app_file_close) struct app_file file = { 0 };
    if (o->file != NULL) {
        return ctl_audit_file(o);
    }
    /* An owner who forgets --app asks for the cluster's log, which a false node would gladly supply. */
    if (o->app_id == 0 && o->app.path == NULL && o->cluster.file != NULL &&
        ctl_nearby_read(&file) != NULL && ctl_pin_is_required(&file) &&
        file.chain_id == o->cluster.file->chain_id &&
        wallet_equal(&file.app_registry, &o->cluster.file->app_registry)) {
        ctl_pin_set(&file);
    }
    return ctl_run_for_app_or_cluster(o);
}

static const struct ctl_option_use audit_options[] = {
    { .name = "as" },
    { .name = "since" },
    { .name = "before" },
    { .name = "kind", .combines = true },
    { .name = "follow" },
    { .name = "out", .help = "Write an export to FILE (mode 0600 when new)." },
    { .name = "file",
      .help = "Verify and show this export offline (- is standard input). Needs --signer." },
    { .name = "signer" },
    { .name = "app", .help = "Read this file's application, from nodes that prove its signer." },
    CTL_OWNER_USES,
    { .name = "json", .help = "Write one JSON object for each event." },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "audit",
        .operands = "",
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER | CTL_ROLE_OPERATOR,
        .help = "Show and verify the audit log, or an exported file.",
        .example = "audit --since 2h --kind key --identity owner.key",
        .options = audit_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .run = run_audit,
        .call = ctl_audit,
        .halt_s_max = CTL_HALT_S_SERVICE,
    },
};

const struct ctl_group ctl_audit_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
