/* SPDX-License-Identifier: Apache-2.0 */
/* The replicated records of custodians' decisions and of admissions, in the cluster's namespace:
 *
 *     "approval/d" TAG(scope) ID     the decision, followed by its TAG
 *     "approval/m" TAG(wallet)       the member is admitted
 *
 * A tag is keyed with the newest generation. Records are encrypted under generation 0, so without the tag whoever
 * knows a leaked old generation could forge them. A rotation therefore voids all earlier records. */
#include <stdlib.h>

#include "auth_base/rules.h"
#include "base/log.h"
#include "crypto/hkdf.h"
#include "features/approval/internal.h"
#include "state/own_records.h"

#define TAG_BYTES 16
#define DECISION_PREFIX APPROVAL_RECORD_PREFIX "d"
#define MEMBER_PREFIX APPROVAL_RECORD_PREFIX "m"
#define KEY_BYTES (sizeof(DECISION_PREFIX) - 1 + TAG_BYTES + APPROVAL_ID_BYTES)
#define VALUE_BYTES (APPROVAL_DECISION_BYTES + TAG_BYTES)
#define PAGE_COUNT 64u
#define PAGE_BYTES_MAX ((size_t)256 * 1024)
/* More than the listed custodians can make. */
#define DECISION_COUNT_MAX 4096u

_Static_assert(VALUE_BYTES <= STATE_OWN_VALUE_BYTES_MAX, "a decision fits");

/* ---- Keys ---- */

static RC write_tag(const struct admission *a, const struct admission_view *view,
                    const char *purpose, struct span message, struct writer *out) {
    uint8_t secret[KDF_MASTER_BYTES];
    uint8_t tag[TAG_BYTES];
    ENSURE(view->is_complete && keys_ring_copy(a->cfg.shared->keys, view->standing.newest, secret),
           AGAIN);
    const struct hkdf in = { span_str(purpose), { secret, sizeof(secret) }, message };
    struct rc rc = hkdf(&in, tag, sizeof(tag));
    secret_wipe(secret, sizeof(secret));
    TRY(rc);
    return write_span(out, (struct span){ tag, sizeof(tag) });
}

static RC write_decision_prefix(const struct admission *a, const struct admission_view *view,
                                struct writer *key) {
    TRY(write_span(key, SPAN_LIT(DECISION_PREFIX)));
    return write_tag(a, view, "nova-kms:approval:scope:1", SPAN_LIT("scope"), key);
}

static RC write_member_key(const struct admission *a, const struct admission_view *view,
                           const struct wallet *wallet, struct writer *key) {
    TRY(write_span(key, SPAN_LIT(MEMBER_PREFIX)));
    return write_tag(a, view, "nova-kms:approval:member:1", wallet_span(wallet), key);
}

static struct state_own own_of(const struct admission *a, const struct admission_view *view) {
    return (struct state_own){ a->cfg.shared, view->standing.root, view->unix_ms };
}

/* ---- Decisions ---- */

static RC write_value(const struct admission *a, const struct admission_view *view,
                      const struct approval_decision *decision, struct writer *value) {
    TRY(approval_decision_write(decision, value));
    return write_tag(a, view, "nova-kms:approval:decision:1", writer_span(value), value);
}

RC admission_decision_write(const struct admission *a, const struct admission_view *view,
                            const struct approval_decision *decision, struct store_stamp *stamp) {
    uint8_t key_bytes[KEY_BYTES];
    uint8_t value_bytes[VALUE_BYTES];
    struct writer key = { key_bytes, 0, sizeof(key_bytes) };
    struct writer value = { value_bytes, 0, sizeof(value_bytes) };
    TRY(write_decision_prefix(a, view, &key));
    TRY(write_span(&key, (struct span){ decision->id, sizeof(decision->id) }));
    TRY(write_value(a, view, decision, &value));
    /* The record of an approval expires with it. A withdrawal must stay. */
    uint64_t until_ms = decision->until_unix_s * 1000;
    const struct state_own own = own_of(a, view);
    const struct state_own_write write = {
        .key = writer_span(&key),
        .value = writer_span(&value),
        .ttl_ms = until_ms > view->unix_ms ? until_ms - view->unix_ms : 0,
    };
    return state_own_write(&own, &write, stamp);
}

/* Appends the record's decision to the ledger, unless the record has expired or is forged. */
static RC read_decision(const struct admission *a, const struct admission_view *view,
                        struct span key, struct arena *arena, struct admission_ledger *ledger) {
    const struct state_own own = own_of(a, view);
    struct approval_decision *decision = &ledger->decisions[ledger->rules.count];
    uint8_t expected[VALUE_BYTES];
    struct writer w = { expected, 0, sizeof(expected) };
    struct span value = SPAN_EMPTY;
    struct rc rc = state_own_get(&own, key, arena, &value);
    if (rc.err == E_NOT_FOUND) {
        return OK;
    }
    TRY(rc);
    if (key.len != KEY_BYTES || value.len != VALUE_BYTES) {
        return OK;
    }
    TRY(approval_decision_read(&(struct reader){ value.ptr, value.len }, decision));
    TRY(write_value(a, view, decision, &w));
    /* A copy of a withdrawal under a second key would cancel it in the digest. */
    const struct span id = { key.ptr + KEY_BYTES - APPROVAL_ID_BYTES, APPROVAL_ID_BYTES };
    if (secret_equal(expected, value.ptr, VALUE_BYTES) &&
        span_equal(id, (struct span){ decision->id, APPROVAL_ID_BYTES })) {
        ledger->rules.count++;
    }
    return OK;
}

