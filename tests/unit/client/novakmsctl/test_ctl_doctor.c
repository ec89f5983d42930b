/* SPDX-License-Identifier: Apache-2.0 */
/* What doctor, upgrade and recover say about a cluster, and which transactions they print or withhold. */
#include <inttypes.h>
#include <string.h>

#include "ctl_survey.h"
#include "novakmsctl/commands/doctor/responses.h"
#include "novakmsctl/common/output.h"
#include "test.h"

static const Novakms__V1__GetRotationResponse *const no_views[CTL_INSTANCE_COUNT_MAX] = { 0 };

/* Each letter is a chain source: ok, unknown or failing. */
static void set_sources(struct ctl_instance *node, const char *states) {
    for (const char *c = states; *c != '\0'; c++) {
        struct ctl_source *source = &node->sources[node->source_count++];
        const char *fault = *c == 'u' ? "unknown" : "failing";
        text_copy(*c == 'o' ? "ok" : fault, source->state, sizeof(source->state));
    }
}

/* On AppRegistry: an enclave of --add, or one at the URL of an instance. Its code is that of a version, or new. */
static struct ctl_candidate *add_candidate(uint8_t code, struct ctl_instance *displaced) {
    struct ctl_candidate *c = &survey.candidates[survey.candidate_count++];
    survey.registry.is_app_registry = true;
    *c = (struct ctl_candidate){ .state = CTL_CANDIDATE_VERIFIED, .is_named = displaced == NULL };
    c->url[0] = (char)(c->wallet.bytes[0] = (uint8_t)survey.candidate_count);
    c->measurement.bytes[0] = code;
    if (displaced != NULL) {
        displaced->url[0] = c->url[0];
    }
    for (size_t id = 1; id <= survey.version_count; id++) {
        const uint8_t bytes[ABI_WORD_BYTES] = { (uint8_t)id };
        (void)ctl_hex_text((struct span){ bytes, sizeof(bytes) }, survey.versions[id].measurement);
    }
    return c;
}

/* Defines a change to a row's survey, which is applied for each node. */
#define CHANGE(name, statement)                \
    static void name(struct ctl_instance *n) { \
        (void)n;                               \
        statement;                             \
    }
/* clang-format off */
CHANGE(inactive, survey.is_app_active = false)
CHANGE(overfull, survey.unexamined_count = 1)
CHANGE(foreign, survey.is_contract_foreign = true)
CHANGE(other_hash, survey.secret_hash[0] = 'x')
CHANGE(rolling, survey.node_count = 3)
CHANGE(revoking, survey.wants_revocation = true)
CHANGE(unwanted, revoking(n); survey.versions[2].is_unwanted = true)
CHANGE(same_code, revoking(n); survey.versions[1].measurement[0] = '2')
CHANGE(no_backup, n->backup_unix_s = 0)
CHANGE(old_backup, n->backup_unix_s--)
CHANGE(accepted, old_backup(n); survey.ignores[TOPIC_BACKUP_OLD] = true)
CHANGE(expiring, n->permission_unix_s--)
CHANGE(two_shares, n->fetched_count = 2)
CHANGE(one_share, n->fetched_count = 1)
CHANGE(lossy, survey.ignores[TOPIC_UNSAVED] = true)
CHANGE(lossy_one_share, lossy(n); one_share(n))
CHANGE(no_custodians, n->threshold = 0)
CHANGE(missing, n->missing_generation = 1)
CHANGE(behind, n->generation = n->version_id == 1 ? 1 : 0; ctl_note_generations(&survey, no_views))
static void get_ahead(struct ctl_instance *n, struct ctl_set lacking) {
    n->lacking = lacking;
    for (size_t i = 0; i < survey.count; i++) {
        n->lines[i] = lacking.has[i] ? CTL_LINES_UNEVEN : CTL_LINES_SAME;
    }
}
CHANGE(branch_of_1, get_ahead(n, n->version_id == 1 ? ctl_of_version(&survey, 2, 0) : n->lacking))
CHANGE(branch_of_2, get_ahead(n, n->version_id == 2 ? ctl_of_version(&survey, 1, 0) : n->lacking))
CHANGE(lead_of_1, branch_of_1(n); n->traits |= IS_STRICT)
CHANGE(lead_of_2, branch_of_2(n); n->traits |= IS_STRICT)
CHANGE(branch_of_last, survey.at[3].lines[0] = CTL_LINES_FORKED; survey.at[3].lacking.has[0] = true)
CHANGE(root_of_1, n->secret_hash[0] = n->version_id == 1 ? 'x' : '\0')
CHANGE(no_contract, survey.has_contract = false)
CHANGE(wrong_file, survey.wrong_entry = "kms_generations")
CHANGE(wrong_app, no_contract(n); survey.wrong_entry = "kms_registry")
CHANGE(misfit, n->given_count = 2)
CHANGE(unproven, n->verdicts[TOPIC_ATTESTATION_MISSING] = CTL_FAILS)
CHANGE(no_lag, n->verdicts[TOPIC_LAG] = CTL_NOT_REPORTED)
CHANGE(stripped, n->traits &= ~(unsigned)REPORTS_BACKUPS; n->verdicts[TOPIC_NO_PAGES] = CTL_FAILS)
CHANGE(unequal, n->store_bytes_max = 1000 * n->id)
CHANGE(three_voters, n->voter_count = 3)
CHANGE(no_voters, n->voter_count = 0)
CHANGE(no_pages, n->traits &= ~(unsigned)HAS_PAGES; n->verdicts[TOPIC_NO_PAGES] = CTL_FAILS)
CHANGE(stale, n->verdicts[TOPIC_CHAIN_STALE] = CTL_FAILS)
CHANGE(slow, stale(n); survey.ignores[TOPIC_CHAIN_STALE] = true)
CHANGE(old_head, slow(n); survey.is_head_old = true)
CHANGE(halted, stale(n); n->verdicts[TOPIC_CHAIN_HALTED] = CTL_FAILS)
CHANGE(halt_ignored, halted(n); slow(n))
CHANGE(old_slow, slow(n); n->verdicts[TOPIC_CHAIN_STALE] = n->version_id == 1 ? CTL_FAILS : CTL_PASSES)
CHANGE(third_slow, slow(n); n->verdicts[TOPIC_CHAIN_STALE] = n->id == 3 ? CTL_FAILS : CTL_PASSES)
CHANGE(old_release, survey.ignores[TOPIC_ATTESTATION_MISSING] = true;
       ctl_note_attestation(&survey, n->id - 1, TOPIC_ATTESTATION_MISSING, false))
