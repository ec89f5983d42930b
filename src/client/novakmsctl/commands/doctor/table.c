/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that check a cluster and lead through its procedures: their options, help and examples. */
#include <unistd.h>

#include "base/text.h"
#include "novakmsctl/commands/doctor/candidates.h"
#include "novakmsctl/commands/doctor/doctor.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/common/shared_options.h"

static bool is_id(struct span item) {
    uint64_t id = 0;
    return bytes_parse_decimal(item, UINT64_MAX, &id).err == E_OK && item.ptr[0] != '0';
}

static bool is_ignorable(struct span item) {
    const enum ctl_topic topic = ctl_topic_named(item);
    return (topic >= CTL_TOPIC_IGNORABLE_FIRST || topic == TOPIC_CHAIN_STALE) &&
           topic < TOPIC_COUNT && ctl_topics[topic].level != CTL_PROCEDURE;
}

static bool parse_list(const char *text, void *field, bool (*is_valid)(struct span item)) {
    struct span left = text_setting(text);
    struct span item = SPAN_EMPTY;
    size_t count = 0;
    for (; text_next(&left, &item); count++) {
        if (!is_valid(item)) {
            return false;
        }
    }
    return count > 0 && ctl_append_text(text, field, CTL_DOCTOR_LIST_COUNT_MAX);
}

static bool parse_ids(const char *text, void *field) {
    return parse_list(text, field, is_id);
}

static bool parse_ignored(const char *text, void *field) {
    return parse_list(text, field, is_ignorable);
}

static bool is_url(struct span item) {
    char url[URL_TARGET_BYTES];
    return ctl_url_read(item, url);
}

static bool parse_urls(const char *text, void *field) {
    return parse_list(text, field, is_url);
}

static bool parse_port(const char *text, void *field) {
    return cli_parse_count(text, UINT16_MAX, field);
}

unsigned ctl_node_count(const struct ctl_options *o) {
    uint64_t count = 0;
    return o->nodes != NULL && cli_parse_count(o->nodes, CTL_INSTANCE_COUNT_MAX, &count)
               ? (unsigned)count
               : 0;
}

static const char *check_common(const struct ctl_options *o) {
    struct ctl_urls urls;
    if (o->nodes != NULL && ctl_node_count(o) == 0) {
        return "--nodes must be a number from 1 to 256.";
    }
    _Static_assert(CTL_ADD_COUNT_MAX == 9, "the message has the number");
    return ctl_urls_of_options(o, &urls) ? NULL
                                         : "--add takes at most 9 URLs; add the others afterwards.";
}

static const char *check_doctor(const struct ctl_options *o) {
    if (o->origin != NULL && o->doctor.save_origin != NULL) {
        return "--origin and --save-origin exclude each other.";
    }
    if ((o->origin != NULL || o->doctor.save_origin != NULL) && !o->doctor.is_new_cluster) {
        return "--origin and --save-origin need --new-cluster.";
    }
    if (o->safe_file != NULL && o->doctor.add[0] == NULL) {
        return "doctor writes --safe-file only with --add.";
    }
    const char *error = check_common(o);
    return error != NULL ? error : ctl_check_origin_options(o);
}

static const char *check_upgrade(const struct ctl_options *o) {
    const struct ctl_doctor_options *given = &o->doctor;
    if (given->stop_with != NULL && (given->once || o->json)) {
        return "--stop-with needs a run that waits, so leave out --once and --json.";
    }
    if (given->stop_with != NULL && !o->yes && isatty(STDIN_FILENO) == 0) {
        return "--stop-with asks before it shuts nodes down, so it needs a terminal, or --yes.";
    }
    if (given->pins && (given->add[0] != NULL || given->stop_with != NULL || o->json)) {
        return "--pin only changes the build's files, so leave out --add, --stop-with and --json.";
    }
    return ctl_upgrade_version(o) != 0
               ? check_common(o)
               : "VERSION must be the number of an enrolled version, such as 2.";
}

