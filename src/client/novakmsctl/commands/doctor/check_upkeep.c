/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that a cluster is prepared for the next failure, and follows the production checklist (checks.h). The
 * thresholds are those of docs/monitoring/alerts.yml. */
#include <inttypes.h>
#include <string.h>

#include "novakmsctl/commands/doctor/checks.h"

#define BACKUP_AGE_S_MAX 3600u
#define PERMISSION_LEFT_S_MIN (7ull * 86400)
#define AFFECTED                                                                             \
    "A rotation affects every application with named keys: they stay in their generation "   \
    "until it rotates them. After any recovery or lost majority, an application without an " \
    "application file must also name a generation to create or rotate a key. Their owners "  \
    "run `novakmsctl app check`."

/* The topics on which each instance has its own verdict. */
static const struct {
    const char *detail; /* Empty if detail_phrases has it. */
    const char *action;
    const char *command; /* NULL: the remedy is on the platform. */
} remedies[TOPIC_COUNT] = {
    [TOPIC_TAKEOVER] = { "A takeover from Python or Rust nodes is under way.",
                         "Keep all old enclaves running, and finish the takeover first.",
                         "recovery status" },
    [TOPIC_CHAIN_STALE] = { "These nodes' reads of the chain are overdue.",
                            "To upgrade or to stop dead instances meanwhile, add --ignore "
                            "chain-stale.",
                            NULL },
    [TOPIC_ATTESTATION_FAILED] = { "These instances do not prove the enrolled code, or code that "
                                   "you accept.",
                                   "Find the check that fails. If you have reviewed their code, "
                                   "add it to your anchor. If you did not start them, treat the "
                                   "secret as leaked.",
                                   "verify" },
    [TOPIC_ATTESTATION_MISSING] = { "These instances supply no attestation document.",
                                    "If a node's /status says odyn_unreachable, take a backup and "
                                    "replace the node. Releases before 0.2.0 need an upgrade, and "
                                    "until then --ignore attestation-missing.",
                                    "verify" },
    [TOPIC_FORMER_SECRET] = { "These nodes keep a former master secret.",
                              "Decide which secret the cluster needs before you replace any node.",
                              "status" },
    [TOPIC_ROTATION] = { "A rotation of the master secret is prepared.",
                         "Use `rotate --abandon` only if the nodes are vulnerable, because they "
                         "know its secret, or if you must upgrade first. Before that, cancel its "
                         "transaction if it is queued, as in a multisig. " AFFECTED,
                         "rotate --status" },
    [TOPIC_BACKUP_DUE] = { "No backup was taken since the restore.",
                           "Keep a copy of the restored file, and take a backup now.", NULL },
    [TOPIC_BACKUP_RETIRED] = { "The last backup is of a retired generation.", "Take a backup now.",
                               NULL },
    [TOPIC_OFF_CHAIN] = { "The entry of a generation in use is no longer on chain.",
                          "Keep the nodes running. If its hash is in your record of rotations, the "
                          "owner appends it again at once. If another entry has its position, back "
                          "up now: no new node can get that generation.",
                          "rotate --status" },
    [TOPIC_DETACHED] = { "A generation in use is not on chain, or is detached.",
                         "A detached generation stays so, and the nodes cannot tell who "
                         "still has its shares. Once a threshold of custodians has confirmed that "
                         "they keep them, add --ignore generation-detached. An entry that leaves "
                         "the chain is then still reported, as generation-off-chain.",
                         "rotate --status" },
    [TOPIC_DETACHED_MISSING] = { "These nodes lack a detached generation that their build lists.",
                                 "A threshold of custodians submits its shares, by naming their "
                                 "files in `recovery give`.",
                                 "recovery status" },
    [TOPIC_VOIDED] = { "The custodians have voided a wrong entry, which the build still counts.",
                       "Upgrade to a build that has reviewed the entry.", NULL },
    [TOPIC_GENERATIONS_UNREADABLE] = { "These nodes cannot read KMSGenerations.",
                                       "Check the chain's servers, and the address in the build.",
                                       "rotate --status" },
    [TOPIC_STORE_FILLING] = { "The store is above 80 % of MAX_STORE_BYTES.",
                              "Upgrade to a version with more memory and a higher limit.", NULL },
    [TOPIC_APP_FILLING] = { "An application is above 80 % of MAX_APP_STORAGE.",
                            "Ask the applications to check their usage, or upgrade to a version "
                            "with a higher limit.",
                            NULL },
    [TOPIC_WRITERS_FILLING] = { "The store remembers more than 12000 incarnations.",
                                "Find the node that restarts repeatedly, and have applications "
                                "rewrite old values.",
                                NULL },
    [TOPIC_MEMORY_LOW] = { "Less than 10 % of the memory is available.",
                           "Upgrade to a version with more memory.", NULL },
    [TOPIC_LAG] = { "These nodes are more than 30 seconds behind a member.",
                    "Check their network and CPU load, and restart no node.", NULL },
    [TOPIC_DATA_DIFFERS] = { "These nodes refuse a member's records, or their data differs after a "
                             "repair.",
                             "Take a backup from each node, and replace the node that differs.",
                             NULL },
    [TOPIC_ODYN_UNREACHABLE] = { "",
                                 "Take a backup now. Start a replacement for each, and stop a node "
                                 "only once its replacement serves.",
                                 NULL },
    [TOPIC_RUNTIME_SCHEME] = { "These nodes do not know their runtime's encryption scheme.",
                               "Keep the applications' images, and upgrade to a release that knows "
                               "it.",
                               NULL },
    [TOPIC_NO_PAGES] = { "/status or /metrics of these nodes cannot be read, or are incomplete.",
                         "Allow both paths at their registered URLs.", NULL },
    [TOPIC_CLIENT_PORT] = { "The client port of these nodes' hosts, by default 8442, leads to no "
                            "serving node of its host.",
                            "Run `tools/host/enclaves install HOST...`, which touches no enclave, "
                            "and open the port in the firewall. If the port is new, have the "
                            "applications' owners point their proxies at it, once.",
                            NULL },
    [TOPIC_APPROVAL_OFF] = { "The build does not require approval of new code.",
                             "Consider `approval on` for the next version.", NULL },
    [TOPIC_SOURCES_OFF] = { "",
                            "Give the next version chain sources, with `novakmsctl cluster init "
                            "FILE --chain-sources A,B,C`.",
                            NULL },
    [TOPIC_ROTATION_OFF] = { "The build names no KMSGenerations contract.",
                             "Set NOVA_KMS_GENERATIONS in the next version.", NULL },
    [TOPIC_PIN] = { "These nodes' build does not pin the newest generation.",
                    "After a leak, upgrade now; otherwise the next upgrade will do.", NULL },
    [TOPIC_TEE_KEY] = { "Applications need not prove their enclave key.",
                        "Check the clients, and set NODE_REQUIRE_TEE_KEY=true in the next version.",
                        NULL },
    [TOPIC_HTTP_API] = { "The HTTP API is on.",
                         "Unless an application needs it, set NODE_HTTP_API=false in the next "
                         "version.",
                         NULL },
};