CHANGE(any_code, survey.ignores[TOPIC_ATTESTATION_FAILED] = true; old_release(n))
CHANGE(all_sources, set_sources(n, "ooo"))
CHANGE(four_of_five, set_sources(n, "oofoo"))
CHANGE(three_of_four, set_sources(n, "ooof"))
CHANGE(silent_source, set_sources(n, n->id == 2 ? "ouo" : "ooo"))
CHANGE(first_list_bad, set_sources(n, n->version_id == 1 ? "oof" : "ooo"))
CHANGE(halt_and_failure, old_head(n); set_sources(n, "oof"))
CHANGE(own_server_lags, survey.is_head_old = true; set_sources(n, "oof"))
CHANGE(no_spare_accepted, three_of_four(n); survey.ignores[TOPIC_NO_SPARE_SOURCE] = true)
CHANGE(early, n->refuses_export = true)
CHANGE(lagging, n->verdicts[TOPIC_LAG] = CTL_FAILS)
CHANGE(former, n->verdicts[TOPIC_FORMER_SECRET] = CTL_FAILS)
CHANGE(rotating, n->verdicts[TOPIC_ROTATION] = CTL_FAILS)
CHANGE(all_fetched, rotating(n); n->pending_count = 3)
CHANGE(takeover, n->verdicts[TOPIC_TAKEOVER] = CTL_FAILS)
CHANGE(forged, survey.at[3].verdicts[TOPIC_ATTESTATION_FAILED] = CTL_FAILS)
CHANGE(disowned, n->traits |= IS_TRUSTED)
CHANGE(disowned_voters, disowned(n); n->voter_count = 4; n->reaches.has[0] = n->reaches.has[1] = true)
CHANGE(disowned_third, disowned(n); three_voters(n); n->reachable_count = 2)
CHANGE(ready, n->ready_count = 2)
CHANGE(ready_rotating, ready(n); rotating(n))
CHANGE(ready_foreign, ready(n); survey.is_contract_foreign = true)
CHANGE(ready_no_pages, ready(n); no_pages(n))
CHANGE(outdated, n->outdated[0] = 'A'; n->unsynced[0] = 'B')
CHANGE(departed, n->verdicts[TOPIC_ROTATION_DUE] = CTL_FAILS)
CHANGE(restored, n->verdicts[TOPIC_BACKUP_DUE] = CTL_FAILS)
CHANGE(no_hash, survey.is_hash_unset = true)
CHANGE(recovered, misfit(n); n->traits |= n->id == 2 ? HAS_RECOVERED : 0U)
CHANGE(unknown_version, revoking(n); survey.unknown_version_id = 9)
CHANGE(dropped, n->voter_count = 4)
CHANGE(approving, n->traits |= REQUIRES_APPROVAL)
CHANGE(unsynced, approving(n); outdated(n))
CHANGE(only_fetched, approving(n); n->unsynced[0] = 'B')
CHANGE(unfetched, approving(n); two_shares(n); n->awaited[0] = 'C')
CHANGE(absent, unsynced(n); unfetched(n); survey.ignores[TOPIC_NOT_READY] = true)
CHANGE(approving_dropped, approving(n); n->voter_count = 5)
CHANGE(approving_six, approving(n); n->voter_count = 6)
CHANGE(approving_disowned, approving_six(n); disowned(n); ctl_set_add(&n->reaches, 2); n->reachable_count = 5)
CHANGE(approving_joiner, approving(n); ctl_set_add(&n->reaches, 6))
CHANGE(unsafe_url, survey.registry.is_app_registry = true)
CHANGE(plain, unsafe_url(n); n->url[0] = 'h')
CHANGE(plain_revoking, plain(n); revoking(n))
CHANGE(add_1, if (n->id == 1) add_candidate(1, NULL))
CHANGE(add_2, if (n->id <= 2) add_candidate(2, NULL))
CHANGE(add_2_and_3, if (n->id <= 2) add_candidate((uint8_t)(n->id + 1), NULL))
CHANGE(add_refused, add_2(n); ctl_candidate_refuse(&survey.candidates[0], "debug mode"))
CHANGE(add_silent, add_1(n); survey.candidates[0].state = CTL_CANDIDATE_SILENT)
CHANGE(add_alias, add_2(n); survey.candidates[1].wallet = survey.candidates[0].wallet)
CHANGE(add_listed, add_1(n); survey.candidates[0].state = CTL_CANDIDATE_LISTED)
CHANGE(add_unsaved, add_2(n); no_backup(n))
CHANGE(add_in_halt, add_1(n); survey.is_head_old = true)
CHANGE(add_after_reset, add_1(n); no_hash(n))
CHANGE(restarted_1, if (n->id == 1) add_candidate(1, n))
CHANGE(readded, if (!(n->traits & IS_RUNNING)) add_candidate(1, n)->is_named = true)
CHANGE(restarted_2, revoking(n); if (n->id == 1) add_candidate(2, n))

#define SIX "1W 1W 1W 2W 2W 2W"
/* For doctor, `want` has the ids of problems and advice. Otherwise it has the step's id, the first word of each
 * command, and the transactions. */
