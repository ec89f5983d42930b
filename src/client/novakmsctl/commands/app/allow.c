/* SPDX-License-Identifier: Apache-2.0 */
/* The app allow command, which grants an enclave image access to an application's keys. */
#include <glob.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/hosts.h"
#include "novakmsctl/commands/app/image.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/quote.h"

#define UPPER_PCR_FIRST 16u
/* As in tools/host/slots.py. */
#define CLIENT_PORT 8442u
#define SLOT_A_PORT 8443u
#define SLOT_B_PORT 8444u

/* The grants that the command wants, one for each host. */
struct wish {
    struct ctl_image image;
    const char *path; /* Of the image or its PCRs. NULL: standard input. */
    struct app_hosts hosts;
    struct grant terms[APP_ROLE_COUNT_MAX];
    uint8_t hashes[APP_ROLE_COUNT_MAX][GRANT_HASH_BYTES];
    size_t count;
};

/* ---- What to grant ---- */

static enum ctl_exit read_image(const struct ctl_options *o, struct wish *w) {
    static char buffer[PATH_MAX];
    const char *path = ctl_path(o->operands[0], buffer);
    w->path = strcmp(path, "-") == 0 ? NULL : path;
    CTL_TRY(ctl_image_load(w->path, &w->image));
    if (w->image.warning.text[0] != '\0') {
        ctl_warn("warning: %s", w->image.warning.text);
    }
    return CTL_DONE;
}

/* Reads N=HEX into the document, which borrows `value`. */
static bool read_upper_pcr(struct span text, uint8_t value[static CTL_PCR_BYTES],
                           struct attestation_document *document) {
    const struct span rest = text_find(text, "=");
    struct span name = { text.ptr, text.len - rest.len };
    struct writer w = { value, 0, CTL_PCR_BYTES };
    const char *fault = NULL;
    uint64_t idx = 0;
    if (name.len > 3 && text_is((struct span){ name.ptr, 3 }, "pcr")) {
        name = (struct span){ name.ptr + 3, name.len - 3 };
    }
    if (rest.len == 0 ||
        bytes_parse_decimal(name, ATTESTATION_PCR_COUNT_MAX - 1, &idx).err != E_OK ||
        idx < UPPER_PCR_FIRST || document->pcrs[idx].len != 0 ||
        text_read_hex((struct span){ rest.ptr + 1, rest.len - 1 }, &w, &fault).err != E_OK) {
        return false;
    }
    document->pcrs[idx] = writer_span(&w);
    return w.len == CTL_PCR_BYTES;
}

/* Computes the terms as a node does, from the PCRs that the enclave's document will have. */
static enum ctl_exit measure(const struct ctl_options *o, struct wish *w) {
    struct attestation_document document = { 0 };
    uint8_t upper[CTL_APP_LIST_COUNT_MAX][CTL_PCR_BYTES];
    struct status why = { 0 };
    for (size_t i = 0; i < CTL_APP_LIST_COUNT_MAX && o->app.pcrs[i] != NULL; i++) {
        if (!read_upper_pcr(text_setting(o->app.pcrs[i]), upper[i], &document)) {
            ctl_complain("--pcr must be N=HEX, with 96 hex digits, once for each N from 16 to 31. "
                         "Lower PCRs come from the image and from --role.");
            return CTL_USAGE;
        }
    }
    CTL_TRY(read_image(o, w));
    for (size_t i = 0; i < CTL_IMAGE_PCR_COUNT; i++) {
        document.pcrs[i] = (struct span){ w->image.pcrs[i], CTL_PCR_BYTES };
    }
    const struct rc rc = grant_of_document(&document, 0, false, &w->terms[0], &why);
    ASSERT(rc.err == E_OK); /* Only a host that counts can fail. */
    return CTL_DONE;
}

/* The file in the image decides whether the host counts, so a grant of the other kind would never be used. The role
 * itself comes from the instance. */
