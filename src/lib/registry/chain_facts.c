/* SPDX-License-Identifier: Apache-2.0 */
/* Looks up wallets on chain, all at one block. Only the status of an instance's entry can
 * change, and its app lists it only while it is ACTIVE. A known wallet is therefore refreshed by
 * reading its app, its version and that list. The same three reads serve all other wallets of
 * the app. */
#include <stdlib.h>

#include "registry/chain_internal.h"

/* Estimates of the storage slots read. A string takes one slot, plus one for each 32 bytes. */
#define APP_SLOT_COUNT 12u
#define VERSION_SLOT_COUNT 20u
#define INSTANCE_SLOT_COUNT 14u
#define LIST_SLOT_COUNT 2u
/* The most rounds of calls in one read: the instance, then its app and version, then any
 * changes. */
#define TURN_COUNT_MAX 8

/* ---- Calls ---- */

struct chain_want chain_want_app(uint64_t app_id) {
    return (struct chain_want){ ABI_GET_APP, { abi_word_of_number(app_id) }, APP_SLOT_COUNT };
}

struct chain_want chain_want_version(uint64_t app_id, uint64_t version_id) {
    return (struct chain_want){ ABI_GET_VERSION,
                                { abi_word_of_number(app_id), abi_word_of_number(version_id) },
                                VERSION_SLOT_COUNT };
}

static struct chain_want want_instance(const struct wallet *wallet) {
    return (struct chain_want){ ABI_GET_INSTANCE_BY_WALLET,
                                { abi_word_of_wallet(wallet) },
                                INSTANCE_SLOT_COUNT };
}

static struct chain_size *size_of(struct chain *chain, uint64_t app_id) {
    struct chain_size *size = &chain->sizes[app_id % CHAIN_SIZE_COUNT];
    if (size->app_id != app_id) {
        *size = (struct chain_size){ .app_id = app_id };
    }
    return size;
}

struct chain_want chain_want_list(struct chain *chain, uint64_t app_id) {
    return (struct chain_want){ ABI_GET_ACTIVE_INSTANCES,
                                { abi_word_of_number(app_id) },
                                LIST_SLOT_COUNT + (uint32_t)size_of(chain, app_id)->listed_count };
}

/* ---- Lists ---- */

static int compare_wallets(const void *a, const void *b) {
    return span_compare(wallet_span(a), wallet_span(b));
}

static void sort_wallets(struct chain_read *list) {
    size_t kept = 0;
    qsort(list->wallets, list->wallet_count, sizeof(*list->wallets), compare_wallets);
    for (size_t i = 0; i < list->wallet_count; i++) {
        if (i == 0 || !wallet_equal(&list->wallets[i], &list->wallets[i - 1])) {
            list->wallets[kept] = list->wallets[i];
            kept++;
        }
    }
    list->wallet_count = kept;
}

RC chain_list(struct chain *chain, struct chain_reads *reads, size_t idx, struct status *why) {
    struct chain_read *list = &reads->at[idx];
    struct span data = SPAN_EMPTY;
    if (list->is_decoded) {
        return OK;
    }
    TRY(chain_reads_data(chain, reads, idx, &data, why));
    size_t capacity = data.len / ABI_WORD_BYTES;
    struct wallet *wallets = calloc(capacity + 1, sizeof(*wallets));
    ENSURE(wallets != NULL, NOMEM);
    TRY(chain_reads_own(reads, wallets));
    struct rc rc = abi_decode_wallets(data, wallets, capacity, &list->wallet_count, why);
    if (rc.err != E_OK) {
        return chain_refuse(chain, rc, list->function, why);
    }
    list->wallets = wallets;
    list->is_decoded = true;
    sort_wallets(list);
    return OK;
}

bool chain_list_has(const struct chain_read *list, const struct wallet *wallet) {
    return list->wallet_count > 0 && bsearch(wallet, list->wallets, list->wallet_count,
                                             sizeof(*wallet), compare_wallets) != NULL;
}

/* ---- One lookup ---- */

struct answering {
    struct chain *chain;
    struct chain_reads *reads;
    struct registry_question *question;
    struct auth_facts facts; /* What has been read so far. */
    bool is_waiting;         /* Some calls have no result yet. */
};