static struct row {
    enum { DOCTOR, TO_1, TO_2, FIX_2, RECOVER } command;
    const char *versions;
    const char *instances;
    void (*change)(struct ctl_instance *n);
    const char *want;
} rows[] = {
    { DOCTOR, "E", "1W 1W 1W", NULL, "" },
    { DOCTOR, "E", "1W 1W 1", NULL, "instance-unreachable too-few-nodes" },
    { DOCTOR, "E", "1Wm 1 1", NULL, "majority-lost instance-unreachable too-few-nodes" },
    { DOCTOR, "E", "1W 1W 1Xm", NULL, "partition" },
    { DOCTOR, "DE", "1X 1X 2W 2W 2W", NULL, "two-clusters versions-differ" },
    { DOCTOR, "RE", "1S 2W 2W 2W", NULL, "instance-excluded" },
    { DOCTOR, "EE", "1W 1W 1W 2A", NULL, "awaiting-approval" },
    { DOCTOR, "EE", "2W 2W 2W", NULL, "version-unused" },
    { DOCTOR, "D", "1W 1W 1W", NULL, "version-deprecated" },
    { DOCTOR, "E", "1S 1S 1S", inactive, "app-inactive" },
    { DOCTOR, "E", "1W 1W 1W", foreign, "contract-mismatch" },
    { DOCTOR, "E", "1W 1W 1W", other_hash, "secret-changed" },
    { DOCTOR, "E", "1W 1W 1W", no_backup, "no-backup" },
    { DOCTOR, "E", "1W 1W 1W", old_backup, "backup-old" },
    { DOCTOR, "E", "1W 1W 1W", expiring, "backup-permission" },
    { DOCTOR, "E", "1W 1W 1W", two_shares, "share-not-fetched" },
    { DOCTOR, "E", "1W 1W 1W", one_share, "too-few-shares" },
    { DOCTOR, "E", "1W 1W 1W", no_custodians, "no-custodians" },
    { DOCTOR, "E", "1W 1W 1W", unequal, "memory-differs" },
    { DOCTOR, "E", "1W 1W 1W", stale, "chain-stale" },
    { DOCTOR, "E", "1W 1W 1W", halted, "chain-halted" },
    { DOCTOR, "E", "1W 1W 1W", old_head, "chain-halted" },
    { RECOVER, "E", "1W 1W 1W 1g", old_head, "chain-halted backup" },
    { RECOVER, "E", "1Sus", old_head, "chain-halted backup" },
    { TO_2, "EE", "1W 1W 1W", halt_ignored, "deploy anchor" },
    { DOCTOR, "E", "1W 1W 1W", no_pages, "pages-unreadable" },
    { DOCTOR, "E", "1W 1W 1W 1W", three_voters, "voters-unsettled" },
    { DOCTOR, "E", "1W 1W 1W 1W", forged, "attestation-failed" },

    /* Chain sources. */
    { DOCTOR, "E", "1W 1W 1W", all_sources, "" },
    { DOCTOR, "E", "1W 1W 1W", four_of_five, "source-failed" },
    { DOCTOR, "E", "1W 1W 1W", three_of_four, "no-spare-source source-failed" },
    { DOCTOR, "E", "1W 1W 1W", halt_and_failure, "chain-halted source-failed" },
    { DOCTOR, "E", "1W 1W 1W", own_server_lags, "chain-halted no-spare-source source-failed" },
    { DOCTOR, "E", "1W 1W 1W", silent_source, "no-spare-source" },
    { TO_2, "EE", "1W 1W 1W", first_list_bad, "deploy anchor" },
    { TO_2, "EE", SIX, first_list_bad, "stop stop:1 stop:2" },
    { TO_1, "EE", SIX, first_list_bad, "no-spare-source backup" },
    { TO_2, "EE", SIX, no_spare_accepted, "stop stop:1 stop:2" },
    { RECOVER, "E", "1W 1W 1W", first_list_bad, "done backup doctor" },
    /* What is owed. */
    { DOCTOR, "E", "1W 1W 1W", outdated, "custodian-not-ready custodian-not-synced" },
    { DOCTOR, "E", "1W 1W 1W", departed, "rotation-due" },
    { DOCTOR, "E", "1W 1W 1W", restored, "backup-due" },
    { DOCTOR, "E", "1J", no_hash, "not-started" },
    { DOCTOR, "E", "1", no_hash, "not-started" },
    { DOCTOR, "E", "1Jk", no_hash, "no-node-serves" },
    { RECOVER, "E", "1g 1C 1C 1C", recovered, "awaiting-shares" },
    /* A lost majority, without the app's owner. */
    { RECOVER, "E", "1Wm 1g 1g", ready, "majority-lost backup --give-up stop:2 stop:3" },
    { RECOVER, "E", "1Wm", ready, "majority-lost backup" },
    { RECOVER, "E", "1Wmu 1g 1g", ready, "save backup" },
    { RECOVER, "E", "1Wmus 1g 1g", ready, "restart custodian backup --gone" },
    { RECOVER, "E", "1Wmus 1g 1g", NULL, "refused" },
    { RECOVER, "E", "1Wmus 1g 1g", ready_rotating, "refused" },
    { RECOVER, "E", "1Wmus 1g 1g", ready_foreign, "refused" },
    { RECOVER, "E", "1Wmus 1g 1g", ready_no_pages, "refused" },
    { RECOVER, "D", "1Wmus 1g 1g", ready, "refused" },
    { RECOVER, "E", "1Wmus 1g 1", ready, "refused" },
    { RECOVER, "E", "1Wmus 1Wm 1g 1g 1g", ready, "refused" },
    /* With approval on, five of six voters stay, and five of seven. */
    { TO_2, "EE", SIX, approving, "stop stop:1" },
    { TO_2, "EE", SIX " 2W", approving, "stop stop:1 stop:2" },
    { TO_2, "EE", "1l 1W 1W 2W 2W 2W", approving, "stop stop:1" },
    { TO_2, "EE", "1l 1W 1W 2W 2W 2W", approving_dropped, "stop stop:1 stop:2" },
    { TO_2, "EE", "1W 1W 2W 2W 2W", approving_six, "wait" },
    { TO_2, "EE", "1W 1W 1O 2W 2W 2W", approving_disowned, "stop stop:1" },
    { TO_2, "EE", SIX " 2J", approving_joiner, "stop stop:1" },
    { RECOVER, "E", "1Wu 1Wu 1W 1W 1W", approving, "stop stop:1 stop:2" },
    /* Only an old node can confirm a custodian's approval. */
    { TO_2, "EE", SIX, unsynced, "stop stop:1" },
    { TO_2, "EE", "1W 2W 2W 2W", unsynced, "custodian-not-ready custodian" },
    { TO_2, "EE", "1W 2W 2W 2W", only_fetched, "custodian-not-ready custodian" },
    { TO_2, "EE", "1W 2W 2W 2W", unfetched, "share-not-fetched custodian" },
    { TO_2, "EE", "1W 2W 2W 2W", absent, "stop stop:1" },
    { TO_2, "EE", "1W 2W 2W 2W", outdated, "stop stop:1" },
    { FIX_2, "DE", "1W 2W 2W 2W", unsynced, "stop stop:1" },
    { TO_1, "EE", "2W 1W 1W 1W", unsynced, "stop stop:1" },
    /* Two batches. */
    { TO_2, "EE", "1l 1l 1W 2W 2W 2W", dropped, "stop stop:1 stop:2 stop:3" },
    { TO_2, "EE", "1l 1l 1W 2W 2W 2W", NULL, "stop stop:1 stop:2" },
    { TO_2, "EE", "2g 2W 2W 2W", revoking, "revoke custodian revoke:1 stop:1" },
    { TO_2, "RE", "2g 2W 2W 2W", revoking, "instance-unreachable stop:1" },
    { TO_2, "EE", "2g 2W 2W", revoking, "instance-unreachable stop:1" },
    { TO_1, "EE", "1W 1W 1W", unknown_version, "refused" },
    { TO_2, "EE", "2W 2W 2W", unwanted, "refused" },

    /* Silence is not death. */
    { RECOVER, "E", "1W 1W 1", NULL, "instance-unreachable --gone" },
    { RECOVER, "E", "1W 1W 1gh", NULL, "wait" },
    { RECOVER, "E", "1W 1W 1Wg", NULL, "refused" },
    { RECOVER, "E", "1W 1W 1g 1", NULL, "instance-unreachable stop:3" },
    { RECOVER, "E", "1W 1W 1g", takeover, "takeover recovery" },
    { RECOVER, "E", "1Wm 1 1", NULL, "majority-lost backup --gone" },
    { RECOVER, "E", "1Wm 1g 1g", NULL, "majority-lost backup stop:2 stop:3" },
    { RECOVER, "E", "1Wm 1g 1g", slow, "majority-lost backup stop:2 stop:3" },
    { RECOVER, "E", "1W 1W 1W", NULL, "done backup doctor" },
    { RECOVER, "E", "1W 1W 1W", no_pages, "pages-unreadable" },
    /* A total loss. */
    { RECOVER, "E", "", NULL, "no-node-responds" },
    { RECOVER, "E", "1g 1", NULL, "no-node-responds --gone" },
    { RECOVER, "E", "1g 1g", NULL, "no-node-responds" },
    { RECOVER, "E", "1 1C 1C 1C", NULL, "awaiting-shares --gone" },
    { RECOVER, "E", "1g 1C 1C 1C", NULL, "awaiting-shares recovery" },
    { RECOVER, "E", "1g 1C 1C 1C", overfull, "too-many-instances stop:1" },
    { RECOVER, "EE", "1g 2C", NULL, "awaiting-shares" },
    { RECOVER, "EE", "1g 2C 2C 2C", NULL, "awaiting-shares stop:1" },
    { RECOVER, "E", "1g 1H 1H", missing, "generation-missing recovery" },
    { RECOVER, "E", "1 1H 1H", NULL, "awaiting-restore --gone" },
    { RECOVER, "E", "1g 1H 1H", NULL, "awaiting-restore restore" },
    { RECOVER, "E", "1Jk 1H 1H", NULL, "no-node-serves recovery" },
    { RECOVER, "RE", "1O 2H 2H", NULL, "no-node-serves recovery" },
    { RECOVER, "RE", "1O 2H 2H", disowned, "awaiting-restore restore" },
    { RECOVER, "RE", "1O 2H 2H", old_release, "no-node-serves recovery" },
    { RECOVER, "RE", "1O 2H 2H", any_code, "awaiting-restore restore" },
    { RECOVER, "EE", "1Ou 2W 2W", disowned_third, "stop stop:1" },
    { RECOVER, "EE", "1Ou 2W 2Xm", disowned_third, "refused" },
    { RECOVER, "E", "1W 1H 1H", NULL, "node-out-of-service recovery" },
    { RECOVER, "E", "1g 1C 1C 1C", misfit, "awaiting-shares recovery recovery" },
    { RECOVER, "E", "1g", wrong_app, "contract-mismatch" },
    { DOCTOR, "E", "1", wrong_app, "contract-mismatch" },
    /* Either branch may be an attacker's, so no side is offered for giving up. */
    { RECOVER, "EE", "1W 2X", NULL, "two-clusters backup --give-up" },
    { RECOVER, "EE", "1W 2X", branch_of_1, "two-clusters backup backup" },
    { RECOVER, "EE", "1W 2X", branch_of_2, "two-clusters backup backup" },
    { RECOVER, "EE", "1W 2X", lead_of_1, "two-clusters backup" },
    { RECOVER, "EE", "1W 2X", lead_of_2, "two-clusters backup --give-up" },
    { RECOVER, "RE", "1S 2W 2W 2W", lead_of_1, "instance-excluded backup" },
    { RECOVER, "EE", "1Wm 2X", branch_of_1, "partition backup backup" },
    { RECOVER, "E", "1Xm 1Wm 1Wm 1Wm", branch_of_last, "partition backup backup backup backup" },
    { RECOVER, "RE", "1S 2W 2W 2W", NULL, "instance-excluded backup --give-up" },
    { RECOVER, "RE", "1S 2W 2W 2W", branch_of_1, "instance-excluded backup" },
    { RECOVER, "RE", "1S 2W 2W 2W", root_of_1, "instance-excluded backup" },
    { TO_2, "EE", "1S 2W 2W 2W", branch_of_1, "wait backup" },
    /* Stranded nodes, and two clusters. */
    { RECOVER, "E", "1S 1C 1C 1C", NULL, "nodes-stranded backup --give-up" },
    { RECOVER, "RE", "1S 2C", NULL, "version-revoked backup --give-up deprecate:1" },
    { RECOVER, "RE", "1S 2H", NULL, "version-revoked backup --give-up" },
    { RECOVER, "RE", "1S 2", NULL, "version-revoked backup --give-up" },
    { RECOVER, "R", "1Sus 1Su", NULL, "save backup --ignore" },
    { RECOVER, "R", "1Sus 1Su", early, "save backup" },
    { RECOVER, "R", "1Sus 1Su", lossy, "stop stop:1 stop:2" },
    { RECOVER, "R", "1Sus 1Su", lossy_one_share, "refused backup" },
    { RECOVER, "DE", "1Xu 2W 2W", lossy, "save backup" },
    { RECOVER, "R", "1Sus 1Sus", NULL, "stop stop:1 stop:2" },
    { RECOVER, "R", "1Sus 1Sus", one_share, "refused" },
    { RECOVER, "R", "1Sus 1Sus", no_custodians, "refused" },
    { RECOVER, "R", "1Sus 1Sus", former, "refused" },
    { RECOVER, "E", "1W 1W 1Ju", former, "refused" },
    { RECOVER, "E", "1W 1W 1us", NULL, "refused" },
    { RECOVER, "E", "1Wus 1Wus 1W", NULL, "refused" },
    { RECOVER, "E", "1Wus 1Wus 1Wus", NULL, "refused" },
    { RECOVER, "E", "1Wus 1Wus 1Xm", NULL, "refused" },
    { RECOVER, "DE", "1Xu 2W 2W", NULL, "save backup" },
    { RECOVER, "DE", "1Xus 1Xus 2W 2W", NULL, "stop stop:1 stop:2" },

    { TO_2, "E", "1W 1W 1W", NULL, "enroll" },
    { TO_2, "EE", "1W 1W 1W", old_backup, "backup-old backup" },
    { TO_2, "EE", "1W 1W 1W", accepted, "deploy anchor" },
    { TO_2, "EE", "1W 1W 1W", rotating, "rotation-pending custodian rotate" },
    { TO_2, "EE", "1W 1W 1W", all_fetched, "rotation-pending rotate" },
    { FIX_2, "EE", "1W 1W 1W", all_fetched, "rotation-pending rotate rotate" },
    { TO_2, "EE", "1W 1W 1W 2A", NULL, "awaiting-approval approve custodian" },
    { TO_2, "EE", "1W 1W 1W 2J", NULL, "join" },
    { TO_2, "EE", "1W 1W 1W 2W", NULL, "deploy" },
    { TO_2, "EE", "1W 1W 1W 2W", rolling, "stop stop:1" },
    { TO_2, "EE", "1W 1W 2W", rolling, "deploy" },
    { TO_2, "EE", "1W 1W " SIX, NULL, "deploy" },
    { TO_2, "EE", SIX, NULL, "stop stop:1 stop:2" },
    { TO_2, "EE", SIX, no_voters, "stop stop:1" },
    { TO_2, "EE", SIX, three_voters, "wait" },
    { TO_2, "EE", SIX, no_pages, "wait" },
    { TO_2, "EE", "1W 1W 1W", stale, "chain-stale backup" },
    { TO_2, "EE", "1W 1W 1W", slow, "deploy anchor" },
    { TO_2, "EE", SIX, slow, "wait" },
    { TO_2, "EE", SIX, old_slow, "stop stop:1 stop:2" },
    { TO_2, "EE", "1l 1l 1W 2W 2W 2W", old_slow, "stop stop:1 stop:2" },
    { TO_2, "EE", SIX, third_slow, "stop stop:3" },
    { TO_2, "EE", "1W 1W 2W 2W 2W", third_slow, "wait" },
    { FIX_2, "EE", "2W 2W 2W", slow, "wait" },
    { FIX_2, "EE", "2W 2W 2W", third_slow, "revoke custodian revoke:1" },
    { RECOVER, "E", "1W 1W 1W 1Ju", third_slow, "stop stop:4" },
    { TO_2, "EE", SIX, lagging, "wait" },
    { TO_2, "EE", SIX, former, "former-secret status" },
    { TO_2, "EE", SIX, forged, "attestation-failed verify" },
    { TO_2, "EE", SIX, one_share, "too-few-shares custodian" },
    { TO_2, "EE", "1W 2W 2W 2W", behind, "wait" },
    { TO_2, "EE", "1lh 1Wl 1W 2W 2W 2W", NULL, "stop stop:1 stop:2" },
    { TO_2, "EE", "1lh 1Wl 1W 2W 2W 2", NULL, "instance-unreachable --gone" },
    { TO_2, "EE", "1 2W 2W 2W", NULL, "instance-unreachable --gone" },
    { TO_2, "EE", "1O 2W 2W 2W", NULL, "wait" },
    { TO_2, "EE", "1S 2W 2W 2W", NULL, "wait backup --give-up" },
    { TO_2, "EE", "2W 2W 2W", NULL, "done doctor custodian --revoke" },
    { FIX_2, "EE", "1W 1W 1W 2W", same_code, "deprecate anchor deprecate:1" },
    { TO_2, "EEE", "2W 2W 2W", revoking, "revoke custodian revoke:1" },
    { TO_2, "RE", "2W 2W 2W", NULL, "done doctor" },
    /* What is not verified is not done. */
    { DOCTOR, "E", "1W 1W 1W", no_contract, "contract-mismatch" },
    { DOCTOR, "E", "1W 1W 1W", wrong_file, "contract-mismatch" },
    { RECOVER, "E", "1W 1W 1W 1W", forged, "attestation-failed verify" },
    { RECOVER, "E", "1W 1W 1W", unproven, "attestation-missing verify" },
    { RECOVER, "E", "1W 1W 1W", other_hash, "secret-changed" },
    { RECOVER, "E", "1W 1W 1W", no_contract, "contract-mismatch" },
    { TO_2, "EE", SIX, other_hash, "secret-changed" },
    { TO_2, "EE", SIX, no_lag, "wait" },
    { TO_2, "EE", SIX, stripped, "pages-unreadable" },
    /* Code that the operator rejects. */
    { TO_2, "EE", "1O 2W 2W 2W", disowned, "wait --give-up" },
    { RECOVER, "EE", "1Ou 2W 2W 2W", NULL, "refused" },
    { RECOVER, "EE", "1Ou 2W 2W 2W", disowned, "stop stop:1" },
    { RECOVER, "EE", "1Ou 2C", disowned, "refused" },
    { RECOVER, "EE", "1Ou 1O 2W 2W", disowned_voters, "stop stop:1" },
    { RECOVER, "EE", "1Ou 1Ou 2W 2W", disowned_voters, "refused" },
    /* A rollback. */
    { TO_1, "EE", "1W 1W 1W 2J 2W", NULL, "stop stop:4 stop:5" },
    { TO_1, "EE", "1W 1W 1W", revoking, "done doctor --revoke-newer" },
    { TO_1, "ED", "1W 1W 1W", revoking, "revoke custodian revoke:2" },
    { TO_1, "EE", "1W 1W 1W", unwanted, "revoke custodian revoke:2" },
    { TO_1, "RE", "2W 2W 2W", NULL, "refused" },
    { TO_1, "DE", "2W 2W 2W", NULL, "refused" },
    { TO_1, "DE", "1W 1W 1W", NULL, "refused" },
    /* A vulnerable version. */
    { FIX_2, "RE", "1S 2C", NULL, "version-revoked backup --give-up" },
    { FIX_2, "EE", "1W 1W 1W 2J", NULL, "join" },
    { FIX_2, "EERE", "1W 1W 1W 2W", NULL, "deprecate anchor anchor deprecate:1" },
    { FIX_2, "DE", "1W 2W 2W 2W", NULL, "stop stop:1" },
    { FIX_2, "DE", "2W 2W 2W", NULL, "revoke custodian revoke:1" },
    { FIX_2, "RE", "2W 2W 2W", NULL, "done rotate" },

    /* On AppRegistry */
    { TO_2, "E", "1W 1W 1W", add_2, "unregistered enroll:2 register:1 register:2" },
    { TO_2, "EE", "1W 1W 1W", add_2, "unregistered register:1 register:2" },
    { TO_2, "E", "1W 1W 1W", add_refused, "unregistered enroll:2 register:2" },
    { TO_2, "E", "1W 1W 1W", add_alias, "unregistered" },
    { TO_2, "E", "1W 1W 1W", add_2_and_3, "unregistered" },
    { TO_2, "EE", "1W 1W 1W", add_2_and_3, "unregistered register:1" },
    { TO_2, "E", "1W 1W 1W", add_1, "unregistered" },
    { TO_2, "E", "1W 1W 1W", add_unsaved, "no-backup backup" },
    { TO_2, "E", "1W 1W 1", add_2, "instance-unreachable --gone" },
    { TO_2, "E", "1W 1W 1g", add_2, "unregistered enroll:2 register:1 register:2 stop:3" },
    { TO_2, "EE", "1W 1W 1W 2A", plain, "awaiting-approval approve" },
    { TO_2, "EE", "1W 2W 2W 2W", plain, "stop tools/host/enclaves stop:1" },
    { TO_2, "EE", "1W 2W 2W 2W", unsafe_url, "stop stop:1" },
    { TO_2, "EE", "1l 2W 2W 2W", plain, "stop stop:1" },
    { TO_2, "EE", "1l 1l 2W 2W 2W", restarted_2, "unregistered register:1 stop:1 stop:2" },
    { TO_2, "EE", "1l 2W 2W 2W", restarted_1, "stop stop:1" },
    { TO_2, "EE", "2W 2W 2W 2Je", plain_revoking, "join" },
    { TO_2, "EE", "2W 2W 2W 2We", plain_revoking, "stop tools/host/enclaves stop:4" },
    { TO_2, "EE", "2W 2W 2W 2el", plain_revoking, "revoke custodian revoke:1 stop:4" },
    { TO_2, "EE", "2W 2W 2We", plain_revoking, "revoke custodian revoke:1" },
    { RECOVER, "E", "1 1W 1W", restarted_1, "instance-unreachable --gone" },
    { RECOVER, "E", "1g 1W 1W", restarted_1, "unregistered register:1 stop:1" },
    { RECOVER, "E", "1gh 1W 1W", restarted_1, "wait" },
    { RECOVER, "E", "1g 1W 1W", restarted_2, "instance-unreachable stop:1" },
    { RECOVER, "E", "1 1W 1W", add_1, "unregistered register:1" },
    { RECOVER, "E", "1h 1W 1W", readded, "unregistered register:1" },
    { RECOVER, "E", "1h 1h 1W", readded, "unregistered" },
    { RECOVER, "E", "1g 1g 1g", add_1, "unregistered register:1" },
    { RECOVER, "E", "1 1 1", restarted_1, "no-node-responds --gone" },
    { RECOVER, "E", "1g 1g 1g", add_after_reset, "not-started" },
    { RECOVER, "E", "1Wm 1g 1g", add_1, "majority-lost backup stop:2 stop:3" },
    { RECOVER, "DE", "2W 2W", add_1, "unregistered" },
    { RECOVER, "E", "1W 1W 1W", add_silent, "unregistered" },
    { RECOVER, "E", "1W 1W 1W", add_listed, "done backup doctor" },
    { RECOVER, "E", "1W 1W", add_in_halt, "chain-halted backup" },
    { RECOVER, "R", "1S", plain, "version-revoked backup --give-up" },
    { DOCTOR, "E", "1W 1W 1W", add_silent, "unregistered" },
};
/* clang-format on */
#define ROW_COUNT (sizeof(rows) / sizeof(rows[0]))