static const enum ctl_phrase detail_phrases[TOPIC_COUNT] = {
    [TOPIC_ODYN_UNREACHABLE] = PHRASE_KEY_SERVICE_DOWN,
    [TOPIC_SOURCES_OFF] = PHRASE_NO_SOURCES,
};

/* The nodes withhold a rotation's transaction while a second version could obtain the new secret. */
static bool is_rotation_blocked(const struct ctl_survey *s) {
    unsigned count = 0;
    for (uint64_t id = 1; id <= s->version_count; id++) {
        count += s->versions[id].status != AUTH_VERSION_REVOKED ? 1 : 0;
    }
    return count > 1;
}

static void advise_rotation(struct ctl_item *item, const struct ctl_survey *s,
                            const struct ctl_instance *node) {
    ctl_append(item->detail, sizeof(item->detail),
               " %" PRIu32 " of %" PRIu32 " custodians have its share, and it needs %" PRIu32 ".",
               node->pending_count, node->custodian_count, node->threshold);
    if (is_rotation_blocked(s)) {
        ctl_item_advise(item, "If its transaction is on chain, wait for the nodes to switch. "
                              "Otherwise it cannot finish while a second version is not REVOKED: "
                              "revoke the unused version, or abandon the rotation.");
    } else if (node->pending_count < node->threshold) {
        ctl_item_advise(item, "Next, the custodians fetch their new shares.");
    } else {
        ctl_item_advise(
            item, "Next, KMSRegistry's owner sends the transaction that `rotate --status` prints.");
    }
    if (node->pending_count < node->custodian_count) {
        if (node->pending_count == node->threshold) {
            ctl_item_advise(item,
                            "No new share is spare, so wait for another custodian if you can.");
        }
        ctl_item_sync_wait(item);
    }
}

