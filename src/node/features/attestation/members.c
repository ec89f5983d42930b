/* SPDX-License-Identifier: Apache-2.0 */
/* The table of results and the thread that fills it. See members.h.
 *
 * Requests to all members are in progress at once, so a dead member delays no other. The thread only starts
 * them and verifies the documents that arrive. Only the thread frees entries, so it may keep a pointer to one
 * while it has released the mutex. */
#include "features/attestation/members.h"

#include <stdlib.h>

#include <utlist.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/threads.h"
#include "crypto/random.h"

/* The listed members, and those that have just left the list or are not in it yet. */
#define ENTRY_COUNT_MAX (2 * REGISTRY_MEMBER_COUNT_MAX)
#define UNLISTED_KEPT_MS 600000u
#define RETRY_MS_MIN 1000u
#define URGENT_GAP_MS 100u
#define RETRY_MS_MAX 64000u
#define UNSUPPORTED_RETRY_MS 600000u
#define VERSION_COUNT_MAX 8

enum phase { IDLE, REQUESTED, DELIVERED };

struct entry {
    struct entry *prev;
    struct entry *next;
    struct auth_instance instance;
    struct attest_result result;
    bool is_listed;
    uint64_t used_at_ms; /* When it was last listed or asked for. */
    bool wants_reconnect;
    uint64_t reconnected_at_ms;
    enum phase phase;
    uint64_t started_at_ms; /* Of the latest attempt. */
    uint64_t due_at_ms;     /* Of the next attempt. */
    uint64_t retry_ms;
    uint64_t attempt_count; /* Completed attempts. */
    uint8_t nonce[ATTEST_NONCE_BYTES];
    uint8_t *document; /* If DELIVERED: the document, or NULL with `error`. */
    size_t document_len;
    struct status error;
};

struct version {
    uint64_t id; /* 0: unused. */
    uint8_t measurement[ATTESTATION_MEASUREMENT_BYTES];
};

struct attest_members {
    struct attest_members_cfg cfg;
    struct registry *registry; /* This and `versions` are used only by the thread. */
    struct version versions[VERSION_COUNT_MAX];
    pthread_t thread;
    bool has_thread;
    pthread_mutex_t mutex; /* Guards the rest. */
    pthread_cond_t changed;
    bool is_stopping;
    struct wallet self;
    struct entry *entries;
    size_t entry_count;
};

const char *attest_state_name(enum attest_state state) {
#define NAME(id, name) name,
    static const char *const names[] = { ATTEST_STATE_MAP(NAME) };
#undef NAME
    ASSERT(state < ATTEST_STATE_COUNT);
    return names[state];
}

/* ---- The table. The caller holds the mutex. ---- */

/* The text may come from a peer. */
static void set_reason(struct attest_result *result, const char *text) {
    text_copy(text, result->reason, sizeof(result->reason));
    for (char *c = result->reason; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~' || *c == '"') {
            *c = '?';
        }
    }
}

static void set_pending(struct attest_result *out, const struct wallet *wallet,
                        const char *reason) {
    *out = (struct attest_result){ .wallet = *wallet, .failed = ATTESTATION_STEP_COUNT };
    set_reason(out, reason);
}

static struct span key_of(const struct auth_instance *instance) {
    return (struct span){ instance->tee_pubkey, instance->tee_pubkey_len };
}

static struct entry *find_exact(const struct attest_members *m,
                                const struct auth_instance *instance) {
    struct entry *entry = NULL;
    DL_FOREACH(m->entries, entry) {
        if (wallet_equal(&entry->instance.wallet, &instance->wallet) &&
            entry->instance.version_id == instance->version_id &&
            span_equal(key_of(&entry->instance), key_of(instance))) {
            break;
        }
    }
    return entry;
}

/* Prefers the listed registration, and then the one that was used last. */
static struct entry *find_wallet(const struct attest_members *m, const struct wallet *wallet) {
    struct entry *found = NULL;
    struct entry *entry = NULL;
    DL_FOREACH(m->entries, entry) {
        if (!wallet_equal(&entry->instance.wallet, wallet)) {
            continue;
        }
        if (entry->is_listed) {
            return entry;
        }
        found = found == NULL || found->used_at_ms <= entry->used_at_ms ? entry : found;
    }
    return found;
}

/* Returns the entry for a registration, which is created if necessary. Returns NULL if memory is out.
 * The thread trims the table; until it does, the table may grow to twice its size. */
