/* SPDX-License-Identifier: Apache-2.0 */
/* The commands app grants and app revoke, which list and remove an application's grants. */
#include <inttypes.h>

#include "base/clock.h"
#include "base/text.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/hosts.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"

static const char *const state_names[] = {
    [CTL_GRANT_ACTIVE] = "active",
    [CTL_GRANT_PENDING] = "pending",
    [CTL_GRANT_REMOVED] = "removed",
    [CTL_GRANT_CANCELLED] = "cancelled",
};

static struct span hash_span(const uint8_t *hash) {
    return (struct span){ hash, GRANT_HASH_BYTES };
}

/* ---- grants ---- */

static json_t *hash_json(const uint8_t *hash) {
    char text[CTL_GRANT_HASH_TEXT_BYTES];
    return span_is_zero(hash_span(hash)) ? json_null()
                                         : json_string(ctl_grant_hash_text(hash, text));
}

static json_t *time_json(uint64_t unix_s) {
    return unix_s == 0 ? json_null() : ctl_json_u64(unix_s);
}

static json_t *grant_json(const struct ctl_grant *grant, const struct app_hosts *known) {
    const struct grant *terms = &grant->terms;
    const bool is_any = span_is_zero(hash_span(terms->host));
    const struct wallet address = grant_address(grant->hash);
    return json_pack(
        "{s:o,s:s,s:o,s:o,s:o,s:o,s:s?,s:o,s:o,s:o,s:o,s:o}", "number", ctl_json_u64(grant->number),
        "state", state_names[grant->state], "hash", hash_json(grant->hash), "address",
        ctl_json_wallet(address.bytes), "measurement", hash_json(terms->measurement), "host",
        hash_json(terms->host), "role", is_any ? NULL : ctl_hosts_name(known, terms), "extra",
        hash_json(terms->extra), "added_by", ctl_json_wallet(grant->added_by.bytes), "added_unix_s",
        time_json(grant->added_unix_s), "active_unix_s", time_json(grant->active_unix_s),
        "removed_unix_s", time_json(grant->removed_unix_s));
}

static enum ctl_exit print_json(const struct ctl_target *t, const struct app_hosts *known) {
    const struct ctl_record *r = &t->record;
    json_auto_t *grants = json_array();
    for (size_t i = 0; i < r->grant_count; i++) {
        if (json_array_append_new(grants, grant_json(&r->grants[i], known)) != 0) {
            return ctl_json_print(NULL);
        }
    }
    return ctl_json_print(json_pack(
        "{s:o,s:o,s:o,s:o,s:o,s:o,s:b,s:o,s:o,s:o,s:O}", "app_id", ctl_json_u64(t->o.app_id),
        "app_registry", ctl_json_wallet(t->o.cluster.file->app_registry.bytes), "block",
        ctl_json_u64(r->block), "block_unix_s", ctl_json_u64(r->block_unix_s), "owner",
        ctl_json_wallet(r->owner.bytes), "pending_owner",
        wallet_is_zero(&r->pending_owner) ? json_null() : ctl_json_wallet(r->pending_owner.bytes),
        "is_served", (int)r->is_served, "delay_s", ctl_json_u64(r->delay_s), "next_delay_s",
        r->next_delay_unix_s == 0 ? json_null() : ctl_json_u64(r->next_delay_s),
        "next_delay_unix_s", time_json(r->next_delay_unix_s), "grants", grants));
}

static void print_application(const struct ctl_target *t) {
    const struct ctl_record *r = &t->record;
    char address[WALLET_TEXT_BYTES];
    char date[CLOCK_TEXT_BYTES];
    char delay[CTL_DURATION_TEXT_BYTES];
    printf("application  %" PRIu64 ", %s by the operator\n", t->o.app_id,
           r->is_served ? "served" : "not served");
    printf("registry     %s: the released AppRegistry, without an administrator\n",
           wallet_format(&t->o.cluster.file->app_registry, address));
    printf("block        %" PRIu64 " of %s, according to ", r->block,
           clock_text(r->block_unix_s, date));
    ctl_print_text(stdout, r->server);
    printf("\nowner        %s\n", wallet_format(&r->owner, address));
    if (!wallet_is_zero(&r->pending_owner)) {
        printf("offered to   %s, which can accept at any time\n",
               wallet_format(&r->pending_owner, address));
    }
    printf("delay        %s", ctl_duration_text(r->delay_s, delay));
    if (r->next_delay_unix_s != 0) {
        printf("; %s from %s", ctl_duration_text(r->next_delay_s, delay),
               clock_text(r->next_delay_unix_s, date));
    }
    printf("\n");
}