/* Adds the call to the reads, and sets *is_made if it already has a result. */
static RC want(struct answering *a, struct chain_want call, size_t *idx, bool *is_made) {
    TRY(chain_reads_want(a->reads, &call, idx));
    *is_made = *idx < a->reads->made_count;
    a->is_waiting = a->is_waiting || !*is_made;
    return OK;
}

/* Returns true if the question carries the result of an earlier lookup. */
static bool has_before(const struct registry_question *question) {
    return question->facts.found &&
           wallet_equal(&question->facts.instance.wallet, &question->wallet);
}

/* Returns true if an ACTIVE instance should be refreshed from its app's list. Reading the
 * entries is cheaper if the list is long and few of its wallets are wanted. */
static bool goes_by_list(struct answering *a) {
    const struct auth_facts *before = &a->question->facts;
    if (a->question->is_whole || !has_before(a->question) ||
        before->instance.status != AUTH_INSTANCE_ACTIVE) {
        return false;
    }
    const struct chain_want list = chain_want_list(a->chain, before->instance.app_id);
    const struct chain_size *size = size_of(a->chain, before->instance.app_id);
    return chain_reads_has(a->reads, &list) ||
           list.slot_count <= INSTANCE_SLOT_COUNT * (size->asked_count + 1);
}

enum place { UNDECIDED, LISTED, ELSEWHERE };

static RC look_in_list(struct answering *a, enum place *place) {
    uint64_t app_id = a->question->facts.instance.app_id;
    struct status why;
    size_t idx = 0;
    bool is_made = false;
    TRY(want(a, chain_want_list(a->chain, app_id), &idx, &is_made));
    if (!is_made) {
        *place = UNDECIDED;
        return OK;
    }
    struct rc rc = chain_list(a->chain, a->reads, idx, &why);
    ENSURE(rc.err != E_NOMEM, NOMEM);
    const struct chain_read *list = &a->reads->at[idx];
    size_of(a->chain, app_id)->listed_count = list->wallet_count;
    *place = rc.err == E_OK && chain_list_has(list, &a->question->wallet) ? LISTED : ELSEWHERE;
    return OK;
}

static RC refuse(struct answering *a, enum abi_function function, const char *text) {
    struct status *why = &a->question->why;
    return chain_refuse(a->chain, FAIL(why, MALFORMED, "%s", text), function, why);
}

/* "the instance of 0x..: appId: must be at most 2^64-1" */
static RC refuse_record(struct answering *a, struct rc rc) {
    char text[WALLET_TEXT_BYTES];
    struct status *why = &a->question->why;
    if (why->code != STATUS_OUT_OF_RANGE) {
        return chain_refuse(a->chain, rc, ABI_GET_INSTANCE_BY_WALLET, why);
    }
    status_lead(why,
                "the instance of %s cannot be used: ", wallet_format(&a->question->wallet, text));
    return chain_blame(a->chain, rc, why);
}

static RC take_entry(struct answering *a) {
    struct auth_instance *instance = &a->facts.instance;
    struct span data = SPAN_EMPTY;
    size_t idx = 0;
    bool is_made = false;
    TRY(want(a, want_instance(&a->question->wallet), &idx, &is_made));
    if (!is_made) {
        return OK;
    }
    TRY(chain_reads_data(a->chain, a->reads, idx, &data, &a->question->why));
    struct rc rc = abi_decode_instance(data, instance, &a->question->why);
    if (rc.err != E_OK) {
        return refuse_record(a, rc);
    }
    if (instance->id != 0 && !wallet_equal(&instance->wallet, &a->question->wallet)) {
        return refuse(a, ABI_GET_INSTANCE_BY_WALLET, "the instance has a different wallet");
    }
    return OK;
}

static RC take_instance(struct answering *a) {
    enum place place = ELSEWHERE;
    if (goes_by_list(a)) {
        TRY(look_in_list(a, &place));
    }
    if (place == ELSEWHERE) {
        TRY(take_entry(a));
    }
    /* Assume the previous entry until the new one arrives, so that app and version fit into the
     * same call. */
    bool is_guess = place != ELSEWHERE || a->is_waiting;
    if (is_guess && has_before(a->question)) {
        a->facts.instance = a->question->facts.instance;
    }
    a->facts.found = a->facts.instance.id != 0;
    return OK;
}

