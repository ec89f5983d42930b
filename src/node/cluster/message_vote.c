/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and converts the messages of PeerService.Vote (message_vote.h). */
#include "cluster/message_vote.h"

#include "dispatch/checks.h"

_Static_assert((int)CONSENSUS_READ == (int)NOVAKMS__V1__ASK__PHASE__READ &&
                   (int)CONSENSUS_PREPARE == (int)NOVAKMS__V1__ASK__PHASE__PREPARE &&
                   (int)CONSENSUS_ACCEPT == (int)NOVAKMS__V1__ASK__PHASE__ACCEPT,
               "phases have their wire values");
_Static_assert((int)CONSENSUS_FATE_FORGOTTEN == (int)NOVAKMS__V1__ANSWER__FATE__FORGOTTEN &&
                   (int)CONSENSUS_FATE_NO_CHILD == (int)NOVAKMS__V1__ANSWER__FATE__NO_CHILD &&
                   (int)CONSENSUS_FATE_HAS_CHILD == (int)NOVAKMS__V1__ANSWER__FATE__HAS_CHILD,
               "fates have their wire values");

/* ---- In ---- */

struct reading {
    const struct peer_vote_check *check;
    struct arena *arena;
    struct status *why;
};

static bool refuse(const struct reading *r, const char *text) {
    status_set(r->why, STATUS_INVALID_ARGUMENT, "%s", text);
    return false;
}

/* Allocates a message's items. Returns NULL with r->why set on error. */
static void *take_items(const struct reading *r, const char *field, size_t count,
                        size_t item_bytes) {
    if (count > CONSENSUS_BATCH_COUNT_MAX) {
        status_set(r->why, STATUS_INVALID_ARGUMENT, "%s: has %zu entries; at most %u are allowed",
                   field, count, CONSENSUS_BATCH_COUNT_MAX);
        return NULL;
    }
    void *items = arena_take(r->arena, count * item_bytes + 1);
    if (items == NULL) {
        status_set(r->why, STATUS_RESOURCE_EXHAUSTED, "the message takes too much memory");
    }
    return items;
}

/* The consensus module checks the time. */
static bool stamp_in(const struct reading *r, const char *field, const Novakms__V1__Stamp *in,
                     struct store_stamp *out) {
    const struct dispatch_stamp_cfg any_date = { .now_unix_ms = STORE_UNIX_MS_MAX };
    return dispatch_check_stamp(field, in, &any_date, out, r->why);
}

static bool value_in(const struct reading *r, const Novakms__V1__Proposal *in,
                     struct consensus_proposal *out) {
    out->ciphertext = dispatch_span(in->sealed);
    out->parent_hlc = in->parent_hlc;
    out->expires_unix_ms = in->expires_unix_ms;
    if (!stamp_in(r, "proposal.version", in->version, &out->version)) {
        return false;
    }
    if (!store_writer_is_ballot(out->version.writer) || out->version.hlc > out->ballot ||
        out->version.hlc <= out->parent_hlc) {
        return refuse(
            r, "proposal.version: must be of a ballot above parent_hlc and not above this ballot");
    }
    if (out->ciphertext.len > r->check->ciphertext_bytes_max) {
        return refuse(r, "proposal.sealed: is larger than this node's MAX_VALUE_SIZE allows");
    }
    const struct store_remote record = { .app_id = out->app_id,
                                         .key = out->key,
                                         .ciphertext = out->ciphertext };
    return out->ciphertext.len == 0 || r->check->is_genuine(r->check->ctx, &record, r->arena) ||
           refuse(r, "proposal.sealed: does not decrypt under its app's key and name");
}

static bool proposal_in(const struct reading *r, const Novakms__V1__Proposal *in, bool has_value,
                        struct consensus_proposal *out) {
    if (in == NULL || in->app_id == 0) {
        return refuse(r, "proposal: is missing, or has no app_id");
    }
    *out = (struct consensus_proposal){ .app_id = in->app_id,
                                        .key = dispatch_span(in->key),
                                        .ballot = in->ballot };
    return dispatch_check_key(out->key, r->why) && (!has_value || value_in(r, in, out));
}

static bool ask_in(const struct reading *r, const Novakms__V1__Ask *in, struct consensus_ask *out) {
    if ((unsigned)in->phase > CONSENSUS_ACCEPT) {
        return refuse(r, "asks.phase: must be READ, PREPARE or ACCEPT");
    }
    *out = (struct consensus_ask){ .phase = (enum consensus_phase)in->phase,
                                   .attempt_hlc = in->attempt_hlc };
    return proposal_in(r, in->proposal, out->phase == CONSENSUS_ACCEPT, &out->proposal) &&
           stamp_in(r, "asks.known", in->known, &out->known);
}

bool peer_vote_request_in(const Novakms__V1__VoteRequest *in, const struct peer_vote_check *check,
                          struct arena *arena, struct consensus_request *out, struct status *why) {
    const struct reading r = { check, arena, why };
    out->ask_count = in->n_asks;
    out->handover_after = in->handover_after;
    out->asks = take_items(&r, "asks", in->n_asks, sizeof(*out->asks));
    bool is_good = out->asks != NULL && peer_state_in(in->state, &out->state, why);
    for (size_t i = 0; i < in->n_asks && is_good; i++) {
        is_good = ask_in(&r, in->asks[i], &out->asks[i]);
    }
    return is_good;
}