static void describe_step(char found[static CTL_LINE_BYTES]) {
    static const char *const kinds[] = {
        "stop", "deprecate", "revoke", "enroll", "register", "fund"
    };
    const struct ctl_item *step = &report.at[0];
    assert_true(report.count > 0 && step->action[0] != '\0');
    assert_false(step->is_last && step->change_count > 0);
    ctl_append(found, CTL_LINE_BYTES, " %s", ctl_topics[step->topic].id);
    for (size_t i = 0; i < step->line_count; i++) {
        const char *words = step->lines[i].words;
        const bool accepts_code =
            strstr(words, "approve") == words || strstr(words, "anchor add") == words;
        assert_int_equal(strstr(words, "\"$MEASUREMENT\"") != NULL, accepts_code);
        assert_int_equal(step->lines[i].needs_decision, accepts_code || words[0] == '-' ||
                                                            step->lines[i].kind == CTL_LINE_HOST ||
                                                            strstr(words, "restore") == words ||
                                                            strcmp(words, "rotate --abandon") == 0);
        assert_true(strstr(words, "anchor remove") == NULL ||
                    strstr(step->lines[0].words, "anchor add") != NULL);
        ctl_append(found, CTL_LINE_BYTES, " %.*s", (int)strcspn(words, " "), words);
    }
    for (size_t i = 0; i < step->change_count; i++) {
        ctl_append(found, CTL_LINE_BYTES, " %s:%" PRIu64, kinds[step->changes[i].kind],
                   step->changes[i].id + step->changes[i].wallet.bytes[0]);
    }
}