static const struct cli_option options[] = {
    { "ignore", "ID[,ID]...", NULL, 0, parse_ignored, CTL_FIELD(doctor.ignore),
      "ids that doctor prints, except those about the service itself",
      "Accept these findings, such as backup-old." },
    { "gone", "N[,N]...", NULL, 0, parse_ids, CTL_FIELD(doctor.gone), "ids of instances",
      "You have seen on the platform or the hosts that these instances have exited." },
    { "give-up", "N[,N]...", NULL, 0, parse_ids, CTL_FIELD(doctor.give_up), "ids of instances",
      "These instances run, but will never serve again. Their data must be saved first." },
    { "new-cluster", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(doctor.is_new_cluster), "",
      "Check only a new deployment: a node of your code must have generated the master secret." },
    { "save-origin", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(doctor.save_origin), "a file",
      "With --new-cluster: save the proof of the master secret's origin. On AppRegistry, the "
      "default is the cluster file's name with .origin." },
    { "vulnerable", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(doctor.is_vulnerable), "",
      "The other versions have a flaw: deprecate them early, and revoke them at once." },
    { "revoke", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(doctor.revoke), "",
      "End with the revocation of the older versions, and wait until it is executed." },
    { "revoke-newer", "N[,N]...", NULL, 0, parse_ids, CTL_FIELD(doctor.revoke_newer),
      "numbers of versions", "Like --revoke, and include these newer ENROLLED versions." },
    { "add", "URL[,URL]...", NULL, 0, parse_urls, CTL_FIELD(doctor.add),
      "URLs such as https://HOST:8443",
      "On AppRegistry: verify these enclaves against --measurement, and print the transaction that "
      "registers them." },
    { "stop-with", "COMMAND", NULL, 0, cli_parse_text, CTL_FIELD(doctor.stop_with), "a command",
      "On AppRegistry: after asking, run COMMAND with the URL of each node that is to be shut "
      "down." },
    { "client-port", "N", "NOVAKMS_CLIENT_PORT", 0, parse_port, CTL_FIELD(doctor.client_port),
      "a port from 1 to 65535",
      "On AppRegistry: the hosts' client port. Default: 8442, for nodes on port 8443 or 8444." },
    { "pin", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(doctor.pins), "",
      "Only write the newest generation and today's SNAPSHOT into the configuration folder, or a "
      "fork's ./Dockerfile." },
    { "once", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(doctor.once), "",
      "Show the next step, and do not wait. --json implies this." },
};

/* clang-format off */
#define CHECK_USES \
    { .name = "add", .combines = true }, { .name = "rpc-url" }, { .name = "ignore", .combines = true }, \
    { .name = "client-port" }
#define PROCEDURE_USES \
    { .name = "gone", .combines = true }, { .name = "give-up", .combines = true }, \
    { .name = "once" }, { .name = "safe-file" }
/* clang-format on */

static const struct ctl_option_use doctor_options[] = {
    { .name = "nodes" },
    { .name = "new-cluster" },
    { .name = "save-origin" },
    { .name = "origin",
      .help = "With --new-cluster: verify this saved origin, instead of asking the first node." },
    { .name = "origin-measurement" },
    { .name = "administrator" },
    { .name = "safe-file", .help = "Also write the transaction of --add to FILE, for a Safe." },
    CHECK_USES,
    { 0 },
};

static const struct ctl_option_use upgrade_options[] = {
    { .name = "pin" },
    { .name = "stop-with" },
    { .name = "yes" },
    { .name = "vulnerable" },
    { .name = "revoke" },
    { .name = "revoke-newer", .combines = true },
    { .name = "nodes",
      .help = "Keep N nodes, and replace one at a time. Default: all new nodes start first." },
    PROCEDURE_USES,
    CHECK_USES,
    { 0 },
};

static const struct ctl_option_use recover_options[] = {
    { .name = "nodes" },
    PROCEDURE_USES,
    CHECK_USES,
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "doctor",
        .id = CTL_DOCTOR,
        .operands = "",
        .roles = CTL_ROLE_OPERATOR,
        .help = "Check the whole cluster, and say what to do about each problem.",
        .details = "Needs no key. Exits with 1 if it finds a problem, and with 5 if it cannot read "
                   "the chain.",
        .example = "doctor --nodes 5",
        .options = doctor_options,
        .check = check_doctor,
        .option_sets = CTL_CLUSTER_OPTIONS | CTL_ATTESTATION_OPTIONS,
        .finds_nodes = true,
        .ask = ctl_doctor,
        .halt_s_max = CTL_HALT_S_ANY,
    },
    {
        .name = "upgrade",
        .id = CTL_UPGRADE,
        .operands = "VERSION",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OPERATOR,
        .help = "Lead through an upgrade or a rollback to an enrolled version.",
        .details = "Prints each step and its transactions, and waits for it. Sends nothing, and "
                   "needs no key.",
        .example = "upgrade 2 --safe-file batch.json",
        .options = upgrade_options,
        .option_sets = CTL_CLUSTER_OPTIONS | CTL_ATTESTATION_OPTIONS,
        .check = check_upgrade,
        .finds_nodes = true,
        .ask = ctl_doctor,
    },
    {
        .name = "recover",
        .id = CTL_RECOVER,
        .operands = "",
        .roles = CTL_ROLE_OPERATOR,
        .help = "Lead back to service after the loss of a node, the majority or all nodes.",
        .details = "Prints each step and its transactions, and waits for it. Sends nothing, and "
                   "needs no key.",
        .example = "recover --gone 4,5,6",
        .options = recover_options,
        .check = check_common,
        .option_sets = CTL_CLUSTER_OPTIONS | CTL_ATTESTATION_OPTIONS,
        .finds_nodes = true,
        .ask = ctl_doctor,
        .halt_s_max = CTL_HALT_S_ANY,
    },
};

const struct ctl_group ctl_doctor_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