static void print_period(const struct ctl_grant *grant) {
    char from[CLOCK_TEXT_BYTES];
    char until[CLOCK_TEXT_BYTES];
    (void)clock_text(grant->active_unix_s, from);
    (void)clock_text(grant->removed_unix_s, until);
    switch (grant->state) {
    case CTL_GRANT_ACTIVE:
        printf("has had access since %s\n", from);
        break;
    case CTL_GRANT_PENDING:
        printf("will have access from %s\n", from);
        break;
    case CTL_GRANT_REMOVED:
        printf("had access from %s to %s\n", from, until);
        break;
    case CTL_GRANT_CANCELLED:
        printf("never had access; removed at %s\n", until);
        break;
    }
}

static void print_grant(const struct ctl_target *t, const struct ctl_grant *grant,
                        const struct app_hosts *known) {
    const struct grant *terms = &grant->terms;
    const char *host = ctl_hosts_name(known, terms);
    char text[CTL_GRANT_HASH_TEXT_BYTES];
    char date[CLOCK_TEXT_BYTES];
    printf("\ngrant %-6" PRIu64 " %s: ", grant->number, state_names[grant->state]);
    print_period(grant);
    printf("  code       %s\n", ctl_grant_hash_text(terms->measurement, text));
    printf("  host       %s%s\n", host != NULL ? "" : "the role with the hash ",
           host != NULL ? host : ctl_grant_hash_text(terms->host, text));
    if (!span_is_zero(hash_span(terms->extra))) {
        printf("  upper PCRs %s\n", ctl_grant_hash_text(terms->extra, text));
    }
    printf("  hash       %s\n", ctl_grant_hash_text(grant->hash, text));
    printf("  added      %s by %s%s\n", clock_text(grant->added_unix_s, date),
           wallet_format(&grant->added_by, text),
           wallet_equal(&grant->added_by, &t->record.owner) ? "" : ", a former owner");
}

enum ctl_exit ctl_app_grants(const struct ctl_options *o) {
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    struct app_hosts given;
    CTL_TRY(ctl_hosts_read(o, &given));
    CTL_TRY(ctl_target_open(o, CTL_TARGET_READS, &t));
    const struct app_hosts *known = ctl_names_hosts(o) ? &given : &t.doc.file.hosts;
    if (o->json) {
        return print_json(&t, known);
    }
    print_application(&t);
    for (size_t i = 0; i < t.record.grant_count; i++) {
        print_grant(&t, &t.record.grants[i], known);
    }
    printf("\n%s\n", t.record.grant_count == 0
                         ? "No code has ever had a grant."
                         : "Code that ever had access may still have the application's keys.");
    return CTL_DONE;
}

/* ---- revoke ---- */

struct removal {
    uint8_t hashes[CTL_GRANT_COUNT_MAX][GRANT_HASH_BYTES];
    size_t count;
};

static bool is_removing(const struct removal *removal, const struct ctl_grant *grant) {
    for (size_t i = 0; i < removal->count; i++) {
        if (span_equal(hash_span(removal->hashes[i]), hash_span(grant->hash))) {
            return true;
        }
    }
    return false;
}

static enum ctl_exit add_removal(struct ctl_target *t, const struct ctl_grant *grant,
                                 struct removal *removal) {
    char purpose[sizeof(t->tx.purpose)];
    char text[CTL_GRANT_HASH_TEXT_BYTES];
    const struct ctl_grant *latest = ctl_record_find(&t->record, grant->hash);
    /* Since an old block, the grant may have been added again. Removing it twice is harmless. */
    if ((!ctl_grant_is_current(latest) && !t->record.is_old) || is_removing(removal, grant)) {
        return CTL_DONE;
    }
    if (latest != grant) {
        ctl_complain("grant %" PRIu64 " was removed, but then added again as grant %" PRIu64
                     ". Name that number to remove it.",
                     grant->number, latest->number);
        return CTL_OTHER;
    }
    if (removal->count == CTL_GRANT_COUNT_MAX) {
        CTL_TRY(ctl_target_require_fresh(t));
        ctl_complain("the RPC server reports more grants than the registry permits.");
        return CTL_UNAVAILABLE;
    }
    memcpy(removal->hashes[removal->count++], grant->hash, GRANT_HASH_BYTES);
    (void)snprintf(purpose, sizeof(purpose),
                   "Remove grant %" PRIu64 " of application %" PRIu64 ", for the code %s.",
                   grant->number, t->o.app_id, ctl_grant_hash_text(grant->terms.measurement, text));
    ctl_target_add_call(t, "removeGrant(uint256,bytes32)", (const uint8_t *const[]){ grant->hash },
                        1, purpose);
    return CTL_DONE;
}

/* Returns true if the bytes are the grant's measurement, its hash, or its address, as logs show them. */
static bool is_named(const struct ctl_grant *grant, struct span bytes) {
    return span_equal(bytes, hash_span(grant->terms.measurement)) ||
           span_equal(bytes,
                      (struct span){ grant->hash + GRANT_HASH_BYTES - bytes.len, bytes.len });
}