/* The owner can append any hash to the contract, and can deceive a single node. Returns NULL unless all agree. */
const char *ctl_agreed_generation(const struct ctl_survey *s) {
    /* The registry's owner can exclude the real nodes, so their generations count too. */
    const struct ctl_set excluded = ctl_select(s, 0, IS_MEMBER);
    if (ctl_lines_across(s, &excluded) != CTL_LINES_SAME ||
        ctl_select(s, 0, IS_MEMBER | IS_RUNNING | IS_GONE).count > 0) {
        return NULL;
    }
    const char *hash = NULL;
    for (size_t i = 0; i < s->count; i++) {
        const struct ctl_instance *node = &s->at[i];
        if (!ctl_instance_is(node, IS_MEMBER, 0) || ctl_instance_is(node, IS_RUNNING, HAS_SECRET) ||
            ctl_instance_is(node, IS_GONE, 0)) {
            continue;
        }
        if (!ctl_instance_is(node, IS_TRUSTED, 0) || node->generation_hash[0] == '\0' ||
            node->verdicts[TOPIC_ROTATION] == CTL_FAILS ||
            strcmp(node->secret_hash, s->secret_hash) != 0 ||
            (hash != NULL && strcmp(hash, node->generation_hash) != 0)) {
            return NULL;
        }
        hash = node->generation_hash;
    }
    return hash;
}

void ctl_advise_pin(struct ctl_item *item, const struct ctl_survey *s) {
    const char *hash = ctl_agreed_generation(s);
    if (hash != NULL) {
        ctl_item_advise(item,
                        "To pin the newest generation, %s=%s (%sit must be from a rotation that "
                        "you ran, or generation 0's; custodians compare it with their records).",
                        ctl_phrase(s, PHRASE_PIN_SETTING), hash, ctl_phrase(s, PHRASE_PIN_COMMAND));
        ctl_advise_rule(item, s);
    } else if (ctl_failing(s, TOPIC_ROTATION_OFF).count > 0) {
        ctl_item_advise(item,
                        "Set NOVA_KMS_GENERATIONS, so that later builds can pin a generation.");
    } else {
        ctl_item_advise(
            item,
            "The generation to pin is not known until every node responds, proves its code and "
            "uses the same confirmed generation, and no rotation is pending.");
    }
}