static void describe_findings(char found[static CTL_LINE_BYTES]) {
    for (size_t i = 0; i < report.count; i++) {
        const struct ctl_topic_row *topic = &ctl_topics[report.at[i].topic];
        if (topic->level != CTL_UNCHECKED) {
            assert_true(topic->consequence[0] != '\0' && report.at[i].action[0] != '\0');
            ctl_append(found, CTL_LINE_BYTES, " %s", topic->id);
        }
    }
}

static void run_row(const struct row *row, bool is_plain, char found[static CTL_LINE_BYTES]) {
    const uint64_t version_id = row->command == TO_1 ? 1 : 2;
    build(row->versions, row->instances);
    survey.registry.is_app_registry = is_plain;
    for (size_t i = 0; row->change != NULL && i < survey.count; i++) {
        row->change(&survey.at[i]);
    }
    ctl_judge_candidates(&survey,
                         row->command == DOCTOR || row->command == RECOVER ? 0 : version_id);
    if (row->command == DOCTOR) {
        ctl_check_all(&survey, &report);
    } else if (row->command == RECOVER) {
        ctl_plan_recovery(&survey, &report);
    } else {
        survey.is_vulnerable = row->command == FIX_2;
        ctl_plan_upgrade(&survey, &report, version_id);
    }
    (row->command == DOCTOR ? describe_findings : describe_step)(found);
}

