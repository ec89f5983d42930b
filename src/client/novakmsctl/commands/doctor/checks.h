/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of a survey. Each function appends its findings to the report; a bool says whether it has added any.
 * Pure. */
#pragma once

#include "novakmsctl/commands/doctor/report.h"
#include "novakmsctl/commands/doctor/wording.h"

/* ---- One function for each command ---- */

void ctl_check_all(const struct ctl_survey *s, struct ctl_report *r);
/* For doctor --new-cluster, which runs before there are shares and backups. */
void ctl_check_new_cluster(const struct ctl_survey *s, struct ctl_report *r);
/* These two add at least one item, and the first is the next step. */
void ctl_plan_recovery(const struct ctl_survey *s, struct ctl_report *r);
void ctl_plan_upgrade(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id);

/* ---- Which enclaves should be registered (check_candidates.c) ---- */

/* Gives each candidate its version, and refuses those that cannot join it. wanted_id is an upgrade's version, or 0.
 * Call it before any check. */
void ctl_judge_candidates(struct ctl_survey *s, uint64_t wanted_id);
/* Returns the silent instances at whose URL this candidate responds; for NULL, any candidate. */
struct ctl_set ctl_displaced(const struct ctl_survey *s, const struct ctl_candidate *by);
/* Says so if a candidate has displaced an instance of the set. */
void ctl_advise_restarts(struct ctl_item *item, const struct ctl_survey *s,
                         const struct ctl_set *set);
/* Returns true if a candidate is due for registration or funds, or a URL of --add has no acceptable enclave. */
bool ctl_has_additions(const struct ctl_survey *s);
bool ctl_check_additions(const struct ctl_survey *s, struct ctl_report *r);

/* ---- Whether the cluster serves (check_service.c) ---- */

/* Reports a cluster file whose app is not the KMS, which makes all other checks misleading. */
bool ctl_check_app(const struct ctl_survey *s, struct ctl_report *r);
/* Returns true if a running node may have the data, whether or not it serves. Adds no finding. */
bool ctl_has_survivor(const struct ctl_survey *s);
/* Acts on --give-up, and refuses a --gone that is evidently wrong. */
bool ctl_check_declarations(const struct ctl_survey *s, struct ctl_report *r);
/* Reports that this command's RPC servers have no fresh block. That precludes every step but a backup. */
bool ctl_check_old_head(const struct ctl_survey *s, struct ctl_report *r);
/* Finds the most urgent reason for which calls fail, or are about to. */
bool ctl_check_outage(const struct ctl_survey *s, struct ctl_report *r);
bool ctl_check_unreachable(const struct ctl_survey *s, struct ctl_report *r);
/* Finds missing and idle nodes of a cluster in which some node serves. */
void ctl_check_members(const struct ctl_survey *s, struct ctl_report *r);
/* Advises to save the data of running instances, and then to give them up unless that may lose a generation. */
void ctl_advise_give_up(struct ctl_item *item, const struct ctl_survey *s,
                        const struct ctl_set *set);
/* Adds a warning and returns true if the set may be on another branch than the other nodes. */
bool ctl_advise_branches(struct ctl_item *item, const struct ctl_survey *s,
                         const struct ctl_set *set);

/* ---- Whether it is prepared for the next failure (check_upkeep.c) ---- */

/* Reports the instances whose verdict on this topic is CTL_FAILS, unless the operator ignores the topic. */
bool ctl_check_verdicts(const struct ctl_survey *s, struct ctl_report *r, enum ctl_topic topic);
/* Returns the hash of the newest generation, borrowed from the survey, or NULL unless all nodes agree on it. */
const char *ctl_agreed_generation(const struct ctl_survey *s);
/* Advises the Dockerfile's line that pins the newest generation, or says why there is none. */
void ctl_advise_pin(struct ctl_item *item, const struct ctl_survey *s);
/* Writes the rule under which a strict build keeps every node's generations. Returns false without an agreed
 * generation, and while an entry is neither in use, skipped nor voided (check_rule.c). */
bool ctl_agreed_rule(const struct ctl_survey *s, struct custody_rule *out);
/* Advises the lines of custodians.txt that go with the pin, if a strict build needs any. */
void ctl_advise_rule(struct ctl_item *item, const struct ctl_survey *s);
/* Reports a strict version that would lose a generation, or has not been checked. */
bool ctl_check_rule(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id);
bool ctl_check_approval(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id);
bool ctl_check_contract(const struct ctl_survey *s, struct ctl_report *r);
/* Reports members whose master secret is not the one on chain, or that there is no contract to compare with. */
bool ctl_check_secret(const struct ctl_survey *s, struct ctl_report *r);
/* Like ctl_check_secret, but only if such a member is out of service and, with approval on, stays so. */
bool ctl_check_kept_secret(const struct ctl_survey *s, struct ctl_report *r);
bool ctl_check_backup(const struct ctl_survey *s, struct ctl_report *r);
/* Reports a list of custodians that cannot recover the secret; with wants_all, also a single missing share. */
bool ctl_check_shares(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id,
                      bool wants_all);
/* Reports custodians whose approval of the version would lapse if the old nodes stopped now. */
bool ctl_check_synced(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id);

/* ---- Whether it could be trusted from the start (check_new_cluster.c) ---- */

/* Reports contracts that are not genuine, unless the user accepts a registry with an administrator. */
bool ctl_check_registry(const struct ctl_survey *s, struct ctl_report *r);
/* Returns the nodes that prove the user's code, are built for this KMSRegistry, and hold the secret that it names. */
struct ctl_set ctl_verified_holders(const struct ctl_survey *s);
/* Returns the index of such a node that has generated the secret and serves, or s->count. */
size_t ctl_find_maker(const struct ctl_survey *s);

/* ---- Whether it will keep reading the chain (check_sources.c) ---- */

void ctl_check_sources(const struct ctl_survey *s, struct ctl_report *r);
/* Reports those of these instances that one more failed chain source would leave without a majority. */
bool ctl_check_spare_source(const struct ctl_survey *s, struct ctl_report *r,
                            const struct ctl_set *among);
