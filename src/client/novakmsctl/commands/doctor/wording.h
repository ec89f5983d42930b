/* SPDX-License-Identifier: Apache-2.0 */
/* The advice that differs between plain Nitro and the Nova platform. Pure. Any thread. */
#pragma once

#include "novakmsctl/commands/doctor/report.h"

enum ctl_phrase {
    PHRASE_NONE,
    PHRASE_BUILD_AND_SEND,
    PHRASE_BUILD_ONE,
    PHRASE_BUILD_RESULT,
    PHRASE_VERIFICATION,
    PHRASE_PIN_SETTING,
    PHRASE_PIN_COMMAND,
    PHRASE_START,
    PHRASE_START_MEANWHILE,
    PHRASE_START_FIRST,
    PHRASE_WHERE_TO_CHECK,
    PHRASE_WHERE_TO_SHUT_DOWN,
    PHRASE_SHUT_DOWN_LISTED,
    PHRASE_SEND_STOPS,
    PHRASE_DEFER_STOPS,
    PHRASE_AFTER_RECOVERY,
    PHRASE_AFTER_UPGRADE,
    PHRASE_ACTIVATE_APP,
    PHRASE_APP_SETTINGS,
    PHRASE_PLATFORM_MAY_OWN,
    PHRASE_OR_UNVERIFIED,
    PHRASE_KEEP_REVOKED,
    PHRASE_CHAIN_SERVERS,
    PHRASE_NO_SOURCES,
    PHRASE_KEY_SERVICE_DOWN,
    PHRASE_COUNT,
};

/* Returns the static text for the survey's kind of cluster. It may be empty. */
const char *ctl_phrase(const struct ctl_survey *s, enum ctl_phrase phrase);
/* Call it once, after the checks. On plain Nitro, it ends each item that has starts_nodes with the command for that.
 * On the platform, it names that chapter's pages. */
void ctl_report_finish(const struct ctl_survey *s, struct ctl_report *r);