static void assert_no_platform(void) {
    static const char *const names[] = { "platform",     "Helios",    "Odyn,",
                                         "verify-image", ", deploy ", "enroll the" };
    ctl_report_finish(&survey, &report);
    for (size_t i = 0; i < report.count; i++) {
        const struct ctl_item *item = &report.at[i];
        assert_true(strlen(item->action) + 1 < sizeof(item->action));
        for (size_t k = 0; k < sizeof(names) / sizeof(names[0]); k++) {
            if (strstr(item->action, names[k]) != NULL || strstr(item->detail, names[k]) != NULL) {
                fail_msg("%s: %s %s", names[k], item->detail, item->action);
            }
        }
    }
}

static void test_row(void **state) {
    const struct row *row = *state;
    char found[CTL_LINE_BYTES] = "";
    run_row(row, false, found);
    assert_string_equal(found + 1, row->want);
    run_row(row, true, found);
    assert_no_platform();
}

static void test_no_remedy_names_the_platform_on_plain_nitro(void **state) {
    (void)state;
    build("E", "1W");
    plain(&survey.at[0]);
    survey.is_owner_key = survey.is_contract_foreign = true;
    ctl_check_all(&survey, &report);
    assert_no_platform();
    for (unsigned topic = 0; topic < TOPIC_COUNT; topic++) {
        report.count = 0;
        survey.at[0].verdicts[topic] = CTL_FAILS;
        (void)ctl_check_verdicts(&survey, &report, (enum ctl_topic)topic);
        assert_no_platform();
    }
}

