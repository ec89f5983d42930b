/* SPDX-License-Identifier: Apache-2.0 */
/* The ports and the process that relay the application's connections (network.h). */
#include "agent/network.h"

#include <stdlib.h>
#include <unistd.h>

#include "agent/serve.h"
#include "base/log.h"

#define CONN_COUNT_MAX 1024u /* For each port. */
#define OTHER_FD_COUNT 128u  /* Listeners and loops. */
/* Longer than a node's, because an application's first response may follow an upload or a long poll. */
#define WAIT_MS_MAX (5u * 60 * 1000)

/* Compares the ports as bound, because the system chooses the number of a port 0. The supervisor keeps them all, so the
 * result holds across restarts of the agent. */
static bool is_own_port(uint16_t port, const struct agent_options *o,
                        const struct agent_listeners *listeners) {
    bool is_own = port == o->egress_port;
    for (size_t i = 0; i < AGENT_LISTENER_COUNT; i++) {
        is_own = is_own || port == listeners->ports[i];
    }
    return is_own;
}

static RC add_port(struct agent_network *network, bool is_ingress, uint16_t port,
                   struct status *why) {
    struct relay_cfg *cfg = &network->cfgs[network->count];
    *cfg = (struct relay_cfg){ .name = is_ingress ? "expose" : "egress",
                               .is_ingress = is_ingress,
                               .vsock_port = port,
                               .loopback_port = port,
                               .wait_ms_max = WAIT_MS_MAX,
                               .inner = "application" };
    TRY(relay_listen(cfg, &network->fds[network->count], why));
    network->count++;
    LOG(INFO, "agent.listen", "%s=%u", cfg->name, (unsigned)port);
    return OK;
}

RC agent_network_init(struct agent_network *network, const struct agent_options *o,
                      const struct agent_listeners *listeners, struct status *why) {
    network->count = 0;
    for (size_t i = 0; i < o->exposed.count; i++) {
        if (is_own_port(o->exposed.at[i], o, listeners)) {
            return FAIL(why, DENIED,
                        "--expose %u names a port of the agent, which the host must never reach. "
                        "Expose only your program's own ports.",
                        (unsigned)o->exposed.at[i]);
        }
        TRY(add_port(network, true, o->exposed.at[i], why));
    }
    return o->egress_port == 0 ? OK : add_port(network, false, o->egress_port, why);
}

/* Divides the descriptors in advance, so that no port can use up those of another. */
static RC start_relays(const struct agent_network *network, struct relay **relays,
                       struct status *why) {
    const uint64_t fd_count_per_share = 2 * (uint64_t)network->count;
    const uint64_t limit =
        relay_raise_fd_limit(OTHER_FD_COUNT + CONN_COUNT_MAX * fd_count_per_share);
    if (limit < OTHER_FD_COUNT + fd_count_per_share) {
        return FAIL(why, QUOTA, "the limit of open files is too low");
    }
    for (size_t i = 0; i < network->count; i++) {
        const uint64_t share = (limit - OTHER_FD_COUNT) / fd_count_per_share;
        struct relay_cfg cfg = network->cfgs[i];
        cfg.conn_count_max = share < CONN_COUNT_MAX ? (uint32_t)share : CONN_COUNT_MAX;
        TRY(relay_init(&relays[i], &cfg, network->fds[i], why));
        TRY(relay_start(relays[i]));
    }
    return OK;
}

_Noreturn void agent_network_run(const struct agent_network *network) {
    struct relay *relays[AGENT_RELAY_COUNT_MAX] = { 0 };
    struct status why = { 0 };
    sigset_t stop;
    int number = 0;
    const struct rc rc = start_relays(network, relays, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        LOG(ERROR, "agent.relay", "%s", why.text);
        _exit(EXIT_FAILURE);
    }
    LOG(INFO, "agent.relay", "pid=%d", getpid());
    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, AGENT_SIGNAL);
    (void)sigwait(&stop, &number);
    relay_drain(relays, network->count, AGENT_DRAIN_MS);
    _exit(EXIT_SUCCESS);
}
