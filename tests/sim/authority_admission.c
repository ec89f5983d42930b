/* SPDX-License-Identifier: Apache-2.0 */
/* What features/approval does around core/approval, for the authority scenario. An instance's code stands for its
 * attestation, and the id of a generation for a record's tag. */
#include "authority.h"

#define APPROVAL_S 60u
#define LEDGER_COUNT_MAX ((size_t)2 * AUTHORITY_DECISION_COUNT_MAX)

static struct approval_evidence evidence_of(const struct authority_node *n) {
    return (struct approval_evidence){ .is_verified = n->code != AUTHORITY_CODE_NONE,
                                       .measurement = { n->code } };
}

static bool is_same_code(const struct authority_node *a, const struct authority_node *b) {
    const struct approval_evidence ours = evidence_of(a);
    const struct approval_evidence theirs = evidence_of(b);
    return approval_is_same_code(&ours, &theirs);
}

/* ---- records.c ---- */

static bool is_recorded(const struct authority_node *n, const struct authority_node *member) {
    const uint8_t key[] = { 'm', authority_newest(n)->id, (uint8_t)member->idx };
    return n->rotations[n->root->id]->own.is_complete &&
           authority_get(n, (struct span){ key, sizeof(key) }).len > 0;
}

static void put_member(struct authority_node *n, const struct authority_node *member,
                       const struct authority_secret *tag) {
    const uint8_t key[] = { 'm', tag->id, (uint8_t)member->idx };
    (void)authority_put(n, (struct span){ key, sizeof(key) }, SPAN_LIT("1"));
}

static void record(struct authority_node *n, const struct authority_node *member) {
    if (!is_recorded(n, member) && authority_serves_data(n)) {
        put_member(n, member, authority_newest(n));
    }
}

static struct store_stamp put_decision(struct authority_node *n, const struct authority_secret *tag,
                                       const struct approval_decision *decision) {
    uint8_t key[2 + APPROVAL_ID_BYTES] = { 'd', tag->id };
    uint8_t bytes[APPROVAL_DECISION_BYTES];
    struct writer value = { bytes, 0, sizeof(bytes) };
    memcpy(&key[2], decision->id, APPROVAL_ID_BYTES);
    ASSERT(approval_decision_write(decision, &value).err == E_OK);
    return authority_put(n, (struct span){ key, sizeof(key) }, writer_span(&value));
}

static void read_ledger(const struct authority_node *n, struct approval_ledger *out) {
    static struct store_record records[LEDGER_COUNT_MAX]; /* Too large for the stack. */
    struct authority_world *w = n->world;
    *out = (struct approval_ledger){ .at = w->ledger,
                                     .custodians = { { 1 }, { 2 }, { 3 } },
                                     .custodian_count = AUTHORITY_CUSTODIAN_COUNT,
                                     .threshold = AUTHORITY_THRESHOLD };
    if (!authority_serves_data(n)) {
        return;
    }
    const uint8_t prefix[] = { 'd', authority_newest(n)->id };
    const struct store_range range = { .app_id = AUTHORITY_APP_ID,
                                       .prefix = { prefix, sizeof(prefix) },
                                       .limit = LEDGER_COUNT_MAX };
    struct store_page page;
    struct voter_set voters;
    ASSERT(store_list(n->store, &range, records, &page).err == E_OK);
    for (; out->count < page.count; out->count++) {
        const struct span value = records[out->count].ciphertext;
        struct reader in = { value.ptr, value.len };
        ASSERT(approval_decision_read(&in, &w->ledger[out->count]).err == E_OK);
    }
    authority_voters(n, &voters);
    out->era = approval_era(&voters);
    out->now_unix_s = authority_now(w).unix_ms / 1000;
}

/* ---- admission.c ---- */

static void add(struct authority_node *n, const struct wallet *wallet,
                const struct authority_secret *root) {
    struct adoption_standing standing;
    authority_standing(n, root, &standing);
    const struct approval_scope scope = approval_scope_of(&standing);
    (void)approval_roll_add(n->roll, wallet, &scope);
}