static void test_a_second_version_blocks_a_rotation(void **state) {
    (void)state;
    for (int is_blocked = 0; is_blocked <= 1; is_blocked++) {
        build(is_blocked != 0 ? "EE" : "ER", "1W");
        rotating(&survey.at[0]);
        survey.at[0].pending_count = survey.at[0].threshold;
        assert_true(ctl_check_verdicts(&survey, &report, TOPIC_ROTATION));
        const char *action = report.at[0].action;
        assert_int_equal(strstr(action, "sends the transaction") == NULL, is_blocked);
        assert_int_equal(strstr(action, "not REVOKED") != NULL, is_blocked);
        assert_non_null(strstr(action, "No new share is spare"));
        assert_non_null(strstr(action, "cancel its transaction"));
    }
}

static void test_an_excluded_branch_withholds_the_pin_and_warns_of_its_stop(void **state) {
    (void)state;
    for (int has_forked = 0; has_forked <= 1; has_forked++) {
        build("RE", "1Sus 2W 2W 2W");
        for (size_t i = 0; i < survey.count; i++) {
            text_copy("0xfalse", survey.at[i].generation_hash, CTL_HASH_TEXT_BYTES);
        }
        if (has_forked) {
            branch_of_1(&survey.at[0]);
        }
        assert_true(ctl_check_declarations(&survey, &report));
        assert_int_equal(report.at[0].change_count, 1);
        assert_int_equal(strstr(report.at[0].action, "an attacker's") != NULL, has_forked);
        report.at[0].action[0] = '\0';
        ctl_advise_pin(&report.at[0], &survey);
        assert_int_equal(strstr(report.at[0].action, "0xfalse") == NULL, has_forked);
    }
}

/* Each case but the first lacks one piece of evidence. */
static void test_a_new_cluster_needs_all_evidence(void **state) {
    (void)state;
    for (int missing = 0; missing <= 6; missing++) {
        struct ctl_instance *node = &survey.at[0];
        build("E", missing == 1 ? "1Jk" : "1W");
        survey.is_code_pinned = missing != 2;
        approving(node);
        survey.secret_hash[0] = 'x';
        node->secret_hash[0] = missing == 3 ? 'y' : 'x';
        node->verdicts[TOPIC_ATTESTATION_FAILED] = missing == 4 ? CTL_NOT_ASKED : CTL_PASSES;
        node->verdicts[TOPIC_CONTRACT] = missing == 5 ? CTL_FAILS : CTL_PASSES;
        ctl_append(node->secret_origin, sizeof(node->secret_origin), "%s",
                   missing == 6 ? "" : "generated");
        ctl_check_new_cluster(&survey, &report);
        assert_int_equal(report.at[0].topic,
                         missing == 0 ? TOPIC_UNCHECKED_PEOPLE : TOPIC_SECRET_ORIGIN);
    }
}