bool ctl_check_verdicts(const struct ctl_survey *s, struct ctl_report *r, enum ctl_topic topic) {
    const struct ctl_set failing = ctl_failing(s, topic);
    if (failing.count == 0 || s->ignores[topic] || remedies[topic].detail == NULL) {
        return false;
    }
    struct ctl_item *item = ctl_report_add(r, topic, &failing, "%s%s", remedies[topic].detail,
                                           ctl_phrase(s, detail_phrases[topic]));
    if (topic == TOPIC_ROTATION) {
        advise_rotation(item, s, &s->at[ctl_set_first(&failing)]);
    } else if (topic == TOPIC_CHAIN_STALE) {
        ctl_item_advise(item, "Take a backup at once, and restart no node. Then fix the %s.",
                        ctl_phrase(s, PHRASE_CHAIN_SERVERS));
    }
    ctl_item_advise(item, "%s", remedies[topic].action);
    if (remedies[topic].command != NULL) {
        ctl_item_command(item, CTL_BY_OPERATOR, "%s", remedies[topic].command);
    } else if (topic == TOPIC_CHAIN_STALE || topic == TOPIC_BACKUP_DUE ||
               topic == TOPIC_BACKUP_RETIRED || topic == TOPIC_ODYN_UNREACHABLE) {
        ctl_item_backup(item);
    } else if (topic == TOPIC_PIN || topic == TOPIC_VOIDED) {
        ctl_advise_pin(item, s);
    }
    if (topic == TOPIC_ROTATION && s->is_vulnerable) {
        ctl_item_command(item, CTL_BY_OWNER, "rotate --abandon");
        (void)ctl_item_mark_decision(item);
    }
    return true;
}

bool ctl_check_approval(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id) {
    const struct ctl_set waiting = ctl_of_version(s, version_id, IS_MEMBER | AWAITS_APPROVAL);
    if (ctl_check_rule(s, r, version_id)) {
        return true;
    }
    if (waiting.count == 0) {
        return false;
    }
    /* Quotes only the tally. Other clauses name the member that was asked last, which would repeat
     * this step at every poll. */
    const char *tally = NULL;
    for (size_t i = 0; i < s->count && tally == NULL; i++) {
        tally = waiting.has[i] ? strstr(s->at[i].reason, "approval is on: waiting for") : NULL;
    }
    struct ctl_item *item =
        ctl_report_add(r, TOPIC_UNAPPROVED, &waiting,
                       "Version %" PRIu64
                       " is not admitted%s. `recovery status` has each instance's whole reason.",
                       version_id, tally != NULL ? strchr(tally, ':') : "");
    ctl_item_advise(item,
                    "If you did not enroll it, find out who did. Approved code gets every key.");
    if (ctl_select(s, IS_WORKING | IS_STRICT, 0).count > 0 &&
        ctl_of_version(s, version_id, IS_STRICT).count == 0) {
        ctl_item_advise(item, "Its build switches `strict on` off.");
    }
    const uint64_t serving_id = ctl_main_version(s, IS_WORKING, 0);
    if (serving_id != version_id) {
        ctl_item_advise(item, "To withdraw it instead, run `upgrade %" PRIu64 "`.", serving_id);
    }
    if (s->registry.is_app_registry) {
        ctl_item_accept_code(item, s, "approve", " --sync");
        return true;
    }
    ctl_item_accept_code(item, s, "approve", " --identity key.txt --text \"$SHARE_TEXT\"");
    ctl_item_advise(
        item,
        "$SHARE_TEXT is the text file beside their newest share, which rules out another cluster.");
    ctl_item_sync_wait(item);
    return true;
}

bool ctl_check_shares(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id,
                      bool wants_all) {
    const struct ctl_set working = ctl_of_version(s, version_id, IS_WORKING);
    if (working.count == 0) {
        return false;
    }
    const struct ctl_instance *worst = &s->at[ctl_set_first(&working)];
    for (size_t i = 0; i < s->count; i++) {
        worst = working.has[i] && s->at[i].fetched_count < worst->fetched_count ? &s->at[i] : worst;
    }
    if (worst->threshold == 0 && !s->ignores[TOPIC_NO_CUSTODIANS]) {
        ctl_item_advise(ctl_report_add(r, TOPIC_NO_CUSTODIANS, NULL,
                                       "Version %" PRIu64 " has no custodians.", version_id),
                        "List custodians in a new version, and upgrade to it.");
        return true;
    }
    const enum ctl_topic topic =
        worst->fetched_count < worst->threshold ? TOPIC_FEW_SHARES : TOPIC_SHARE_MISSING;
    if (worst->fetched_count >= (wants_all ? worst->custodian_count : worst->threshold) ||
        s->ignores[topic]) {
        return false;
    }
    struct ctl_item *item = ctl_report_add(
        r, topic, NULL,
        "%" PRIu32 " of %" PRIu32
        " custodians are known to have their share, and a recovery needs %" PRIu32 ". Missing: %s.",
        worst->fetched_count, worst->custodian_count, worst->threshold, worst->awaited);
    ctl_item_advise(item,
                    "Each of them fetches their share. If they have not accepted this version, "
                    "the command says so, and they verify it first.");
    ctl_item_sync(item);
    return true;
}