bool authority_admits(struct authority_node *n, const struct authority_node *member) {
    if (!n->world->requires_approval) {
        return true;
    }
    struct adoption_standing standing;
    authority_standing(n, n->root, &standing);
    const struct approval_scope scope = approval_scope_of(&standing);
    const bool is_known = approval_roll_has(n->roll, &member->wallet, &scope) ||
                          (n->root != NULL && is_recorded(n, member));
    const enum approval_verdict verdict =
        approval_judge_call(&standing, standing.root, is_same_code(n, member), is_known);
    if (verdict == APPROVAL_ADMIT) {
        (void)approval_roll_add(n->roll, &member->wallet, &scope);
    }
    return verdict != APPROVAL_REFUSE;
}

void authority_take_gifts(struct authority_node *n, const struct authority_secret *root) {
    struct authority_world *w = n->world;
    struct adoption_standing standing;
    authority_standing(n, root, &standing);
    while (approval_roll_take_gift(n->roll, &standing, &w->gift)) {
        const struct replica_now now = authority_now(w);
        const struct authority_node *giver = &w->nodes[w->gift.wallets[0].bytes[1] - 1];
        replica_note_giver(n->replica, root->entry.hash, &w->gift.state, &now);
        for (size_t i = 0; i < w->gift.count; i++) {
            add(n, &w->gift.wallets[i], root);
        }
        authority_note(n, TALLY_AUTHORITY_GIFT_APPLIED, giver->idx);
        if (!authority_is_genuine(giver) && !authority_is_false_root(root)) {
            n->taint = "has applied the voters, hold and members of the attacker's gift";
        }
    }
}

/* ---- give.c ---- */

static bool can_agree(const struct authority_node *n) {
    struct adoption_standing standing;
    struct voter_set voters;
    struct status why;
    authority_standing(n, n->root, &standing);
    authority_voters(n, &voters);
    const struct approval_node node = { &standing, &voters, authority_serves_data(n) };
    return approval_can_agree(&node, n->replica, &why);
}

static bool judge_cb(void *ctx, const struct approval_request *request, struct status *why) {
    struct approval_ledger ledger;
    read_ledger(ctx, &ledger);
    return approval_may_give(&ledger, request, why);
}

static bool prove_cb(void *ctx, struct status *why) {
    status_set(why, STATUS_UNAVAILABLE, "no quorum");
    return can_agree(ctx) && authority_prove(ctx);
}

bool authority_may_give(struct authority_node *n, struct authority_node *member,
                        const struct authority_secret *s) {
    const struct approval_request request = { .giver = evidence_of(n),
                                              .requester = evidence_of(member),
                                              .is_in_use = authority_uses(n, s) };
    if (!n->world->requires_approval) {
        return true;
    }
    struct adoption_standing standing;
    struct voter_set voters;
    struct status why;
    authority_standing(n, n->root, &standing);
    authority_voters(n, &voters);
    const struct approval_node node = { &standing, &voters, authority_serves_data(n) };
    const struct approval_reader reader = { judge_cb, prove_cb, n };
    const enum approval_verdict verdict = approval_judge_fetch(&node, &request, &reader, &why);
    if (verdict != APPROVAL_REFUSE && n->code != member->code) {
        authority_check_approved(n, member, s);
    }
    if (verdict == APPROVAL_ADMIT) {
        add(n, &member->wallet, n->root);
        record(n, member);
    }
    return verdict != APPROVAL_REFUSE;
}

/* ---- review.c ---- */

static enum approval_step consider(const struct authority_node *n,
                                   const struct authority_node *member, bool is_proven) {
    const struct approval_evidence evidence = evidence_of(member);
    struct adoption_standing standing;
    struct approval_ledger ledger;
    if (!member->is_up) {
        return APPROVAL_STEP_IGNORE;
    }
    authority_standing(n, n->root, &standing);
    read_ledger(n, &ledger);
    return approval_review(&ledger, &standing, &evidence, is_proven);
}