static bool answer_in(const struct reading *r, const Novakms__V1__Answer *in,
                      struct consensus_answer *out) {
    if ((unsigned)in->fate > CONSENSUS_FATE_HAS_CHILD) {
        return refuse(r, "answers.fate: must be FORGOTTEN, NO_CHILD or HAS_CHILD");
    }
    *out = (struct consensus_answer){ .is_granted = in->granted != 0,
                                      .outranked_by = in->outranked_by,
                                      .is_live = in->live != 0,
                                      .has_collected = in->collected != 0,
                                      .fate = (enum consensus_fate)in->fate };
    return stamp_in(r, "answers.record", in->record, &out->record) &&
           (in->pending == NULL || proposal_in(r, in->pending, true, &out->pending));
}

bool peer_vote_response_in(const Novakms__V1__VoteResponse *in, const struct peer_vote_check *check,
                           struct arena *arena, struct consensus_response *out,
                           struct status *why) {
    const struct reading r = { check, arena, why };
    struct consensus_handover *page = &out->handover;
    out->is_served = in->served != 0;
    out->answer_count = in->n_answers;
    out->answers = take_items(&r, "answers", in->n_answers, sizeof(*out->answers));
    *page = (struct consensus_handover){ .promised = in->handover_promised,
                                         .count = in->n_handover_proposals,
                                         .next = in->handover_next };
    page->proposals = take_items(&r, "handover_proposals", page->count, sizeof(*page->proposals));
    bool is_good = out->answers != NULL && page->proposals != NULL &&
                   peer_state_in(in->state, &out->state, why);
    for (size_t i = 0; i < in->n_answers && is_good; i++) {
        is_good = answer_in(&r, in->answers[i], &out->answers[i]);
    }
    for (size_t i = 0; i < page->count && is_good; i++) {
        is_good = proposal_in(&r, in->handover_proposals[i], true, &page->proposals[i]);
    }
    return is_good;
}

/* ---- Out ---- */

/* The messages of one ask, answer or proposal, in one allocation. */
struct item {
    union {
        Novakms__V1__Ask ask;
        Novakms__V1__Answer answer;
    };
    Novakms__V1__Proposal proposal;
    Novakms__V1__Stamp version;
    Novakms__V1__Stamp stamp;
};

static Novakms__V1__Stamp *stamp_out(const struct store_stamp *stamp, Novakms__V1__Stamp *out) {
    novakms__v1__stamp__init(out);
    out->hlc = stamp->hlc;
    out->writer = dispatch_bytes((struct span){ stamp->writer, sizeof(stamp->writer) });
    return store_stamp_is_none(stamp) ? NULL : out;
}

static Novakms__V1__Proposal *proposal_out(const struct consensus_proposal *p, struct item *item) {
    Novakms__V1__Proposal *out = &item->proposal;
    novakms__v1__proposal__init(out);
    out->app_id = p->app_id;
    out->key = dispatch_bytes(p->key);
    out->ballot = p->ballot;
    out->sealed = dispatch_bytes(p->ciphertext);
    out->version = stamp_out(&p->version, &item->version);
    out->parent_hlc = p->parent_hlc;
    out->expires_unix_ms = p->expires_unix_ms;
    return out;
}

RC peer_vote_request_out(const struct consensus_request *request, struct arena *arena,
                         Novakms__V1__VoteRequest *out) {
    size_t count = request->ask_count;
    struct item *items = arena_take(arena, count * sizeof(*items) + 1);
    out->asks = arena_take(arena, count * sizeof(Novakms__V1__Ask *) + 1);
    ENSURE(items != NULL && out->asks != NULL, NOMEM);
    for (size_t i = 0; i < count; i++) {
        const struct consensus_ask *from = &request->asks[i];
        Novakms__V1__Ask *ask = &items[i].ask;
        novakms__v1__ask__init(ask);
        ask->phase = (Novakms__V1__Ask__Phase)from->phase;
        ask->proposal = proposal_out(&from->proposal, &items[i]);
        ask->known = stamp_out(&from->known, &items[i].stamp);
        ask->attempt_hlc = from->attempt_hlc;
        out->asks[i] = ask;
    }
    out->n_asks = count;
    out->handover_after = request->handover_after;
    return peer_state_out(&request->state, arena, &out->state);
}

static Novakms__V1__Answer *answer_out(const struct consensus_answer *from, struct item *item) {
    Novakms__V1__Answer *answer = &item->answer;
    novakms__v1__answer__init(answer);
    answer->granted = from->is_granted;
    answer->outranked_by = from->outranked_by;
    answer->record = stamp_out(&from->record, &item->stamp);
    answer->live = from->is_live;
    answer->collected = from->has_collected;
    answer->fate = (Novakms__V1__Answer__Fate)from->fate;
    answer->pending = from->pending.ballot == 0 ? NULL : proposal_out(&from->pending, item);
    return answer;
}

RC peer_vote_response_out(const struct consensus_response *response, struct arena *arena,
                          Novakms__V1__VoteResponse *out) {
    const struct consensus_handover *page = &response->handover;
    size_t count = response->answer_count;
    struct item *items = arena_take(arena, (count + page->count) * sizeof(*items) + 1);
    out->answers = arena_take(arena, count * sizeof(Novakms__V1__Answer *) + 1);
    out->handover_proposals = arena_take(arena, page->count * sizeof(Novakms__V1__Proposal *) + 1);
    ENSURE(items != NULL && out->answers != NULL && out->handover_proposals != NULL, NOMEM);
    for (size_t i = 0; i < count; i++) {
        out->answers[i] = answer_out(&response->answers[i], &items[i]);
    }
    for (size_t i = 0; i < page->count; i++) {
        out->handover_proposals[i] = proposal_out(&page->proposals[i], &items[count + i]);
    }
    out->served = response->is_served;
    out->n_answers = count;
    out->n_handover_proposals = page->count;
    out->handover_promised = page->promised;
    out->handover_next = page->next;
    return peer_state_out(&response->state, arena, &out->state);
}
