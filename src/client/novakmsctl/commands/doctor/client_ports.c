/* SPDX-License-Identifier: Apache-2.0 */
/* Connects to the hosts' client ports, and compares who responds with the registry (client_ports.h). */
#include "novakmsctl/commands/doctor/client_ports.h"

#include <inttypes.h>
#include <string.h>

#include "novakmsctl/commands/doctor/candidates.h"
#include "novakmsctl/commands/doctor/report.h"
#include "novakmsctl/trust/evidence.h"

/* As in tools/host/slots.py. */
enum { CLIENT_PORT = 8442, SLOT_A_PORT = 8443, SLOT_B_PORT = 8444 };

/* Returns false if the instance does not work, or its host's client port is not known. */
static bool client_url(const struct ctl_options *o, const struct ctl_instance *node,
                       char out[static URL_TARGET_BYTES]) {
    const uint64_t given = o->doctor.client_port;
    struct url_parts parts;
    out[0] = '\0';
    if (!ctl_instance_is(node, IS_WORKING, 0) || url_parse(node->url, &parts).err != E_OK ||
        (given == 0 && parts.port != SLOT_A_PORT && parts.port != SLOT_B_PORT)) {
        return false;
    }
    ctl_append(out, URL_TARGET_BYTES, "https://%s:%" PRIu64, parts.host,
               given != 0 ? given : CLIENT_PORT);
    return true;
}

/* Returns the working instances whose host has this client URL. */
static struct ctl_set nodes_behind(const struct ctl_options *o, const struct ctl_survey *s,
                                   const char *url) {
    struct ctl_set set = { 0 };
    for (size_t i = 0; i < s->count; i++) {
        char own[URL_TARGET_BYTES];
        if (client_url(o, &s->at[i], own) && strcmp(own, url) == 0) {
            ctl_set_add(&set, i);
        }
    }
    return set;
}

static void judge(const struct ctl_evidence *evidence, const struct ctl_set *expected,
                  struct ctl_survey *s) {
    const size_t idx = ctl_find_wallet(s, wallet_span(&evidence->wallet));
    const bool passes = evidence->is_received && idx < s->count && expected->has[idx];
    for (size_t i = 0; i < s->count; i++) {
        if (expected->has[i]) {
            s->at[i].verdicts[TOPIC_CLIENT_PORT] = passes ? CTL_PASSES : CTL_FAILS;
        }
    }
}

/* Checks several hosts at once, from the instance *idx on, and advances *idx. */
static RC check_batch(const struct ctl_options *o, struct ctl_survey *s, size_t *idx) {
    char list[CTL_ADD_COUNT_MAX * URL_TARGET_BYTES] = "";
    struct ctl_set hosts[CTL_ADD_COUNT_MAX] = { 0 };
    AUTO(ctl_nodes_close) struct ctl_nodes nodes = { 0 };
    size_t count = 0;
    for (; *idx < s->count && count < CTL_ADD_COUNT_MAX; (*idx)++) {
        char url[URL_TARGET_BYTES];
        if (!client_url(o, &s->at[*idx], url)) {
            continue;
        }
        hosts[count] = nodes_behind(o, s, url);
        if (ctl_set_first(&hosts[count]) == *idx) {
            ctl_append(list, sizeof(list), "%s,", url);
            count++;
        }
    }
    TRY(count > 0 ? ctl_ask_urls(o, list, count, &nodes) : OK);
    for (size_t i = 0; i < nodes.count; i++) {
        judge(nodes.at[i].evidence, &hosts[i], s);
    }
    return OK;
}

RC ctl_observe_client_ports(const struct ctl_options *o, struct ctl_survey *s) {
    size_t idx = 0;
    while (idx < s->count) {
        TRY(check_batch(o, s, &idx));
    }
    return OK;
}