static enum ctl_exit choose_hosts(const struct ctl_target *t, struct wish *w) {
    const struct app_hosts *listed = &t->doc.file.hosts;
    if (t->doc.path != NULL && t->doc.file.format != APP_FILE_FORMAT_ATTESTED) {
        ctl_complain("%s has no hosts, so an image with it does not attest itself. Run `novakmsctl "
                     "app pin` with --role ARN or --any-host, and build the image again.",
                     t->doc.path);
        return CTL_USAGE;
    }
    if (!ctl_names_hosts(&t->o) && t->doc.path == NULL) {
        ctl_complain("name the image's application file with --app FILE. Without one, give --role "
                     "ARN, the IAM role of the parent "
                     "instances, or --any-host.");
        return CTL_USAGE;
    }
    w->hosts = ctl_names_hosts(&t->o) ? w->hosts : *listed;
    w->count = w->hosts.is_any ? 1 : w->hosts.count;
    w->terms[0].app_id = t->o.app_id;
    bool is_listed = true;
    for (size_t i = 0; i < w->count; i++) {
        w->terms[i] = w->terms[0];
        if (!w->hosts.is_any &&
            grant_host_of_role(span_str(w->hosts.roles[i]), w->terms[i].host).err != E_OK) {
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
        grant_hash(&w->terms[i], w->hashes[i]);
        is_listed = is_listed && ctl_hosts_name(listed, &w->terms[i]) != NULL;
    }
    if (t->doc.path != NULL && w->hosts.is_any != listed->is_any) {
        ctl_complain("%s lists other hosts, so an image with it would not use this grant. Change "
                     "them with `novakmsctl app pin`, and build the image again. For an image with "
                     "another file, name that with --app.",
                     t->doc.path);
        return CTL_USAGE;
    }
    if (t->doc.path != NULL && !is_listed) {
        ctl_warn("warning: %s does not list this role. Whoever can start an instance with it can "
                 "run the image with the application's keys. `novakmsctl app check` will need the "
                 "same --role.",
                 t->doc.path);
    }
    return CTL_DONE;
}

/* An image contains one application's file, so a grant in another deployment suggests the wrong image. */
static void warn_if_granted_in(const char *path, const struct ctl_target *t, const struct wish *w) {
    AUTO(app_file_close) struct app_file file = { 0 };
    AUTO(ctl_record_close) struct ctl_record record = { 0 };
    struct ctl_options other = t->o;
    struct status why = { 0 };
    struct stat info;
    if (stat(path, &info) != 0 || !S_ISREG(info.st_mode) ||
        app_file_read(path, &file, &why).err != E_OK || file.app_id == t->o.app_id ||
        file.chain_id != t->o.cluster.file->chain_id ||
        !wallet_equal(&file.app_registry, &t->o.cluster.file->app_registry)) {
        return;
    }
    other.app_id = file.app_id;
    const size_t count = ctl_record_read(&other, &record) == CTL_DONE ? record.grant_count : 0;
    for (size_t i = 0; i < count; i++) {
        if (span_equal((struct span){ record.grants[i].terms.measurement, GRANT_HASH_BYTES },
                       (struct span){ w->terms[0].measurement, GRANT_HASH_BYTES })) {
            ctl_warn("warning: this image was allowed for application %" PRIu64
                     ", of %s. Make sure that you have built it for application %" PRIu64 ".",
                     file.app_id, path, t->o.app_id);
            return;
        }
    }
}

static void warn_of_other_deployments(const struct ctl_target *t, const struct wish *w) {
    AUTO(globfree) glob_t found = { 0 };
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): the pattern has no tilde. */
    const size_t count = glob("*.app", 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    for (size_t i = 0; i < count; i++) {
        warn_if_granted_in(found.gl_pathv[i], t, w);
    }
}

/* ---- The transaction ---- */

static const struct ctl_grant *find_current(const struct ctl_target *t, const uint8_t *hash) {
    const struct ctl_grant *grant = ctl_record_find(&t->record, hash);
    return grant != NULL && ctl_grant_is_current(grant) ? grant : NULL;
}

/* An owner accepts the earlier history with their first grant. The file may not come from their own app pin. */
static enum ctl_exit check_history(const struct ctl_target *t) {
    const struct ctl_record *record = &t->record;
    size_t first = record->grant_count;
    while (first > 0 && !wallet_equal(&record->grants[first - 1].added_by, &record->owner)) {
        first--;
    }
    return ctl_target_require_own_grants(t, &record->owner, first);
}

static enum ctl_exit add_missing(struct ctl_target *t, const struct wish *w) {
    size_t count = 0;
    for (size_t i = 0; i < t->record.grant_count; i++) {
        count += ctl_grant_is_current(&t->record.grants[i]) ? 1 : 0;
    }
    for (size_t i = 0; i < w->count; i++) {
        const struct grant *terms = &w->terms[i];
        const struct ctl_grant *known = ctl_record_find(&t->record, w->hashes[i]);
        char purpose[sizeof(t->tx.purpose)];
        if (known != NULL && ctl_grant_is_current(known)) {
            CTL_TRY(ctl_target_require_fresh(t));
            continue;
        }
        if (++count > CTL_GRANT_COUNT_MAX) {
            ctl_complain("an application has at most %u grants at a time. First remove one that "
                         "no enclave uses: see `novakmsctl app grants` and `novakmsctl app "
                         "revoke`.",
                         CTL_GRANT_COUNT_MAX);
            return CTL_OTHER;
        }
        if (known != NULL) {
            ctl_warn("warning: this image was allowed before, as grant %" PRIu64 ", and then "
                     "revoked. Find out why before you allow it again.",
                     known->number);
        }
        (void)snprintf(purpose, sizeof(purpose),
                       "Allow this image to use application %" PRIu64 " on %s.", t->o.app_id,
                       ctl_hosts_name(&w->hosts, terms));
        ctl_target_add_call(
            t, "addGrant(uint256,bytes32,bytes32,bytes32)",
            (const uint8_t *const[]){ terms->measurement, terms->host, terms->extra }, 3, purpose);
    }
    return CTL_DONE;
}

static enum ctl_exit is_allowed_cb(struct ctl_target *t, void *ctx, bool *is_done) {
    const struct wish *w = ctx;
    *is_done = true;
    for (size_t i = 0; i < w->count; i++) {
        *is_done = *is_done && find_current(t, w->hashes[i]) != NULL;
    }
    return CTL_DONE;
}

/* ---- Output ---- */

/* Returns true for a current grant of other code. */
static bool is_older(const struct ctl_grant *grant, const struct wish *w) {
    return ctl_grant_is_current(grant) &&
           !(span_equal((struct span){ grant->terms.measurement, GRANT_HASH_BYTES },
                        (struct span){ w->terms[0].measurement, GRANT_HASH_BYTES }) &&
             span_equal((struct span){ grant->terms.extra, GRANT_HASH_BYTES },
                        (struct span){ w->terms[0].extra, GRANT_HASH_BYTES }));
}

static enum ctl_exit print_json(const struct ctl_target *t, const struct wish *w) {
    char text[2 + HEX_TEXT_BYTES(CTL_PCR_BYTES)];
    json_auto_t *pcrs = json_array();
    json_auto_t *hashes = json_array();
    json_auto_t *older = json_array();
    int failed = 0;
    for (size_t i = 0; i < CTL_IMAGE_PCR_COUNT; i++) {
        hex_encode((struct span){ w->image.pcrs[i], CTL_PCR_BYTES }, text);
        failed |= json_array_append_new(pcrs, json_string(text));
    }
    for (size_t i = 0; i < w->count; i++) {
        failed |=
            json_array_append_new(hashes, json_string(ctl_grant_hash_text(w->hashes[i], text)));
    }
    for (size_t i = 0; i < t->record.grant_count; i++) {
        if (is_older(&t->record.grants[i], w)) {
            failed |= json_array_append_new(older, ctl_json_u64(t->record.grants[i].number));
        }
    }
    return ctl_target_print_json(
        t, failed != 0
               ? NULL
               : json_pack("{s:O,s:s,s:O,s:o,s:b,s:O}", "pcrs", pcrs, "measurement",
                           ctl_grant_hash_text(w->terms[0].measurement, text), "grant_hashes",
                           hashes, "delay_s", ctl_json_u64(t->record.delay_s), "is_served",
                           (int)t->record.is_served, "older_grants", older));
}

static void tell_image(const struct wish *w) {
    char text[2 + HEX_TEXT_BYTES(CTL_PCR_BYTES)];
    for (size_t i = 0; i < CTL_IMAGE_PCR_COUNT; i++) {
        hex_encode((struct span){ w->image.pcrs[i], CTL_PCR_BYTES }, text);
        printf("PCR%zu         %s\n", i, text);
    }
    printf("measurement  %s\n\n", ctl_grant_hash_text(w->terms[0].measurement, text));
}

static void tell_state(const struct ctl_target *t, const struct wish *w) {
    char date[CLOCK_TEXT_BYTES];
    char delay[CTL_DURATION_TEXT_BYTES];
    bool is_in_effect = true;
    for (size_t i = 0; i < w->count; i++) {
        const struct ctl_grant *grant = find_current(t, w->hashes[i]);
        is_in_effect = is_in_effect && grant != NULL && grant->state == CTL_GRANT_ACTIVE;
        if (grant != NULL) {
            printf("Grant %" PRIu64 " allows this image on %s, %s %s.\n", grant->number,
                   ctl_hosts_name(&w->hosts, &grant->terms),
                   grant->state == CTL_GRANT_ACTIVE ? "since" : "but only from",
                   clock_text(grant->active_unix_s, date));
        }
    }
    if (t->tx.function == NULL) {
        printf("No transaction is due.\n");
    } else if (!t->is_sent && t->record.delay_s > 0) {
        printf("The image gets access %s after the transaction.\n",
               ctl_duration_text(t->record.delay_s, delay));
    }
    if (!is_in_effect) {
        printf(
            "Wait until the grant is in effect: `application start` stops the running enclave.\n");
    }
    if (!t->record.is_served) {
        ctl_tell_unserved(t->o.app_id);
    }
}

/* A node in a slot of tools/host/enclaves is reached through its host's client port, which upgrades do not change. */
static unsigned relay_port(const struct url_parts *url) {
    return url->port == SLOT_A_PORT || url->port == SLOT_B_PORT ? CLIENT_PORT : url->port;
}

static bool is_repeated(const struct ctl_node_urls *urls, size_t idx) {
    for (size_t i = 0; i < idx; i++) {
        if (strcmp(urls->at[i].host, urls->at[idx].host) == 0 &&
            relay_port(&urls->at[i]) == relay_port(&urls->at[idx])) {
            return true;
        }
    }
    return false;
}

static void tell_start(const struct ctl_target *t, const struct wish *w,
                       const struct ctl_node_urls *urls) {
    static const struct app_nodes usual = { .ports = { 8001, 8002, 8003 }, .count = 3 };
    const struct app_nodes *ports = t->doc.file.nodes.count > 0 ? &t->doc.file.nodes : &usual;
    size_t count = 0;
    bool has_slot = false;
    printf("Next, set up the parent instance's allocator and relays, and run the image. Add "
           "--publish PORT\n"
           "for each port that the agent exposes:\n    tools/host/application start ");
    ctl_print_word(stdout, w->image.is_computed && w->path != NULL ? w->path : "app.eif");
    printf(" HOST --nodes ");
    for (size_t i = 0; i < urls->count && count < ports->count; i++) {
        if (!is_repeated(urls, i)) {
            printf("%s%u=%s:%u", count > 0 ? "," : "", (unsigned)ports->ports[count],
                   urls->at[i].host, relay_port(&urls->at[i]));
            has_slot = has_slot || relay_port(&urls->at[i]) != urls->at[i].port;
            count++;
        }
    }
    printf("%s\n", count == 0 ? "NODE_HOSTS" : "");
    if (has_slot) {
        printf("Hosts that 0.5.0 installed lack port %u; use the ports that `novakmsctl nodes` "
               "lists.\n",
               CLIENT_PORT);
    }
}

static void tell_older(const struct ctl_target *t, const struct wish *w) {
    char numbers[CTL_GRANT_COUNT_MAX * 21 + 1] = "";
    size_t len = 0;
    for (size_t i = 0; i < t->record.grant_count && len + 21 < sizeof(numbers); i++) {
        if (is_older(&t->record.grants[i], w)) {
            len += (size_t)snprintf(numbers + len, sizeof(numbers) - len, " %" PRIu64,
                                    t->record.grants[i].number);
        }
    }
    if (len > 0) {
        printf("Later, once the new image serves and you will not roll back, remove the other "
               "images' grants:\n");
        ctl_target_put_command(t, "revoke%s", numbers);
        ctl_target_end_command(t);
    }
}

/* ---- The command ---- */

enum ctl_exit ctl_app_allow(const struct ctl_options *o) {
    static struct ctl_node_urls urls;
    static struct wish w;
    AUTO(ctl_target_close) struct ctl_target t = { 0 };
    CTL_TRY(ctl_hosts_read(o, &w.hosts));
    CTL_TRY(measure(o, &w));
    CTL_TRY(ctl_target_open(o, ctl_names_hosts(o) ? CTL_TARGET_CHANGES : CTL_TARGET_CHANGES_BY_FILE,
                            &t));
    CTL_TRY(choose_hosts(&t, &w));
    CTL_TRY(check_history(&t));
    CTL_TRY(add_missing(&t, &w));
    warn_of_other_deployments(&t, &w);
    if (w.hosts.is_any && t.tx.function != NULL) {
        ctl_warn("warning: with any host, whoever has the image can run it with the application's "
                 "keys.");
    }
    if (!o->json) {
        CTL_TRY(ctl_record_nodes(&t.o, &urls));
        tell_image(&w);
    }
    CTL_TRY(ctl_target_offer(&t, &w, is_allowed_cb));
    if (o->json) {
        return print_json(&t, &w);
    }
    tell_state(&t, &w);
    tell_start(&t, &w, &urls);
    tell_older(&t, &w);
    return CTL_DONE;
}
