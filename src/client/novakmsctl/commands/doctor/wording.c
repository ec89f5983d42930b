/* SPDX-License-Identifier: Apache-2.0 */
/* Both forms of each phrase and page (wording.h). test_ctl_doctor.c fails if a finding on plain Nitro names the
 * platform. */
#include "novakmsctl/commands/doctor/wording.h"

#include <string.h>

struct forms {
    const char *plain;
    const char *platform;
};

static const struct forms phrases[PHRASE_COUNT] = {
    [PHRASE_NONE] = { "", "" },
    [PHRASE_BUILD_AND_SEND] = { "Then build the image with `tools/release/enclave`, and send the "
                                "configuration folder, or a fork's commit, to the custodians.",
                                "Then build and enroll the version on the platform, and send its "
                                "commit to the custodians." },
    [PHRASE_BUILD_ONE] = { "build one with `tools/release/enclave`", "build and enroll one" },
    [PHRASE_BUILD_RESULT] = { "build the result with `tools/release/enclave`",
                              "enroll the result" },
    [PHRASE_VERIFICATION] = { "their own build prints (`tools/release/enclave` in a clone of "
                              "upstream, as in docs/verify.md)",
                              "tools/release/verify-image confirms against their own build" },
    [PHRASE_PIN_SETTING] = { "the configuration needs PINNED_GENERATION_HASH",
                             "the Dockerfile needs ARG NOVA_KMS_PINNED_GENERATION" },
    [PHRASE_PIN_COMMAND] = { "`upgrade VERSION --pin` writes it; ", "" },
    [PHRASE_START] = { "Start", "On the platform, deploy" },
    [PHRASE_START_MEANWHILE] = { "Meanwhile, start", "Meanwhile, deploy" },
    [PHRASE_START_FIRST] = { "Start the first nodes with `tools/host/enclaves start FILE HOST...`, "
                             "and give their URLs to `doctor --new-cluster --add`, with "
                             "--measurement.",
                             "Deploy the first instance." },
    [PHRASE_WHERE_TO_CHECK] = { "with `tools/host/enclaves list HOST...`", "on the platform" },
    [PHRASE_WHERE_TO_SHUT_DOWN] = { "with `tools/host/enclaves stop URL`", "on the platform" },
    [PHRASE_SHUT_DOWN_LISTED] = { "Shut down only the instances in this step's heading.",
                                  "On the platform, shut down only the instances in this step's "
                                  "heading." },
    [PHRASE_SEND_STOPS] = { "Then send the transaction, which stops all old instances on chain.",
                            "Then send the transactions, which stop all old instances on chain." },
    [PHRASE_DEFER_STOPS] = { "Do not send the transaction below yet: a later one includes it. Send "
                             "it only if this step stays for several minutes.",
                             "Do not send the transactions below yet: the last batch includes "
                             "them. Send them only if this step stays for several minutes." },
    [PHRASE_AFTER_RECOVERY] = { "With `tools/host/enclaves`, shut down any enclave that you have "
                                "stopped on chain. Tell Prometheus and the applications' owners of "
                                "any new host.",
                                "Shut down any enclave that you have stopped on chain, and give "
                                "Prometheus the URLs of new nodes." },
    [PHRASE_AFTER_UPGRADE] = { "Check that the supervisor has this version's measurement.",
                               "Give Prometheus the URLs of the new nodes." },
    [PHRASE_ACTIVATE_APP] = { "check your RPC server", "ask the platform to activate the app" },
    [PHRASE_APP_SETTINGS] = { "the cluster file", "the app's form on the platform" },
    [PHRASE_PLATFORM_MAY_OWN] = { "", " The platform may own the app." },
    [PHRASE_OR_UNVERIFIED] = { "",
                               ", or they were registered without zero-knowledge verification" },
    [PHRASE_KEEP_REVOKED] = { "", " Do not deprecate a revoked version." },
    [PHRASE_CHAIN_SERVERS] = { "chain sources' servers or the hosts' egress",
                               "chain sources or Helios's servers" },
    [PHRASE_NO_SOURCES] = { "These nodes have no chain sources.",
                            "These nodes read the chain through Helios." },
    [PHRASE_KEY_SERVICE_DOWN] = { "The key service of nova-runtime does not respond.",
                                  "Odyn, the key service of these nodes' runtime, does not "
                                  "respond." },
};

static const struct forms pages[] = {
    { "docs/operators/deployment.md", "docs/platform/deployment.md" },
    { "docs/operators/upgrade.md", "docs/platform/upgrade.md" },
    { "docs/operators/takeover.md", "docs/platform/takeover.md" },
};

const char *ctl_phrase(const struct ctl_survey *s, enum ctl_phrase phrase) {
    ASSERT(phrase < PHRASE_COUNT);
    return s->registry.is_app_registry ? phrases[phrase].plain : phrases[phrase].platform;
}

static const char *platform_page(const char *page) {
    for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++) {
        if (strcmp(page, pages[i].plain) == 0) {
            return pages[i].platform;
        }
    }
    return page;
}

void ctl_report_finish(const struct ctl_survey *s, struct ctl_report *r) {
    for (size_t i = 0; i < r->count; i++) {
        struct ctl_item *item = &r->at[i];
        if (!s->registry.is_app_registry) {
            item->page = platform_page(item->page);
        } else if (item->starts_nodes) {
            ctl_item_advise(
                item, "`tools/host/enclaves start FILE HOST...` starts enclaves, and prints their "
                      "URLs. Then add --add URL,... and --measurement to this command.");
        }
    }
}