static void report_unready(struct ctl_report *r, enum ctl_topic topic, const char *state,
                           const char *names) {
    if (names[0] != '\0') {
        struct ctl_item *item =
            ctl_report_add(r, topic, NULL, "These custodians %s: %s.", state, names);
        ctl_item_advise(item, "Each of them syncs, and does what the command's last line says.");
        ctl_item_sync(item);
    }
}

bool ctl_check_synced(const struct ctl_survey *s, struct ctl_report *r, uint64_t version_id) {
    const struct ctl_set working = ctl_of_version(s, version_id, IS_WORKING);
    if (working.count == 0 || s->ignores[TOPIC_NOT_READY]) {
        return false;
    }
    const struct ctl_instance *node = &s->at[ctl_set_first(&working)];
    const char *const groups[] = { node->outdated, node->unsynced,
                                   s->ignores[TOPIC_SHARE_MISSING] ? "" : node->awaited };
    char names[sizeof(groups) / sizeof(groups[0]) * STATUS_TEXT_BYTES] = "";
    for (size_t i = 0; i < sizeof(groups) / sizeof(groups[0]); i++) {
        const bool needs_comma = names[0] != '\0' && groups[i][0] != '\0';
        ctl_append(names, sizeof(names), "%s%s", needs_comma ? ", " : "", groups[i]);
    }
    if (names[0] == '\0') {
        return false;
    }
    const bool has_fetcher = node->outdated[0] != '\0' || node->unsynced[0] != '\0';
    struct ctl_item *item = ctl_report_add(
        r, has_fetcher ? TOPIC_NOT_READY : TOPIC_SHARE_MISSING, NULL,
        "These custodians have not synced with version %" PRIu64 ": %s.", version_id, names);
    ctl_item_advise(item, "Each of them syncs before the last old node stops, because only an old "
                          "node can confirm their approval. To go on without them, add --ignore "
                          "custodian-not-ready; they then need `anchor add`.");
    ctl_item_sync(item);
    return true;
}

/* What the custodians and the owner owe once a version serves. */
static void check_custodians(const struct ctl_survey *s, struct ctl_report *r,
                             uint64_t version_id) {
    const struct ctl_set working = ctl_of_version(s, version_id, IS_WORKING);
    const struct ctl_instance *node = &s->at[ctl_set_first(&working)];
    report_unready(r, TOPIC_NOT_READY, "have last synced with another version", node->outdated);
    report_unready(r, TOPIC_NOT_SYNCED, "have never reported that they are ready", node->unsynced);
    if (node->verdicts[TOPIC_ROTATION_DUE] == CTL_FAILS &&
        node->verdicts[TOPIC_ROTATION] != CTL_FAILS) {
        struct ctl_item *item =
            ctl_report_add(r, TOPIC_ROTATION_DUE, NULL,
                           "A former custodian has a share of the generation in use.");
        ctl_item_advise(
            item, "Revoke the versions that list them, and rotate the master secret. " AFFECTED);
        ctl_item_command(item, CTL_BY_OWNER, "rotate");
    }
}

/* The record of a backup is replicated, so the oldest report counts: one node cannot hide a missing backup. */
static const struct ctl_instance *backup_witness(const struct ctl_survey *s) {
    const struct ctl_instance *oldest = NULL;
    for (size_t i = 0; i < s->count; i++) {
        if (ctl_instance_is(&s->at[i], IS_WORKING | REPORTS_BACKUPS, 0) &&
            (oldest == NULL || s->at[i].backup_unix_s < oldest->backup_unix_s)) {
            oldest = &s->at[i];
        }
    }
    return oldest;
}

