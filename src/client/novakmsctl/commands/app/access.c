/* SPDX-License-Identifier: Apache-2.0 */
/* Looks for signs that an application was stolen, or cannot start (access.h). */
#include "novakmsctl/commands/app/access.h"

#include <inttypes.h>
#include <stdarg.h>

#include "base/clock.h"
#include "novakmsctl/commands/app/hosts.h"
#include "novakmsctl/commands/app/image.h"
#include "novakmsctl/common/output.h"

struct review {
    const struct ctl_options *o;
    const struct ctl_document *doc;
    struct ctl_access *access;
    struct wallet owner;                        /* The expected one. */
    struct app_hosts roles;                     /* Of --role. */
    struct grant images[CTL_OPERAND_COUNT_MAX]; /* Only their measurements count. */
    bool is_granted[CTL_OPERAND_COUNT_MAX];
    bool has_pending;
    bool has_met_image; /* A named image has a grant among those checked so far. */
    size_t problem_count;
    char app[APP_FILE_OPTIONS_BYTES]; /* For advice. */
};

__attribute__((format(printf, 2, 3))) static void add_problem(struct review *r, const char *format,
                                                              ...) {
    char message[STATUS_TEXT_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(message, sizeof(message), format, args);
    va_end(args);
    r->problem_count++;
    r->access->problem_cb(r->access->ctx, message);
}

static enum ctl_exit measure(const char *operand, struct grant *out) {
    struct attestation_document document = { 0 };
    struct ctl_image image = { 0 };
    struct status why = { 0 };
    char buffer[PATH_MAX];
    const char *path = ctl_path(operand, buffer);
    CTL_TRY(ctl_image_load(strcmp(path, "-") == 0 ? NULL : path, &image));
    for (size_t i = 0; i < CTL_IMAGE_PCR_COUNT; i++) {
        document.pcrs[i] = (struct span){ image.pcrs[i], CTL_PCR_BYTES };
    }
    const struct rc rc = grant_of_document(&document, 0, false, out, &why);
    ASSERT(rc.err == E_OK); /* Only a host that counts can fail. */
    return CTL_DONE;
}

/* ---- The owner ---- */

static void check_owner(struct review *r, const struct ctl_record *record) {
    const bool is_given = !wallet_is_zero(&r->o->app.owner);
    char texts[2][WALLET_TEXT_BYTES];
    r->owner = is_given ? r->o->app.owner : r->doc->note.owner;
    if (wallet_is_zero(&r->owner)) { /* A transfer then shows in the former owner's grants. */
        ctl_warn("warning: the file does not note the application's owner; add --owner 0x...");
        r->owner = record->owner;
    }
    if (!wallet_equal(&r->owner, &record->owner)) {
        add_problem(
            r,
            "the application belongs to %s, not to %s. Unless you have transferred it, "
            "move its funds now. Otherwise run `novakmsctl app pin %s` with the new --owner.",
            wallet_format(&record->owner, texts[0]),
            is_given ? "--owner" : wallet_format(&r->owner, texts[1]), r->app);
    }
    if (!wallet_is_zero(&record->pending_owner)) {
        add_problem(r,
                    "the application is offered to %s, which can take it at any time. Complete the "
                    "transfer, or run `novakmsctl app transfer none %s`.",
                    wallet_format(&record->pending_owner, texts[0]), r->app);
    }
}

/* An attacker with the owner's key first shortens the delay, and that wait is the only notice. */
static void check_delay(struct review *r, const struct ctl_record *record) {
    char texts[2][CTL_DURATION_TEXT_BYTES];
    char date[CLOCK_TEXT_BYTES];
    const bool falls = record->next_delay_unix_s != 0;
    const uint64_t lowest_s = falls ? record->next_delay_s : record->delay_s;
    const uint64_t wanted_s = r->o->app.delay.is_given ? r->o->app.delay.span_s : record->delay_s;
    if (lowest_s < wanted_s) {
        add_problem(r,
                    "the delay of new grants is only %s as of %s. If you intended that, give it as "
                    "--delay. Otherwise run `novakmsctl app delay %s %s`, and find out who has the "
                    "owner's key.",
                    ctl_duration_text(lowest_s, texts[0]),
                    clock_text(falls ? record->next_delay_unix_s : record->block_unix_s, date),
                    ctl_duration_text(wanted_s, texts[1]), r->app);
    }
}

/* ---- Grants ---- */

/* Returns false if images are named, and the grant is for none of them. */
static bool match_images(struct review *r, const struct ctl_grant *grant) {
    bool is_known = r->o->operand_count == 0;
    for (unsigned i = 0; i < r->o->operand_count; i++) {
        if (span_equal((struct span){ r->images[i].measurement, GRANT_HASH_BYTES },
                       (struct span){ grant->terms.measurement, GRANT_HASH_BYTES })) {
            r->is_granted[i] = r->is_granted[i] || ctl_grant_is_current(grant);
            r->has_met_image = true;
            is_known = true;
        }
    }
    return is_known;
}

static void check_current(struct review *r, const struct ctl_grant *grant, bool is_covered) {
    char code[CTL_GRANT_HASH_TEXT_BYTES];
    char date[CLOCK_TEXT_BYTES];
    (void)ctl_grant_hash_text(grant->terms.measurement, code);
    (void)clock_text(grant->active_unix_s, date);
    if (!is_covered || !match_images(r, grant)) {
        add_problem(
            r,
            "grant %" PRIu64 " is for %s. It gives the code %s access from %s. If it is yours, %s, "
            "or revoke it. Otherwise run `novakmsctl app revoke %" PRIu64
            " %s`, and treat the owner's key as stolen.",
            grant->number,
            is_covered ? "none of the named images" : "other hosts than the file's and --role",
            code, date, is_covered ? "name its image" : "add its --role", grant->number, r->app);
    } else if (grant->state == CTL_GRANT_PENDING && r->o->operand_count == 0) {
        ctl_warn("warning: grant %" PRIu64 " gives the code %s access from %s. Name your images, "
                 "so that the check fails for other code.",
                 grant->number, code, date);
    }
    /* An image whose file accepts any host never claims a role's grant. */
    if (r->doc->file.hosts.is_any ? ctl_hosts_cover(&r->doc->file.hosts, &grant->terms)
                                  : is_covered) {
        r->access->grant_count += grant->state == CTL_GRANT_ACTIVE ? 1 : 0;
        r->has_pending = r->has_pending || grant->state == CTL_GRANT_PENDING;
    }
}

/* An attacker can add a grant, use it and remove it between two checks, so the history counts too. */
static void check_grant(struct review *r, const struct ctl_grant *grant) {
    char account[WALLET_TEXT_BYTES];
    const bool is_new = grant->number > r->doc->note.reviewed_number;
    const bool is_covered = ctl_hosts_cover(&r->doc->file.hosts, &grant->terms) ||
                            ctl_hosts_cover(&r->roles, &grant->terms);
    if (is_new && ctl_grant_is_of_another(r->o, grant, &r->owner)) {
        add_problem(r,
                    "another account, %s, has added grant %" PRIu64
                    ", so the application has changed owners. If you intended that, and trust that "
                    "account's code, add --trust-owner with its address.",
                    wallet_format(&grant->added_by, account), grant->number);
    }
    if (ctl_grant_is_current(grant)) {
        check_current(r, grant, is_covered);
        return;
    }
    /* Grants before a named image's first are taken for its predecessors. */
    const bool is_other_code = !match_images(r, grant) && r->has_met_image;
    /* app pin sees no image, so its note accepts only other hosts. */
    if (grant->number > r->o->app.reviewed_number && grant->state == CTL_GRANT_REMOVED &&
        (is_covered ? is_other_code : is_new)) {
        add_problem(
            r,
            "the removed grant %" PRIu64 " gave access %s. If it was yours, add --reviewed %" PRIu64
            ". Otherwise move the application's funds now.",
            grant->number,
            is_covered ? "to other code than the named images" : "on other hosts than the file's",
            grant->number);
    }
}

static void check_start(struct review *r, const struct ctl_record *record) {
    const uint64_t id = r->o->app_id;
    if (!record->is_served) {
        add_problem(
            r,
            "the application is not served. Ask the operator to run `novakmsctl app serve %" PRIu64
            "`.",
            id);
    }
    if (r->access->grant_count == 0) {
        add_problem(r, "no grant for the file's hosts is in effect. %s %s`.",
                    r->has_pending ? "One is pending; see `novakmsctl app grants"
                                   : "Allow the image with `novakmsctl app allow IMAGE",
                    r->app);
    }
    for (unsigned i = 0; i < r->o->operand_count; i++) {
        char code[CTL_GRANT_HASH_TEXT_BYTES];
        if (!r->is_granted[i]) {
            add_problem(r, "image %u, with the measurement %s, has no grant for the file's hosts.",
                        i + 1, ctl_grant_hash_text(r->images[i].measurement, code));
        }
    }
}

enum ctl_exit ctl_access_check(const struct ctl_options *o, const struct ctl_document *doc,
                               struct ctl_access *access) {
    static struct review r;
    AUTO(ctl_target_close) struct ctl_target target = { 0 };
    r = (struct review){ .o = o, .doc = doc, .access = access };
    (void)app_file_options(&doc->file, r.app);
    CTL_TRY(ctl_hosts_read(o, &r.roles));
    for (unsigned i = 0; i < o->operand_count; i++) {
        CTL_TRY(measure(o->operands[i], &r.images[i]));
    }
    CTL_TRY(ctl_target_open_id(o, o->app_id, &target));
    CTL_TRY(ctl_target_require_fresh(&target));
    if (o->app.reviewed_number > target.record.grant_count) {
        ctl_complain("--reviewed names a grant that does not exist yet.");
        return CTL_USAGE;
    }
    access->owner = target.record.owner;
    access->delay_s = target.record.delay_s;
    check_owner(&r, &target.record);
    check_delay(&r, &target.record);
    for (size_t i = 0; i < target.record.grant_count; i++) {
        check_grant(&r, &target.record.grants[i]);
    }
    access->may_be_stolen = r.problem_count > 0;
    check_start(&r, &target.record);
    return CTL_DONE;
}