void authority_review(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct replica_absence absence = { 0 };
    const struct authority_node *candidate = NULL;
    if (!w->requires_approval) {
        return;
    }
    authority_take_gifts(n, n->root);
    if (n->proof_moment != 0 && can_agree(n)) {
        replica_prove_absence(n->replica, n->proof_moment, &absence);
    }
    for (uint32_t i = 0; i < w->node_count; i++) {
        struct authority_node *member = &w->nodes[i];
        if ((n->members >> i & 1U) == 0) {
            continue;
        }
        if (authority_admits(n, member)) {
            record(n, member);
            continue;
        }
        const enum approval_step step =
            consider(n, member, absence.is_proven && n->candidate == member);
        if (step == APPROVAL_STEP_ADMIT) {
            authority_check_approved(n, member, NULL);
            add(n, &member->wallet, n->root);
            record(n, member);
        } else if (step == APPROVAL_STEP_PROVE) {
            candidate = member;
        }
    }
    n->candidate = candidate;
    n->proof_decision_count = w->decision_count;
    n->proof_moment = candidate != NULL && can_agree(n) ? replica_ask_absence(n->replica) : 0;
}

/* ---- service.c ---- */

static struct approval_decision make_decision(struct authority_world *w,
                                              const struct approval_ledger *ledger,
                                              uint32_t custodian, uint8_t code) {
    struct approval_decision decision = { .custodian = { (uint8_t)(custodian + 1) },
                                          .measurement = { code },
                                          .until_unix_s = ledger->now_unix_s + APPROVAL_S,
                                          .era = ledger->era };
    rng_fill(&w->rng, decision.id, sizeof(decision.id));
    approval_withdrawals(ledger, &decision, decision.withdrawals);
    return decision;
}

bool authority_decide(struct authority_node *n, uint32_t custodian, uint8_t code, bool approves) {
    struct authority_world *w = n->world;
    struct approval_ledger ledger;
    struct status why;
    const uint32_t count_max = AUTHORITY_DECISION_COUNT_MAX / (w->is_healing ? 1 : 2);
    if (!w->requires_approval || w->decision_count >= count_max || !can_agree(n) ||
        !authority_prove(n)) {
        return false;
    }
    read_ledger(n, &ledger);
    struct approval_decision decision = make_decision(w, &ledger, custodian, code);
    decision.until_unix_s = approves ? decision.until_unix_s : 0;
    struct adoption_standing standing;
    authority_standing(n, n->root, &standing);
    if ((approves && !approval_may_upgrade(&standing, &why)) ||
        !approval_may_add(&ledger, &decision, &why)) {
        return false;
    }
    struct authority_decision made = { n->root, custodian, code, decision.until_unix_s,
                                       authority_lineage(n) };
    const struct store_stamp stamp = put_decision(n, authority_newest(n), &decision);
    const bool is_acknowledged = authority_await_quorum(n, &stamp);
    /* A deceived node exchanges nothing with the cluster, so it can tell custodians anything. */
    if (approves || (is_acknowledged && !authority_is_deceived(n))) {
        made.lineage = approves ? made.lineage : authority_lineage(n);
        w->decisions[w->decision_count++] = made;
    }
    if (is_acknowledged) {
        authority_note(n, approves ? TALLY_AUTHORITY_APPROVED : TALLY_AUTHORITY_WITHDRAWN, code);
    }
    return is_acknowledged;
}

void authority_forge_approval(struct authority_node *n, const struct authority_node *attacker,
                              const struct authority_secret *tag) {
    struct approval_ledger ledger;
    read_ledger(n, &ledger);
    put_member(n, attacker, tag);
    for (uint32_t i = 0; i < AUTHORITY_THRESHOLD && ledger.count < LEDGER_COUNT_MAX / 4; i++) {
        const struct approval_decision decision =
            make_decision(n->world, &ledger, i, attacker->code);
        (void)put_decision(n, tag, &decision);
    }
}