static struct entry *take(struct attest_members *m, const struct auth_instance *instance) {
    struct entry *entry = find_exact(m, instance);
    if (entry == NULL) {
        entry = m->entry_count < (size_t)2 * ENTRY_COUNT_MAX ? calloc(1, sizeof(*entry)) : NULL;
        if (entry == NULL) {
            return NULL;
        }
        entry->retry_ms = RETRY_MS_MIN;
        set_pending(&entry->result, &instance->wallet, "its document has not arrived yet");
        DL_APPEND(m->entries, entry);
        m->entry_count++;
        (void)pthread_cond_broadcast(&m->changed);
    }
    entry->instance = *instance; /* The URL may have changed. */
    entry->used_at_ms = clock_mono_ms();
    return entry;
}

static void drop(struct attest_members *m, struct entry *entry) {
    DL_DELETE(m->entries, entry);
    m->entry_count--;
    free(entry->document);
    free(entry);
}

/* Drops unlisted entries when they are old or too many, oldest first. */
static void trim(struct attest_members *m, uint64_t now_ms) {
    struct entry *entry = NULL;
    struct entry *next = NULL;
    DL_FOREACH_SAFE(m->entries, entry, next) {
        const bool is_spare =
            m->entry_count > ENTRY_COUNT_MAX || entry->used_at_ms + UNLISTED_KEPT_MS < now_ms;
        if (is_spare && !entry->is_listed && !wallet_equal(&entry->instance.wallet, &m->self)) {
            drop(m, entry);
        }
    }
}

/* The member is alive: its next attempt may start gap_ms after the last. A member is registered before it
 * listens, so its connection is usually in a backoff too. */
static void hurry(struct attest_members *m, struct entry *entry, uint64_t gap_ms) {
    if (entry->started_at_ms + gap_ms < entry->due_at_ms) {
        entry->due_at_ms = entry->started_at_ms + gap_ms;
    }
    if (entry->result.state == ATTEST_PENDING &&
        entry->reconnected_at_ms + URGENT_GAP_MS <= clock_mono_ms()) {
        entry->wants_reconnect = true;
    }
    (void)pthread_cond_broadcast(&m->changed);
}

/* ---- Requesting a document ---- */

void attest_members_deliver(struct attest_members *members,
                            const uint8_t nonce[static ATTEST_NONCE_BYTES], struct span document,
                            const struct status *error) {
    struct entry *entry = NULL;
    (void)pthread_mutex_lock(&members->mutex);
    DL_FOREACH(members->entries, entry) {
        if (entry->phase == REQUESTED &&
            span_equal((struct span){ entry->nonce, ATTEST_NONCE_BYTES },
                       (struct span){ nonce, ATTEST_NONCE_BYTES })) {
            break;
        }
    }
    if (entry != NULL) {
        /* One byte over the limit is enough for the verifier to refuse the document. */
        const size_t len_max = ATTESTATION_DOCUMENT_BYTES_MAX + 1;
        entry->phase = DELIVERED;
        entry->document_len = document.len < len_max ? document.len : len_max;
        entry->document = error == NULL ? malloc(entry->document_len + 1) : NULL;
        static const struct status no_memory = { .code = STATUS_UNAVAILABLE,
                                                 .text = "out of memory" };
        entry->error = error != NULL ? *error : no_memory;
        if (entry->document != NULL && document.len > 0) {
            memcpy(entry->document, document.ptr, entry->document_len);
        }
        (void)pthread_cond_broadcast(&members->changed);
    }
    (void)pthread_mutex_unlock(&members->mutex);
}

static void own_document_cb(void *ctx, const struct attest_order *order, struct span document,
                            const struct status *error) {
    attest_members_deliver(ctx, order->nonce, document, error);
}

static void request_own(struct attest_members *m, const struct attest_request *request) {
    struct attest_order order = { .nonce_len = sizeof(request->nonce),
                                  .is_member = true,
                                  .member = request->member.wallet,
                                  .done_cb = own_document_cb,
                                  .ctx = m };
    struct status why = { 0 };
    uint32_t retry_after_ms = 0;
    memcpy(order.nonce, request->nonce, sizeof(request->nonce));
    if (attest_issuer_order(m->cfg.issuer, &order, &retry_after_ms, &why).err != E_OK) {
        attest_members_deliver(m, request->nonce, SPAN_EMPTY, &why);
    }
}

