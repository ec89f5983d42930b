/* SPDX-License-Identifier: Apache-2.0 */
/* The *rule* of a build with "strict on" (docs/verify.md#check-a-rule), as one word that a custodian
 * copies from the verifier: PIN,REVIEWED[,DETACHED]..., where PIN may be "none". No I/O. One thread. */
#pragma once

#include "base/status.h"
#include "custody/custody.h"
#include "novakms/v1/rotation.pb-c.h"

#define CTL_RULE_TEXT_BYTES \
    ((1 + ROTATION_DETACHED_COUNT_MAX) * (3 + 2 * GENERATION_HASH_BYTES) + 8)
#define CTL_RULE_ADVICE                                                              \
    "Add --strict-rule RULE, as your own verification of the build has printed it. " \
    "`--strict-rule off` "                                                           \
    "accepts a build without \"strict on\", in which KMSRegistry's owner can fork the cluster."
#define CTL_NO_RULE_TEXT                                                                           \
    "this build is strict, but your anchor lacks its rule. Record it with `novakmsctl anchor add " \
    "0xMEASUREMENT --strict-rule RULE`, from your own verification."
#define CTL_WRONG_ENTRY_PAGE "docs/operators/runbooks/wrong-entry.md"

/* The value of --strict-rule. */
struct ctl_strict {
    bool is_given;
    const struct custody_rule *rule; /* NULL: off. */
};
/* A parser for cli_option.parse, which stores a struct ctl_strict. */
bool ctl_parse_strict(const char *text, void *field);

/* Parses a rule. *out is static, so anchors can be copied; equal rules have the same address. MALFORMED, or TOO_BIG
 * after 256 different rules. */
RC ctl_rule_read(struct span text, const struct custody_rule **out);
/* Returns `text`. */
const char *ctl_rule_text(const struct custody_rule *rule, char text[static CTL_RULE_TEXT_BYTES]);
/* Adds a detached generation, unless the rule has it. Returns false if the rule is full. */
bool ctl_rule_detach(struct custody_rule *rule, const uint8_t *hash);
/* Reads what a node reports of its build, which must never enter an anchor. Returns false for no view, a build that is
 * not strict, and a malformed report. */
bool ctl_rule_of_view(const Novakms__V1__GetRotationResponse *view, struct custody_rule *out);

/* Checks that a build with this rule keeps every generation that a node uses, and stays on its line. `view` is a
 * result of ctl_node_rotation. DENIED, or UNAVAILABLE without a view; *why completes "The build ...". */
RC ctl_rule_check(const struct custody_rule *rule, const struct generation_list *chain,
                  const Novakms__V1__GetRotationResponse *view, struct status *why);