static RC decode_app(struct answering *a, struct chain_read *read, struct span data) {
    struct abi_app app;
    struct rc rc = abi_decode_app(data, &app, &a->question->why);
    if (rc.err != E_OK) {
        return chain_refuse(a->chain, rc, read->function, &a->question->why);
    }
    if (app.id != a->facts.instance.app_id) {
        return refuse(a, read->function, "the app has a different id");
    }
    read->status = app.status;
    return OK;
}

static RC decode_version(struct answering *a, struct chain_read *read, struct span data) {
    struct abi_version version;
    struct rc rc = abi_decode_version(data, &version, &a->question->why);
    if (rc.err != E_OK) {
        return chain_refuse(a->chain, rc, read->function, &a->question->why);
    }
    if (version.id != a->facts.instance.version_id) {
        return refuse(a, read->function, "the version has a different id");
    }
    read->status = version.status;
    return OK;
}

/* Reads the status of an app or a version. */
static RC take_status(struct answering *a, struct chain_want call, unsigned *status) {
    size_t idx = 0;
    bool is_made = false;
    struct span data = SPAN_EMPTY;
    TRY(want(a, call, &idx, &is_made));
    if (!is_made) {
        return OK;
    }
    struct chain_read *read = &a->reads->at[idx];
    if (!read->is_decoded) {
        TRY(chain_reads_data(a->chain, a->reads, idx, &data, &a->question->why));
        TRY(call.function == ABI_GET_APP ? decode_app(a, read, data)
                                         : decode_version(a, read, data));
        read->is_decoded = true;
    }
    *status = read->status;
    return OK;
}

static RC take_all(struct answering *a) {
    const struct auth_instance *instance = &a->facts.instance;
    unsigned app_status = 0;
    unsigned version_status = 0;
    TRY(take_instance(a));
    if (a->facts.found) {
        TRY(take_status(a, chain_want_app(instance->app_id), &app_status));
        TRY(take_status(a, chain_want_version(instance->app_id, instance->version_id),
                        &version_status));
    }
    a->facts.app_status = (enum auth_app_status)app_status;
    a->facts.version_status = (enum auth_version_status)version_status;
    a->facts.as_of_mono_ms = a->chain->as_of_mono_ms;
    return OK;
}

RC chain_answer(struct chain *chain, struct chain_reads *reads, struct registry_question *question,
                bool *is_done) {
    struct answering a = { .chain = chain, .reads = reads, .question = question };
    question->why = (struct status){ 0 };
    question->rc = take_all(&a);
    ENSURE(question->rc.err != E_NOMEM, NOMEM);
    *is_done = question->rc.err != E_OK || !a.is_waiting;
    if (question->rc.err == E_OK && *is_done) {
        chain_apply_stops(chain, &a.facts);
        question->facts = a.facts;
    }
    return OK;
}

/* ---- All lookups of a read ---- */

struct session {
    struct chain *chain;
    struct chain_reads reads;
    const struct registry_reading *reading;
    bool *is_done; /* One flag for each question. */
    size_t list_idx;
    bool is_synced; /* The member list has been applied. */
    struct status *why;
};

static void session_close(struct session *s) {
    chain_reads_close(&s->reads);
    free(s->is_done);
}

/* Counts each app's known wallets in this read. Remembered list lengths decay, so that a list
 * that was once long is tried again. */
static void count_asked(struct chain *chain, const struct registry_reading *reading) {
    for (size_t i = 0; i < CHAIN_SIZE_COUNT; i++) {
        chain->sizes[i].asked_count = 0;
        chain->sizes[i].listed_count -= chain->sizes[i].listed_count / 64;
    }
    for (size_t i = 0; i < reading->question_count; i++) {
        const struct auth_facts *before = &reading->questions[i]->facts;
        if (before->found) {
            size_of(chain, before->instance.app_id)->asked_count++;
        }
    }
}