static enum ctl_exit add_operand(struct ctl_target *t, const char *operand,
                                 struct removal *removal) {
    const struct span text = text_setting(operand);
    uint8_t bytes[GRANT_HASH_BYTES];
    struct writer w = { bytes, 0, sizeof(bytes) };
    const char *fault = NULL;
    uint64_t number = 0;
    bool is_found = false;
    const bool is_hex = text_read_hex(text, &w, &fault).err == E_OK &&
                        (w.len == GRANT_HASH_BYTES || w.len == WALLET_BYTES);
    if (!is_hex && bytes_parse_decimal(text, UINT64_MAX, &number).err != E_OK) {
        ctl_complain("GRANT must be a number that `novakmsctl app grants` lists, a grant's hash "
                     "or address, or an image's measurement.");
        return CTL_USAGE;
    }
    for (size_t i = 0; i < t->record.grant_count; i++) {
        const struct ctl_grant *grant = &t->record.grants[i];
        if (is_hex ? is_named(grant, writer_span(&w)) : grant->number == number) {
            is_found = true;
            CTL_TRY(
                add_removal(t, is_hex ? ctl_record_find(&t->record, grant->hash) : grant, removal));
        }
    }
    if (is_found) {
        return CTL_DONE;
    }
    CTL_TRY(ctl_target_require_fresh(t));
    ctl_complain("application %" PRIu64 " never had a grant %s%.*s; see `novakmsctl app grants`.",
                 t->o.app_id, is_hex ? "with the hash, address or measurement " : "", (int)text.len,
                 (const char *)text.ptr);
    return CTL_NOT_FOUND;
}

/* The same code may have a grant for another host. */
static void warn_of_twins(const struct ctl_record *record, const struct removal *removal) {
    for (size_t i = 0; i < record->grant_count; i++) {
        const struct ctl_grant *kept = &record->grants[i];
        bool is_twin = false;
        if (!ctl_grant_is_current(kept) || is_removing(removal, kept)) {
            continue;
        }
        for (size_t k = 0; k < removal->count; k++) {
            const struct ctl_grant *removed = ctl_record_find(record, removal->hashes[k]);
            is_twin = is_twin || span_equal(hash_span(removed->terms.measurement),
                                            hash_span(kept->terms.measurement));
        }
        if (is_twin) {
            ctl_warn("warning: the same code keeps grant %" PRIu64 ".", kept->number);
        }
    }
}

static bool is_last(const struct ctl_record *record, const struct removal *removal) {
    bool removes = false;
    bool keeps = false;
    for (size_t i = 0; i < record->grant_count; i++) {
        const struct ctl_grant *grant = &record->grants[i];
        removes = removes || (grant->state == CTL_GRANT_ACTIVE && is_removing(removal, grant));
        keeps = keeps || (grant->state == CTL_GRANT_ACTIVE && !is_removing(removal, grant));
    }
    return removes && !keeps;
}

static enum ctl_exit is_removed_cb(struct ctl_target *t, void *ctx, bool *is_done) {
    const struct removal *removal = ctx;
    *is_done = true;
    for (size_t i = 0; i < removal->count; i++) {
        const struct ctl_grant *grant = ctl_record_find(&t->record, removal->hashes[i]);
        *is_done = *is_done && grant != NULL && !ctl_grant_is_current(grant);
    }
    return CTL_DONE;
}

enum ctl_exit ctl_app_revoke(const struct ctl_options *o) {
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    struct removal removal = { 0 };
    char delay[CTL_DURATION_TEXT_BYTES];
    CTL_TRY(ctl_target_open(o, CTL_TARGET_CHANGES, &t));
    for (unsigned i = 0; i < o->operand_count; i++) {
        CTL_TRY(add_operand(&t, o->operands[i], &removal));
    }
    warn_of_twins(&t.record, &removal);
    const bool stops = is_last(&t.record, &removal);
    if (stops) {
        ctl_warn("warning: this removes the last grant in effect, so the application stops working "
                 "until another takes effect. The delay of a new grant is %s.",
                 ctl_duration_text(t.record.delay_s, delay));
    }
    if (stops && o->app.send_with != NULL && !o->yes &&
        !ctl_input_confirm("Stop the application?", "nothing was sent")) {
        return CTL_USAGE;
    }
    CTL_TRY(ctl_target_offer(&t, &removal, is_removed_cb));
    if (o->json) {
        return ctl_target_print_json(&t, json_pack("{s:b}", "stops_application", (int)stops));
    }
    printf("%s\n", removal.count == 0
                       ? "Already removed, so no transaction is due."
                       : "Nodes refuse the code once they read the change. It may keep keys that "
                         "it has already obtained.");
    return CTL_DONE;
}