/* Releases the mutex for a while. */
static void start_attempt(struct attest_members *m, struct entry *entry, uint64_t now_ms) {
    struct attest_request request = { .member = entry->instance };
    const bool is_self = wallet_equal(&entry->instance.wallet, &m->self);
    entry->started_at_ms = now_ms;
    entry->due_at_ms = now_ms + RETRY_MS_MIN;
    if (random_bytes(request.nonce, sizeof(request.nonce)).err != E_OK) {
        return;
    }
    memcpy(entry->nonce, request.nonce, sizeof(entry->nonce));
    entry->phase = REQUESTED;
    (void)pthread_mutex_unlock(&m->mutex);
    if (is_self) {
        request_own(m, &request);
    } else {
        m->cfg.request_cb(m->cfg.ctx, &request);
    }
    (void)pthread_mutex_lock(&m->mutex);
}

/* Releases the mutex for a while. */
static void reconnect(struct attest_members *m, struct entry *entry, uint64_t now_ms) {
    const struct auth_instance member = entry->instance;
    entry->wants_reconnect = false;
    entry->reconnected_at_ms = now_ms;
    if (!wallet_equal(&member.wallet, &m->self)) {
        (void)pthread_mutex_unlock(&m->mutex);
        m->cfg.reconnect_cb(m->cfg.ctx, &member);
        (void)pthread_mutex_lock(&m->mutex);
    }
}

/* ---- Verifying a document ---- */

/* A version's measurement never changes, so the chain is read once for each. */
static RC read_version(struct attest_members *m, struct version *version, uint64_t id,
                       struct status *why) {
    if (version->id != id || id == 0) {
        version->id = 0;
        TRY(registry_chain_measurement(m->registry, id, version->measurement, why));
        version->id = id;
    }
    return OK;
}

/* Runs without the mutex. *out is PENDING if the attempt has shown nothing about the member. */
static void verify(struct attest_members *m, const struct auth_instance *instance,
                   const struct entry *entry, struct attest_result *out) {
    struct version *version = &m->versions[instance->version_id % VERSION_COUNT_MAX];
    struct status why = { 0 };
    if (entry->document == NULL) {
        const bool is_old = entry->error.code == STATUS_UNIMPLEMENTED;
        set_pending(out, &instance->wallet,
                    is_old ? "it runs a release without attestation" : entry->error.text);
        out->state = is_old ? ATTEST_UNSUPPORTED : ATTEST_PENDING;
        return;
    }
    struct rc rc = read_version(m, version, instance->version_id, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        status_lead(&why, "its version's codeMeasurement cannot be read: ");
        set_pending(out, &instance->wallet, why.text);
        return;
    }
    const struct attestation_policy policy = {
        .root = m->cfg.root,
        .now_unix_ms = m->cfg.unix_ms(m->cfg.ctx),
        .nonce = { entry->nonce, sizeof(entry->nonce) },
        .wallet = &instance->wallet,
        /* An empty key would not be compared. */
        .public_key = instance->tee_pubkey_len > 0 ? key_of(instance) : SPAN_LIT("none"),
        .measurement = version->measurement,
    };
    struct attestation_report report = { .failed = ATTESTATION_STEP_FORMAT };
    rc = attestation_verify((struct span){ entry->document, entry->document_len }, &policy, &report,
                            &why);
    set_pending(out, &instance->wallet, why.text);
    if (rc.err == E_OK) {
        out->state = ATTEST_VERIFIED;
        memcpy(out->measurement, report.measurement, sizeof(out->measurement));
    } else if (rc.err != E_NOMEM) {
        out->state = ATTEST_FAILED;
        out->failed = report.failed;
    }
    if (out->failed == ATTESTATION_STEP_MEASUREMENT) {
        version->id = 0; /* A reorganization may have replaced the version. */
    }
}

static void announce(const struct attest_members *m, const struct attest_result *result) {
    char wallet[WALLET_TEXT_BYTES];
    char measurement[HEX_TEXT_BYTES(ATTESTATION_MEASUREMENT_BYTES)];
    (void)wallet_format(&result->wallet, wallet);
    hex_encode((struct span){ result->measurement, sizeof(result->measurement) }, measurement);
    if (result->state == ATTEST_VERIFIED) {
        /* Abbreviated, so that nothing in a healthy node's log looks like a secret. */
        /* Event attestation.verified: The attestation document of a member or of the node itself passed its check. */
        LOG(INFO, "attestation.verified", "wallet=%s measurement=0x%.16s...", wallet, measurement);
    } else if (result->state == ATTEST_FAILED) {
        /* Event attestation.failed: An attestation document failed its check. See
         * docs/operators/runbooks/attestation-failed.md. */
        LOG_LIMITED(WARN, "attestation.failed", "wallet=%s step=%s reason=\"%s\"", wallet,
                    attestation_step_name(result->failed), result->reason);
    }
    if (m->cfg.changed_cb != NULL) {
        m->cfg.changed_cb(m->cfg.ctx, result);
    }
}