static RC read_page(const struct admission *a, const struct admission_view *view,
                    const struct state_store_page *page, struct admission_ledger *ledger) {
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, PAGE_BYTES_MAX);
    if (page->count == 0) {
        return OK;
    }
    size_t count = ledger->rules.count + page->count;
    struct approval_decision *grown = realloc(ledger->decisions, count * sizeof(*grown));
    ENSURE(grown != NULL, NOMEM);
    ledger->decisions = grown;
    ledger->rules.at = grown;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct span key = { page->entries[i].key, page->entries[i].key_len };
        TRY(read_decision(a, view, key, &arena, ledger));
    }
    return OK;
}

static RC read_decisions(const struct admission *a, const struct admission_view *view,
                         struct admission_ledger *ledger) {
    uint8_t prefix_bytes[KEY_BYTES];
    struct writer prefix = { prefix_bytes, 0, sizeof(prefix_bytes) };
    TRY(write_decision_prefix(a, view, &prefix));
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, (size_t)DECISION_COUNT_MAX * 1024);
    struct state_store_range range = { .app_id = AUTH_APP_ID_CLUSTER,
                                       .prefix = writer_span(&prefix),
                                       .now_unix_ms = view->unix_ms,
                                       .limit = PAGE_COUNT };
    for (uint32_t i = 0; i < DECISION_COUNT_MAX / PAGE_COUNT; i++) {
        struct state_store_page page = { 0 };
        TRY(state_store_list(a->cfg.shared->kv, &range, &arena, &page));
        TRY(read_page(a, view, &page, ledger));
        if (!page.more) {
            return OK;
        }
        range.after = page.next_after;
    }
    return ERR(TOO_BIG);
}

struct approval_ledger admission_empty_ledger(const struct admission *a) {
    const struct custodians *custodians = a->cfg.custodians;
    struct approval_ledger ledger = { .custodian_count = custodians->count,
                                      .threshold = custodians->needed };
    for (uint32_t i = 0; i < custodians->count; i++) {
        memcpy(ledger.custodians[i], custodians->at[i].recipient.key, APPROVAL_KEY_BYTES);
    }
    return ledger;
}

RC admission_ledger_read(const struct admission *a, const struct admission_view *view,
                         struct admission_ledger *out) {
    struct admission_view after;
    admission_ledger_close(out);
    out->rules = admission_empty_ledger(a);
    if (!view->is_serving) {
        return OK;
    }
    TRY(read_decisions(a, view, out));
    admission_look(a, &after);
    ENSURE(after.is_serving &&
               generation_hash_equal(after.standing.newest, view->standing.newest) &&
               span_equal((struct span){ after.incarnation, STORE_WRITER_BYTES },
                          (struct span){ view->incarnation, STORE_WRITER_BYTES }),
           AGAIN);
    out->rules.era = approval_era(&after.voters);
    out->rules.now_unix_s = after.unix_ms / 1000;
    return OK;
}

void admission_ledger_close(struct admission_ledger *ledger) {
    free(ledger->decisions);
    *ledger = (struct admission_ledger){ 0 };
}

/* ---- Members ---- */

bool admission_is_recorded(const struct admission *a, const struct admission_view *view,
                           const struct wallet *wallet) {
    uint8_t bytes[KEY_BYTES];
    struct writer key = { bytes, 0, sizeof(bytes) };
    return write_member_key(a, view, wallet, &key).err == E_OK &&
           state_store_holds(a->cfg.shared->kv, AUTH_APP_ID_CLUSTER, writer_span(&key),
                             view->unix_ms);
}

void admission_record(const struct admission *a, const struct admission_view *view,
                      const struct wallet *wallet) {
    uint8_t bytes[KEY_BYTES];
    struct writer key = { bytes, 0, sizeof(bytes) };
    const struct state_own own = own_of(a, view);
    struct store_stamp stamp;
    if (!view->is_serving || admission_is_recorded(a, view, wallet)) {
        return;
    }
    struct rc rc = write_member_key(a, view, wallet, &key);
    if (rc.err == E_OK) {
        const struct state_own_write write = { writer_span(&key), SPAN_LIT("1"), 0 };
        rc = state_own_write(&own, &write, &stamp);
    }
    if (rc.err != E_OK) {
        /* Event approval.record: The node could not store an admission. It retries every second. */
        LOG_LIMITED(WARN, "approval.record", "failed reason=\"%s\"", err_text(rc.err));
    }
}