/* Adds the calls that are known to be needed from the start. */
static RC begin(struct session *s) {
    size_t idx = 0;
    s->is_done = calloc(s->reading->question_count + 1, sizeof(*s->is_done));
    ENSURE(s->is_done != NULL, NOMEM);
    count_asked(s->chain, s->reading);
    for (size_t i = 0; i < s->reading->app_count; i++) {
        const struct chain_want call = chain_want_app(s->reading->apps[i].app_id);
        TRY(chain_reads_want(&s->reads, &call, &idx));
    }
    if (s->reading->listing == NULL) {
        return OK;
    }
    const struct chain_want app = chain_want_app(s->chain->cfg.kms_app_id);
    const struct chain_want list = chain_want_list(s->chain, s->chain->cfg.kms_app_id);
    TRY(chain_reads_want(&s->reads, &app, &idx));
    TRY(chain_reads_want(&s->reads, &list, &s->list_idx));
    chain_members_begin(s->chain);
    return OK;
}

/* Reads the app first, because the list of a nonexistent app is merely empty. */
static RC take_list(struct session *s, struct registry_listing *listing) {
    struct registry_question question = { 0 };
    struct answering a = { .chain = s->chain, .reads = &s->reads, .question = &question };
    unsigned status = 0;
    a.facts.instance.app_id = s->chain->cfg.kms_app_id;
    struct rc rc = take_status(&a, chain_want_app(a.facts.instance.app_id), &status);
    if (rc.err != E_OK) {
        listing->why = question.why;
        return rc;
    }
    return chain_members_sync(s->chain, &s->reads, s->list_idx, listing);
}

/* A failure to read the member list does not fail the wallet lookups. */
static RC take_members(struct session *s) {
    struct registry_listing *listing = s->reading->listing;
    if (listing == NULL || listing->rc.err != E_OK) {
        return OK;
    }
    if (!s->is_synced && s->list_idx < s->reads.made_count) {
        s->is_synced = true;
        listing->rc = take_list(s, listing);
        ENSURE(listing->rc.err != E_NOMEM, NOMEM);
    }
    return chain_members_answer(s->chain, &s->reads);
}

static RC answer_all(struct session *s) {
    for (size_t turn = 0; turn < TURN_COUNT_MAX; turn++) {
        TRY(take_members(s));
        for (size_t i = 0; i < s->reading->question_count; i++) {
            if (!s->is_done[i]) {
                TRY(chain_answer(s->chain, &s->reads, s->reading->questions[i], &s->is_done[i]));
            }
        }
        if (s->reads.made_count == s->reads.count) {
            return OK; /* Nothing is missing. */
        }
        TRY(chain_reads_make(s->chain, &s->reads, s->why));
    }
    return chain_blame(s->chain, FAIL(s->why, MALFORMED, "its responses contradict each other"),
                       s->why);
}

RC chain_read(struct chain *chain, const struct registry_reading *reading, struct status *why) {
    AUTO(session_close) struct session s = { .chain = chain, .reading = reading, .why = why };
    struct registry_listing *listing = reading->listing;
    *why = (struct status){ 0 };
    TRY(chain_refresh_head(chain, false, why));
    s.reads.block = chain->head;
    if (listing != NULL) {
        *listing = (struct registry_listing){ .as_of_mono_ms = chain->as_of_mono_ms,
                                              .as_of_unix_ms = chain->as_of_unix_ms,
                                              .head_block = chain->head.number };
    }
    TRY(begin(&s));
    TRY(answer_all(&s));
    for (size_t i = 0; i < reading->app_count; i++) {
        struct registry_app_lookup *lookup = &reading->apps[i];
        struct status ignored = { 0 }; /* read_app explains the failure later. */
        lookup->is_read =
            chain_read_app(chain, &s.reads, lookup->app_id, &lookup->app, &ignored).err == E_OK;
    }
    if (listing == NULL || listing->rc.err != E_OK) {
        return OK;
    }
    for (size_t i = 0; i < reading->question_count && listing->unread_count > 0; i++) {
        size_t known_count = chain->member_count;
        TRY(chain_members_adopt(chain, &s.reads.at[s.list_idx], reading->questions[i]));
        listing->unread_count -= chain->member_count - known_count;
    }
    return chain_members_list(chain, listing);
}