/* Releases the mutex for a while. Other threads do not touch a delivered document, its nonce or its
 * error. */
static void finish_attempt(struct attest_members *m, struct entry *entry) {
    const struct auth_instance instance = entry->instance;
    struct attest_result result = { .state = ATTEST_PENDING };
    (void)pthread_mutex_unlock(&m->mutex);
    verify(m, &instance, entry, &result);
    (void)pthread_mutex_lock(&m->mutex);
    free(entry->document);
    entry->document = NULL;
    entry->phase = IDLE;
    entry->attempt_count++;
    entry->due_at_ms = clock_mono_ms() + (result.state == ATTEST_UNSUPPORTED ? UNSUPPORTED_RETRY_MS
                                                                             : entry->retry_ms);
    entry->retry_ms = entry->retry_ms < RETRY_MS_MAX ? 2 * entry->retry_ms : RETRY_MS_MAX;
    (void)pthread_cond_broadcast(&m->changed);
    /* A member cannot clear a verdict by falling silent. */
    if (result.state == ATTEST_PENDING && entry->result.state != ATTEST_PENDING) {
        return;
    }
    const bool is_news =
        result.state != entry->result.state || result.failed != entry->result.failed;
    entry->result = result;
    if (is_news) {
        (void)pthread_mutex_unlock(&m->mutex);
        announce(m, &result);
        (void)pthread_mutex_lock(&m->mutex);
    }
}

/* ---- The thread ---- */

/* Does one step, or waits. Requests come first, because they take no time. */
static void step(struct attest_members *m) {
    const uint64_t now_ms = clock_mono_ms();
    uint64_t wake_at_ms = now_ms + RETRY_MS_MAX;
    struct entry *delivered = NULL;
    struct entry *entry = NULL;
    trim(m, now_ms);
    DL_FOREACH(m->entries, entry) {
        if (entry->wants_reconnect) {
            reconnect(m, entry, now_ms);
            return;
        }
        /* An unlisted member is checked only on demand. */
        const bool is_wanted = entry->phase == IDLE && entry->result.state != ATTEST_VERIFIED &&
                               (entry->is_listed || entry->used_at_ms >= entry->started_at_ms);
        if (is_wanted && entry->due_at_ms <= now_ms) {
            start_attempt(m, entry, now_ms);
            return;
        }
        if (is_wanted && entry->due_at_ms < wake_at_ms) {
            wake_at_ms = entry->due_at_ms;
        }
        if (entry->phase == DELIVERED &&
            (delivered == NULL || entry->started_at_ms < delivered->started_at_ms)) {
            delivered = entry;
        }
    }
    if (delivered != NULL) {
        finish_attempt(m, delivered);
    } else {
        threads_wait_until(&m->changed, &m->mutex, wake_at_ms);
    }
}

static void *thread_main(void *arg) {
    struct attest_members *m = arg;
    (void)pthread_mutex_lock(&m->mutex);
    while (!m->is_stopping) {
        step(m);
    }
    (void)pthread_mutex_unlock(&m->mutex);
    return NULL;
}

/* ---- Other threads ---- */

void attest_members_set(struct attest_members *members, const struct wallet *self,
                        const struct registry_members *list) {
    struct entry *entry = NULL;
    (void)pthread_mutex_lock(&members->mutex);
    members->self = *self;
    DL_FOREACH(members->entries, entry) {
        entry->is_listed = false;
    }
    for (size_t i = 0; i < list->count; i++) {
        entry = take(members, &list->at[i]);
        if (entry != NULL) {
            entry->is_listed = true;
        }
    }
    (void)pthread_cond_broadcast(&members->changed);
    (void)pthread_mutex_unlock(&members->mutex);
}

void attest_members_hear(struct attest_members *members, const struct wallet *wallet) {
    (void)pthread_mutex_lock(&members->mutex);
    struct entry *entry = find_wallet(members, wallet);
    /* Two members that refuse each other's documents must not keep triggering each other. */
    if (entry != NULL && entry->result.state != ATTEST_FAILED &&
        entry->result.state != ATTEST_VERIFIED) {
        entry->retry_ms = RETRY_MS_MIN;
        hurry(members, entry, RETRY_MS_MIN);
    }
    (void)pthread_mutex_unlock(&members->mutex);
}

