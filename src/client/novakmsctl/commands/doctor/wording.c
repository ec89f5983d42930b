/* SPDX-License-Identifier: Apache-2.0 */
/* The checks word their advice for the Nova platform. This file translates a finished report for a cluster on plain
 * Nitro (checks.h). test_ctl_doctor.c fails if any finding still names the platform afterwards. */
#include <string.h>

#include "novakmsctl/commands/doctor/checks.h"

#define START_THEM                                                                               \
    "`tools/host/enclaves start FILE HOST...` starts enclaves, and prints their URLs. Then add " \
    "--add URL,... and --measurement to this command."

static const struct {
    const char *platform;
    const char *plain;
    const char *addition; /* Sentences that end the advice, or NULL. */
} phrases[] = {
    /* Building and verifying */
    { "Then build and enroll the version on the platform, and send its commit to the custodians.",
      "Then build the image with `tools/release/enclave`, and send the configuration folder, or a "
      "fork's commit, to the custodians.",
      START_THEM },
    { "build and enroll one", "build one with `tools/release/enclave`", NULL },
    { "enroll the result", "build the result with `tools/release/enclave`", NULL },
    { "tools/release/verify-image confirms against their own build",
      "their own build prints (`tools/release/enclave` in a clone of upstream, as in "
      "docs/verify.md)",
      NULL },
    { "the Dockerfile needs ARG NOVA_KMS_PINNED_GENERATION",
      "the configuration needs PINNED_GENERATION_HASH", NULL },
    { "(it must be from a rotation",
      "(`upgrade VERSION --pin` writes it; it must be from a rotation", NULL },
    /* Starting */
    { "On the platform, deploy", "Start", START_THEM },
    { "Meanwhile, deploy", "Meanwhile, start", START_THEM },
    { "Deploy the first instance.",
      "Start the first nodes with `tools/host/enclaves start FILE HOST...`, and give their URLs to "
      "`doctor --new-cluster --add`, with --measurement.",
      NULL },
    /* Stopping */
    { "Check on the platform", "Check with `tools/host/enclaves list HOST...`", NULL },
    { "On the platform, shut down", "Shut down", NULL },
    { "down on the platform", "down with `tools/host/enclaves stop URL`", NULL },
    { "Shut down any enclave that", "With `tools/host/enclaves`, shut down any enclave that",
      NULL },
    { "send the transactions, which stop", "send the transaction, which stops", NULL },
    { "the transactions below yet: the last batch includes them. Send them",
      "the transaction below yet: a later one includes it. Send it", NULL },
    /* The registry */
    { ", and ask the platform to activate the app", ", and check your RPC server", NULL },
    { "the app's form on the platform", "the cluster file", NULL },
    { " The platform may own the app.", "", NULL },
    { ", or they were registered without zero-knowledge verification", "", NULL },
    { " Do not deprecate a revoked version.", "", NULL },
    /* The runtime, and the view of the chain */
    { "chain sources or Helios's servers", "chain sources' servers or the hosts' egress", NULL },
    { "read the chain through Helios", "have no chain sources", NULL },
    { "Odyn, the key service of these nodes' runtime,", "The key service of nova-runtime", NULL },
};
#define PHRASE_COUNT (sizeof(phrases) / sizeof(phrases[0]))

static const char *const platform_pages[] = { "docs/operators/deployment.md",
                                              "docs/operators/upgrade.md" };

/* Replaces the first occurrence, and returns false without one. */
static bool replace(char text[static CTL_TEXT_BYTES], const char *old, const char *with) {
    char rest[CTL_TEXT_BYTES] = "";
    char *at = strstr(text, old);
    if (at != NULL) {
        ctl_append(rest, sizeof(rest), "%s", at + strlen(old));
        *at = '\0';
        ctl_append(text, CTL_TEXT_BYTES, "%s%s", with, rest);
    }
    return at != NULL;
}

static void reword(struct ctl_item *item) {
    for (size_t i = 0; i < PHRASE_COUNT; i++) {
        const char *addition = phrases[i].addition;
        (void)replace(item->detail, phrases[i].platform, phrases[i].plain);
        if (replace(item->action, phrases[i].platform, phrases[i].plain) && addition != NULL &&
            strstr(item->action, addition) == NULL) {
            ctl_item_advise(item, "%s", addition);
        }
    }
    /* Those pages also explain findings that are the same everywhere. */
    const bool is_step = item->level == CTL_PROCEDURE || item->topic == TOPIC_NOT_STARTED;
    for (size_t i = 0; is_step && i < sizeof(platform_pages) / sizeof(platform_pages[0]); i++) {
        if (strcmp(item->page, platform_pages[i]) == 0) {
            item->page = ctl_topics[TOPIC_UNREGISTERED].page;
        }
    }
}

void ctl_report_reword(const struct ctl_survey *s, struct ctl_report *r) {
    for (size_t i = 0; s->registry.is_app_registry && i < r->count; i++) {
        reword(&r->at[i]);
    }
}