bool ctl_check_backup(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_instance *node = backup_witness(s);
    if (node == NULL || node->backup_unix_s + BACKUP_AGE_S_MAX >= s->now_unix_s ||
        s->ignores[node->backup_unix_s == 0 ? TOPIC_NO_BACKUP : TOPIC_BACKUP_OLD]) {
        return false;
    }
    struct ctl_item *item =
        node->backup_unix_s == 0
            ? ctl_report_add(r, TOPIC_NO_BACKUP, NULL, "The nodes know of no backup.")
            : ctl_report_add(r, TOPIC_BACKUP_OLD, NULL,
                             "The last backup is more than %" PRIu64 " h old.",
                             (s->now_unix_s - node->backup_unix_s) / 3600);
    ctl_item_advise(item, "Take a backup on the backup machine, and check its schedule.");
    if (node->backup_unix_s == 0) {
        ctl_item_advise(
            item, "Step 6 of docs/operators/deployment.md creates the key and the permission.");
    }
    ctl_item_backup(item);
    return true;
}

static void check_permission(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_instance *node = backup_witness(s);
    if (node == NULL) {
        (void)ctl_report_add(r, TOPIC_UNCHECKED_CUSTODY, NULL, "%s",
                             ctl_select(s, IS_WORKING, 0).count == 0
                                 ? "The shares, the backup and its permission: no node serves data."
                                 : "The backup and its permission: no node reports them.");
    } else if (node->permission_unix_s != 0 &&
               node->permission_unix_s < s->now_unix_s + PERMISSION_LEFT_S_MIN) {
        struct ctl_item *item = ctl_report_add(
            r, TOPIC_PERMISSION, NULL, "The permission of the last backup %s.",
            node->permission_unix_s <= s->now_unix_s ? "has expired" : "expires within 7 days");
        ctl_item_advise(item, "KMSRegistry's owner renews it for the backup key's wallet. The next "
                              "backup clears this problem.");
        ctl_item_command(item, CTL_BY_OWNER,
                         "permit \"$BACKUP_WALLET\" --ttl 90d --out permission");
    }
}

static void check_versions(const struct ctl_survey *s, struct ctl_report *r, uint64_t newest_id) {
    const struct ctl_set older =
        ctl_set_without(ctl_select(s, IS_WORKING, 0), ctl_of_version(s, newest_id, 0));
    char unused[STATUS_TEXT_BYTES] = "";
    struct ctl_item *item = NULL;
    for (uint64_t id = 1; id <= s->version_count; id++) {
        if (s->versions[id].status != AUTH_VERSION_REVOKED && ctl_of_version(s, id, 0).count == 0) {
            ctl_append(unused, sizeof(unused), "%s%" PRIu64, unused[0] == '\0' ? "" : ", ", id);
        }
    }
    if (older.count > 0) {
        item = ctl_report_add(r, TOPIC_VERSIONS_DIFFER, &older,
                              "These nodes run an older version than %" PRIu64 ".", newest_id);
        ctl_item_advise(item, "Finish the upgrade. To roll back, name the older version instead.");
    } else if (s->versions[newest_id].status != AUTH_VERSION_ENROLLED) {
        item = ctl_report_add(r, TOPIC_DEPRECATED, NULL,
                              "The running version %" PRIu64 " is DEPRECATED.", newest_id);
        ctl_item_advise(item, "Upgrade to an ENROLLED version that you have built.");
        newest_id = s->version_count +
                    (s->versions[s->version_count].status == AUTH_VERSION_ENROLLED ? 0 : 1);
    } else if (unused[0] != '\0') {
        item = ctl_report_add(r, TOPIC_SPARE_VERSION, NULL,
                              "Versions without an instance are not revoked: %s.", unused);
        ctl_item_advise(item, "Revoke them, unless you keep one for an upgrade or a rollback.");
    } else {
        return;
    }
    ctl_item_command(item, CTL_BY_OPERATOR, "upgrade %" PRIu64, newest_id);
}