static bool is_worth_waiting(const struct entry *entry, uint64_t now_ms) {
    return entry->result.state == ATTEST_PENDING ||
           (entry->result.state != ATTEST_VERIFIED &&
            (entry->phase != IDLE || entry->due_at_ms <= now_ms));
}

void attest_members_check(struct attest_members *members, const struct auth_instance *instance,
                          uint32_t wait_ms, struct attest_result *out) {
    const uint64_t deadline_at_ms = clock_mono_ms() + wait_ms;
    (void)pthread_mutex_lock(&members->mutex);
    struct entry *entry = take(members, instance);
    const uint64_t attempt_count = entry == NULL ? 0 : entry->attempt_count;
    if (entry != NULL && entry->result.state != ATTEST_VERIFIED) {
        hurry(members, entry, entry->result.state == ATTEST_PENDING ? URGENT_GAP_MS : RETRY_MS_MIN);
    }
    while (entry != NULL && entry->attempt_count == attempt_count && !members->is_stopping &&
           is_worth_waiting(entry, clock_mono_ms()) && clock_mono_ms() < deadline_at_ms) {
        threads_wait_until(&members->changed, &members->mutex, deadline_at_ms);
        entry = find_exact(members, instance); /* The thread may have dropped it. */
    }
    if (entry != NULL) {
        *out = entry->result;
    } else {
        set_pending(out, &instance->wallet, "too many members are being checked");
    }
    (void)pthread_mutex_unlock(&members->mutex);
}

static void read_result(const struct attest_members *m, const struct wallet *wallet,
                        struct attest_result *out) {
    const struct entry *entry = find_wallet(m, wallet);
    if (entry != NULL) {
        *out = entry->result;
    } else {
        set_pending(out, wallet, "it is not in the registry's list of members yet");
    }
}

void attest_members_find(struct attest_members *members, const struct wallet *wallet,
                         struct attest_result *out) {
    (void)pthread_mutex_lock(&members->mutex);
    read_result(members, wallet, out);
    (void)pthread_mutex_unlock(&members->mutex);
}

void attest_members_own(struct attest_members *members, struct attest_result *out) {
    (void)pthread_mutex_lock(&members->mutex);
    read_result(members, &members->self, out);
    (void)pthread_mutex_unlock(&members->mutex);
}

void attest_members_each(struct attest_members *members, void *ctx,
                         void (*each_cb)(void *ctx, const struct attest_result *result)) {
    const struct entry *entry = NULL;
    (void)pthread_mutex_lock(&members->mutex);
    DL_FOREACH(members->entries, entry) {
        if (entry->is_listed && !wallet_equal(&entry->instance.wallet, &members->self)) {
            each_cb(ctx, &entry->result);
        }
    }
    (void)pthread_mutex_unlock(&members->mutex);
}

/* ---- Lifecycle ---- */

RC attest_members_init(struct attest_members **out, const struct attest_members_cfg *cfg,
                       struct status *why) {
    *out = NULL;
    struct attest_members *made = calloc(1, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    if (threads_cond_init(&made->changed).err != E_OK) {
        free(made);
        return ERR(NOMEM);
    }
    ASSERT(pthread_mutex_init(&made->mutex, NULL) == 0);
    AUTO(attest_members_close) struct attest_members *members = made;
    members->cfg = *cfg;
    TRY(registry_chain_init(&members->registry, &cfg->chain, why));
    ENSURE(pthread_create(&members->thread, NULL, thread_main, members) == 0, NOMEM);
    members->has_thread = true;
    *out = members;
    members = NULL;
    return OK;
}

void attest_members_stop(struct attest_members *members) {
    if (members == NULL || !members->has_thread) {
        return;
    }
    (void)pthread_mutex_lock(&members->mutex);
    members->is_stopping = true;
    (void)pthread_cond_broadcast(&members->changed);
    (void)pthread_mutex_unlock(&members->mutex);
    (void)pthread_join(members->thread, NULL);
    members->has_thread = false;
}

void attest_members_close(struct attest_members **members) {
    struct attest_members *self = *members;
    if (self == NULL) {
        return;
    }
    attest_members_stop(self);
    while (self->entries != NULL) {
        drop(self, self->entries);
    }
    registry_close(&self->registry);
    (void)pthread_cond_destroy(&self->changed);
    (void)pthread_mutex_destroy(&self->mutex);
    free(self);
    *members = NULL;
}