static void test_starting_instances_are_not_deployed_again(void **state) {
    (void)state;
    build("E", "1g 1C 1J");
    ctl_plan_recovery(&survey, &report);
    assert_non_null(strstr(report.at[0].action, "deploy 1 instance "));
    build("E", "1g 1C 1J 1J");
    ctl_plan_recovery(&survey, &report);
    assert_null(strstr(report.at[0].action, "deploy"));
}

static void test_nothing_is_deployed_during_a_halt(void **state) {
    (void)state;
    for (int is_own = 0; is_own <= 1; is_own++) {
        build("E", "1W 1W");
        (is_own ? old_head : halted)(&survey.at[0]);
        ctl_check_all(&survey, &report);
        assert_int_equal(report.at[1].topic, TOPIC_FEW_NODES);
        assert_null(strstr(report.at[1].action, "deploy"));
    }
}

static void test_only_an_undisputed_generation_is_pinned(void **state) {
    (void)state;
    for (int doubt = 0; doubt <= 6; doubt++) {
        build("E", doubt == 1 || doubt == 6 ? "1W 1W 1" : "1W 1W 1J");
        survey.at[2].traits &= doubt == 6 ? ~(unsigned)IS_MEMBER : ~0U;
        survey.at[0].generation_hash[0] = 'a';
        survey.at[1].generation_hash[0] = doubt == 2 ? 'b' : 'a';
        survey.at[1].traits &= doubt == 3 ? ~(unsigned)IS_TRUSTED : ~0U;
        survey.at[1].verdicts[TOPIC_ROTATION] = doubt == 4 ? CTL_FAILS : CTL_PASSES;
        survey.secret_hash[0] = doubt == 5 ? 'x' : '\0';
        ctl_plan_upgrade(&survey, &report, 2);
        assert_non_null(strstr(report.at[0].action, doubt == 0 ? "GENERATION=a " : "not known"));
    }
}

static bool advises(enum ctl_topic topic, const char *words) {
    for (size_t i = 0; i < report.count; i++) {
        if (report.at[i].topic == topic) {
            return strstr(report.at[i].action, words) != NULL;
        }
    }
    fail_msg("%s is not reported", ctl_topics[topic].id);
    return false;
}

static void test_an_added_enclave_evicts_nobody_without_a_majority(void **state) {
    (void)state;
    for (int is_named = 0; is_named <= 1; is_named++) {
        build("E", "1Wm 1 1");
        add_candidate(1, &survey.at[1])->is_named = is_named;
        ctl_judge_candidates(&survey, 0);
        ctl_check_all(&survey, &report);
        assert_int_equal(report.at[0].change_count, 0);
        assert_true(advises(TOPIC_MAJORITY_LOST, "as after a restart"));
        assert_int_equal(advises(TOPIC_MAJORITY_LOST, "once that instance is named"), !is_named);
        assert_false(advises(TOPIC_MAJORITY_LOST, "now by `doctor`"));
        report.count = 0;
        ctl_plan_recovery(&survey, &report);
        assert_int_equal(advises(TOPIC_MAJORITY_LOST, "now by `doctor`"), is_named);
    }
    survey.at[0].traits ^= IS_WORKING | IS_STRANDED;
    survey.candidates[0].state = CTL_CANDIDATE_VERIFIED;
    ctl_judge_candidates(&survey, 0);
    assert_int_equal(survey.candidates[0].state, CTL_CANDIDATE_REFUSED);
}

static void test_sources_that_work_for_another_node_are_not_replaced(void **state) {
    (void)state;
    for (int is_cut = 0; is_cut <= 1; is_cut++) {
        build("E", "1W 1W");
        set_sources(&survey.at[0], is_cut ? "ooo" : "fff");
        set_sources(&survey.at[1], "fff");
        ctl_check_sources(&survey, &report);
        assert_int_equal(advises(TOPIC_NO_SPARE_SOURCE, "replace the source"), !is_cut);
        assert_int_equal(advises(TOPIC_SOURCE_FAILED, "egress"), is_cut);
    }
}

static void test_an_ignored_detachment_hides_no_reorganization(void **state) {
    (void)state;
    uint8_t bytes[ABI_WORD_BYTES] = { 0 };
    const ProtobufCBinaryData word = { sizeof(bytes), bytes };
    Novakms__V1__GenerationEntry entry = { .generation = 1, .hash = word, .parent_hash = word };
    Novakms__V1__HeldGeneration held = { .entry = &entry, .is_used = true };
    Novakms__V1__HeldGeneration *list[] = { &held };
    const Novakms__V1__GetRotationResponse view = { .generations_contract = word,
                                                    .n_held = 1,
                                                    .held = list };
    const Novakms__V1__GetRotationResponse *const views[] = { &view };
    for (held.is_on_chain = 0; held.is_on_chain <= 1; held.is_on_chain++) {
        build("E", "1W");
        survey.ignores[TOPIC_DETACHED] = true;
        ctl_note_generations(&survey, views);
        assert_int_equal(ctl_check_verdicts(&survey, &report, TOPIC_OFF_CHAIN), !held.is_on_chain);
    }
}

int main(void) {
    struct CMUnitTest tests[10 + ROW_COUNT] = {
        cmocka_unit_test(test_an_added_enclave_evicts_nobody_without_a_majority),
        cmocka_unit_test(test_sources_that_work_for_another_node_are_not_replaced),
        cmocka_unit_test(test_an_ignored_detachment_hides_no_reorganization),
        cmocka_unit_test(test_no_remedy_names_the_platform_on_plain_nitro),
        cmocka_unit_test(test_starting_instances_are_not_deployed_again),
        cmocka_unit_test(test_an_excluded_branch_withholds_the_pin_and_warns_of_its_stop),
        cmocka_unit_test(test_a_new_cluster_needs_all_evidence),
        cmocka_unit_test(test_a_second_version_blocks_a_rotation),
        cmocka_unit_test(test_nothing_is_deployed_during_a_halt),
        cmocka_unit_test(test_only_an_undisputed_generation_is_pinned),
    };
    for (size_t i = 0; i < ROW_COUNT; i++) {
        tests[10 + i] = (struct CMUnitTest){ rows[i].instances, test_row, NULL, NULL, &rows[i] };
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