static void check_memory(const struct ctl_survey *s, struct ctl_report *r) {
    struct ctl_set smaller = { 0 };
    uint64_t most = 0;
    for (size_t i = 0; i < s->count; i++) {
        most = s->at[i].store_bytes_max > most ? s->at[i].store_bytes_max : most;
    }
    for (size_t i = 0; i < s->count; i++) {
        if (s->at[i].store_bytes_max != 0 && s->at[i].store_bytes_max < most - most / 10) {
            ctl_set_add(&smaller, i);
        }
    }
    if (smaller.count > 0) {
        ctl_item_advise(ctl_report_add(r, TOPIC_MEMORY_DIFFERS, &smaller,
                                       "These nodes have a lower storage limit than others."),
                        "Replace them by nodes with the same memory and settings.");
    }
}

bool ctl_check_contract(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set foreign = ctl_failing(s, TOPIC_CONTRACT);
    const char *detail = NULL;
    if (s->ignores[TOPIC_CONTRACT]) {
        return false;
    }
    if (!s->has_contract) {
        detail = "The app's dappContract does not respond as a KMSRegistry.";
    } else if (s->is_contract_foreign) {
        detail = "KMSRegistry names another app or NovaAppRegistry.";
    } else if (foreign.count > 0) {
        detail = "These nodes' KMSRegistry is not the app's dappContract.";
    }
    if (detail != NULL) {
        ctl_item_advise(ctl_report_add(r, TOPIC_CONTRACT, &foreign, "%s", detail),
                        "Compare the build's trust roots with %s, and with KMSRegistry's "
                        "kmsAppId() and novaAppRegistry().",
                        ctl_phrase(s, PHRASE_APP_SETTINGS));
    } else if (s->wrong_entry != NULL) {
        ctl_item_advise(
            ctl_report_add(r, TOPIC_CONTRACT, NULL,
                           "The cluster uses another contract than %s in the cluster file.",
                           s->wrong_entry),
            "Compare the file and the build's trust roots with your own records.");
    }
    return detail != NULL || s->wrong_entry != NULL;
}

static struct ctl_set with_other_secret(const struct ctl_survey *s, unsigned all, unsigned none) {
    struct ctl_set set = { 0 };
    for (size_t i = 0; !s->ignores[TOPIC_SECRET_CHANGED] && i < s->count; i++) {
        if (ctl_instance_is(&s->at[i], IS_MEMBER | HAS_SECRET | all, none) &&
            strcmp(s->at[i].secret_hash, s->secret_hash) != 0) {
            ctl_set_add(&set, i);
        }
    }
    return set;
}

static bool has_kept_secret(const struct ctl_survey *s) {
    return s->has_contract && !s->is_contract_foreign && s->secret_hash[0] != '\0' &&
           with_other_secret(s, REQUIRES_APPROVAL, IS_WORKING).count > 0;
}

bool ctl_check_secret(const struct ctl_survey *s, struct ctl_report *r) {
    const struct ctl_set changed = with_other_secret(s, 0, 0);
    if (!s->has_contract || s->is_contract_foreign) {
        return ctl_check_contract(s, r);
    }
    bool is_reported = false;
    for (size_t i = 0; i < r->count; i++) {
        is_reported = is_reported || r->at[i].topic == TOPIC_SECRET_CHANGED;
    }
    if (changed.count > 0 && !is_reported) {
        struct ctl_item *item =
            ctl_report_add(r, TOPIC_SECRET_CHANGED, &changed,
                           "The hash on chain is not that of these nodes' master secret.");
        ctl_item_advise(item, "Stop no node, and find out who has reset the hash.");
        if (has_kept_secret(s)) {
            ctl_item_advise(
                item,
                "With approval on, a node keeps its secret, and is out of service until its "
                "hash returns. If their secret is the cluster's, KMSRegistry's owner resets the "
                "hash, and a node with funds sets it again. Submit no share, and restore no "
                "backup.");
        }
    }
    return changed.count > 0;
}

bool ctl_check_kept_secret(const struct ctl_survey *s, struct ctl_report *r) {
    return has_kept_secret(s) && ctl_check_secret(s, r);
}

static void check_chain(const struct ctl_survey *s, struct ctl_report *r) {
    if (!ctl_check_contract(s, r)) {
        (void)ctl_check_secret(s, r);
    }
    if (!s->has_contract) {
        (void)ctl_report_add(
            r, TOPIC_UNCHECKED_CONTRACT, NULL,
            "KMSRegistry's settings, owner and hash: the app's dappContract cannot be read.");
    }
    if (s->is_owner_key || s->is_app_owner_key) {
        ctl_item_advise(
            ctl_report_add(r, TOPIC_OWNER_KEY, NULL, "A single key owns %s%s%s.",
                           s->is_owner_key ? "KMSRegistry" : "",
                           s->is_owner_key && s->is_app_owner_key ? ", and a single key owns " : "",
                           s->is_app_owner_key ? "the app" : ""),
            "Use a multisig or a hardware wallet.%s", ctl_phrase(s, PHRASE_PLATFORM_MAY_OWN));
    }
}

static void list_unchecked(const struct ctl_survey *s, struct ctl_report *r) {
    struct ctl_set older = { 0 };
    char ids[STATUS_TEXT_BYTES] = "";
    for (size_t topic = 0; topic < TOPIC_COUNT; topic++) {
        bool is_unchecked = false;
        for (size_t i = 0; i < s->count; i++) {
            if (s->at[i].verdicts[topic] == CTL_NOT_REPORTED) {
                ctl_set_add(&older, i);
                is_unchecked = true;
            }
        }
        if (is_unchecked) {
            ctl_append(ids, sizeof(ids), "%s%s", ids[0] == '\0' ? "" : ", ", ctl_topics[topic].id);
        }
    }
    if (older.count > 0) {
        (void)ctl_report_add(r, TOPIC_UNCHECKED_RELEASE, &older,
                             "What these nodes do not report: %s.", ids);
    }
    if (!s->is_code_pinned) {
        (void)ctl_report_add(
            r, TOPIC_UNCHECKED_CODE, NULL,
            "That the enrolled code is yours: there is no anchor and no --measurement.");
    }
    (void)ctl_report_add(
        r, TOPIC_UNCHECKED_PEOPLE, NULL,
        "The backup file (`backup --check`), the custodians' files since their last sync, "
        "the first secret's origin (--new-cluster), the recovery drill, and that alerts reach "
        "somebody.");
}

/* ---- A cluster in use ---- */

void ctl_check_all(const struct ctl_survey *s, struct ctl_report *r) {
    uint64_t newest_id = 0;
    (void)ctl_check_registry(s, r);
    if (ctl_check_app(s, r)) {
        return;
    }
    for (size_t i = 0; i < s->count; i++) {
        if (ctl_instance_is(&s->at[i], IS_WORKING, 0) && s->at[i].version_id > newest_id) {
            newest_id = s->at[i].version_id;
        }
    }
    if (ctl_check_additions(s, r) && s->count == 0 && s->is_hash_unset) {
        return;
    }
    (void)ctl_check_outage(s, r);
    if (newest_id != 0) {
        ctl_check_members(s, r);
        (void)ctl_check_approval(s, r, ctl_main_version(s, IS_MEMBER | AWAITS_APPROVAL, 0));
        (void)ctl_check_shares(s, r, newest_id, true);
        check_custodians(s, r, newest_id);
        (void)ctl_check_backup(s, r);
        check_versions(s, r, newest_id);
    }
    for (unsigned topic = CTL_TOPIC_IGNORABLE_FIRST; topic < TOPIC_COUNT; topic++) {
        (void)ctl_check_verdicts(s, r, (enum ctl_topic)topic);
    }
    ctl_check_sources(s, r);
    check_permission(s, r);
    check_memory(s, r);
    check_chain(s, r);
    list_unchecked(s, r);
}
