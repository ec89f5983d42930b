/* SPDX-License-Identifier: Apache-2.0 */
/* Renders the HTML status page. */
#include "pages/front.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "crypto/eth.h"
#include "crypto/sha256.h"
#include "features/attestation/pages.h"
#include "features/recovery/pages.h"
#include "features/rotation/pages.h"
#include "http/head.h"
#include "http/html.h"
#include "pages/front_style.h"
#include "pages/tee_key.h"

#define REFRESH_S 30
/* A shorter replication lag is normal. */
#define LAG_WORTH_A_LOOK_MS 10000

/* The page being rendered. */
struct page {
    const struct http_front *front;
    struct arena *arena;
    struct http_text *out;
};

/* A state: its CSS class and its label. */
struct state {
    const char *class;
    const char *text;
};

#define JUST_NOW_MS 2000
/* A member that has responded within this time is running, even if pulls from it fail. */
#define RESPONDING_MS 15000
#define DASH "<span class=\"soft\">\xe2\x80\x93</span>"

#define PRINT(page, ...) http_text_printf((page)->out, __VA_ARGS__)
#define ESCAPE(page, text) html_escape((page)->arena, text)

/* ---- Members ---- */

static bool has_secret(const struct http_front *front) {
    static const uint8_t none[STATE_HASH_BYTES];
    return !span_equal((struct span){ front->now->master_hash, sizeof(none) },
                       (struct span){ none, sizeof(none) });
}

static bool lacks_data(const struct http_front *front) {
    return front->recovery->is_data_held || front->recovery->is_taking_over;
}

/* Replication contacts members only while the node has the secret. */
static bool is_replicating(const struct http_front *front) {
    return front->now->serving || (has_secret(front) && !front->recovery->is_waiting);
}

static bool is_reachable(const struct http_front *front, const struct state_member *member) {
    for (size_t i = 0; i < front->peers->count; i++) {
        if (wallet_equal(&front->peers->at[i], &member->view.wallet)) {
            return true;
        }
    }
    return member->view.reachable;
}

static struct state state_of_self(const struct http_front *front) {
    if (front->recovery->is_waiting) {
        return (struct state){ "warn", "waiting for shares" };
    }
    if (!front->now->serving) {
        return (struct state){ "bad", "not in service" };
    }
    if (front->degraded->is_any) {
        return (struct state){ "warn", "degraded" };
    }
    return lacks_data(front) ? (struct state){ "warn", "derived keys only" }
                             : (struct state){ "good", "in service" };
}

static struct state state_of(const struct http_front *front, const struct state_member *member) {
    const struct replica_view *view = &member->view;
    if (front->recovery->is_waiting) {
        return is_reachable(front, member) ? (struct state){ "warn", "waiting for shares" }
                                           : (struct state){ "bad", "not reachable" };
    }
    if (!view->reachable) {
        if (view->heard_ms == 0 && !is_replicating(front)) {
            return (struct state){ "", "not checked yet" };
        }
        bool is_heard = view->heard_ms != 0 && view->heard_ms + RESPONDING_MS > front->now_ms;
        return is_heard ? (struct state){ "warn", "heard recently, not replicating" }
                        : (struct state){ "bad", "not reachable" };
    }
    if (view->has_alarm) {
        return (struct state){ "bad", "its data differs" };
    }
    if (!view->in_service) {
        return (struct state){ "warn", "not in service" };
    }
    /* If it served data too, this node would soon have that data. */
    return lacks_data(front) ? (struct state){ "warn", "derived keys only" }
                             : (struct state){ "good", "in service" };
}

/* Returns NULL if the registry lists no such member. */
static const struct auth_instance *instance_of(const struct http_front *front,
                                               const struct wallet *wallet) {
    for (size_t i = 0; i < front->instance_count; i++) {
        if (wallet_equal(&front->instances[i].wallet, wallet)) {
            return &front->instances[i];
        }
    }
    return NULL;
}

/* url links to the member's own status page; it is NULL for this node. */
static void write_first_cells(struct page *page, const char *name, const char *url,
                              const char *remark, struct state state) {
    PRINT(page, "<tr class=\"%s\"><td>", state.class);
    if (url != NULL && span_has_prefix(span_str(url), SPAN_LIT("https://"))) {
        PRINT(page, "<a href=\"%s\">%s</a>", ESCAPE(page, url), ESCAPE(page, name));
    } else {
        PRINT(page, "%s", ESCAPE(page, name));
    }
    if (remark[0] != '\0') {
        PRINT(page, "<small>%s</small>", ESCAPE(page, remark));
    }
    PRINT(page, "</td><td data-name=\"State\"><span class=\"state\">%s</span></td>", state.text);
}

static void write_build(struct page *page, const struct wallet *wallet) {
    const struct auth_instance *instance = instance_of(page->front, wallet);
    if (instance == NULL) {
        PRINT(page, "<td data-name=\"Build\">" DASH "</td></tr>\n");
    } else {
        PRINT(page, "<td data-name=\"Build\">%" PRIu64 "</td></tr>\n", instance->version_id);
    }
}

static void write_cell(struct page *page, const char *name, const char *text) {
    PRINT(page, "<td data-name=\"%s\">%s</td>", name, text);
}

static void write_self(struct page *page) {
    const struct state_snapshot *now = page->front->now;
    char wallet[WALLET_TEXT_BYTES];
    const char *name = now->url[0] == '\0' ? wallet_format(&now->wallet, wallet) : now->url;
    write_first_cells(page, name, NULL, "this node", state_of_self(page->front));
    write_cell(page, "Lag", DASH);
    write_cell(page, "Last seen", DASH);
    write_build(page, &now->wallet);
}

/* Returns the CSS class for a replication lag. */
static const char *class_of_lag(uint64_t lag_ms) {
    return lag_ms >= LAG_WORTH_A_LOOK_MS ? "warn" : "";
}

static void write_member(struct page *page, const struct state_member *member) {
    const struct replica_view *view = &member->view;
    /* The member may have responded after now_ms was read. */
    uint64_t now_ms = page->front->now_ms;
    uint64_t silence_ms = now_ms > view->heard_ms ? now_ms - view->heard_ms : 0;
    const struct auth_instance *instance = instance_of(page->front, &view->wallet);
    bool has_url = instance != NULL && instance->url[0] != '\0';
    const char *url = has_url ? instance->url : member->url;
    write_first_cells(page, url, url, member->error, state_of(page->front, member));
    if (view->lag_count == 0) {
        write_cell(page, "Lag", view->reachable ? "None" : DASH);
    } else {
        PRINT(page,
              "<td data-name=\"Lag\"><span class=\"%s state\">%s changes"
              "<small>for %s</small></span></td>",
              class_of_lag(view->lag_ms), html_count(page->arena, view->lag_count),
              html_duration(page->arena, view->lag_ms));
    }
    if (page->front->recovery->is_waiting && is_reachable(page->front, member)) {
        write_cell(page, "Last seen", "Recently");
    } else if (view->heard_ms == 0) {
        write_cell(page, "Last seen", is_replicating(page->front) ? "Never" : DASH);
    } else if (silence_ms < JUST_NOW_MS) {
        write_cell(page, "Last seen", "Just now");
    } else {
        PRINT(page, "<td data-name=\"Last seen\">%s ago</td>",
              html_duration(page->arena, silence_ms));
    }
    write_build(page, &view->wallet);
}

static void write_members(struct page *page) {
    PRINT(page,
          "<h2>Members</h2>\n<div class=\"card\"><table><thead><tr><th>Member</th><th>State</th>"
          "<th>Lag</th><th>Last seen</th><th>Build</th></tr></thead><tbody>\n");
    write_self(page);
    for (size_t i = 0; i < page->front->other_count; i++) {
        write_member(page, &page->front->others[i]);
    }
    PRINT(page, "</tbody></table></div>\n");
}

/* ---- At a glance ---- */

/* class is the CSS class of the value. */
static void write_fact_as(struct page *page, const char *class, const char *name, const char *value,
                          const char *more) {
    PRINT(page, "<div class=\"%s\"><dt>%s</dt><dd>%s<small>%s</small></dd></div>\n", class, name,
          value, more);
}

static void write_fact(struct page *page, const char *name, const char *value, const char *more) {
    write_fact_as(page, "", name, value, more);
}

static void write_member_fact(struct page *page, size_t reachable_count) {
    size_t other_count = page->front->other_count;
    char count[64];
    if (other_count == 0) {
        write_fact(page, "Members", "1", "this node alone");
        return;
    }
    if (!is_replicating(page->front) && !page->front->recovery->is_waiting) {
        write_fact(page, "Members", html_count(page->arena, other_count + 1), "registered");
        return;
    }
    (void)snprintf(count, sizeof(count), "%zu of %zu", reachable_count + 1, other_count + 1);
    write_fact_as(page, reachable_count == other_count ? "" : "warn", "Members", count,
                  "reachable");
}

static void write_cluster_facts(struct page *page) {
    const struct http_front *front = page->front;
    size_t reachable_count = 0;
    uint64_t lag_ms = 0;
    uint64_t lag_count = 0;
    for (size_t i = 0; i < front->other_count; i++) {
        const struct replica_view *view = &front->others[i].view;
        reachable_count += is_reachable(front, &front->others[i]) ? 1 : 0;
        lag_ms = view->lag_ms > lag_ms ? view->lag_ms : lag_ms;
        lag_count = view->lag_count > lag_count ? view->lag_count : lag_count;
    }
    write_member_fact(page, reachable_count);
    if (!is_replicating(front) || (lag_count == 0 && lacks_data(front))) {
        write_fact(page, "Replication lag", DASH, "no data to replicate yet");
        return;
    }
    if (lag_count == 0) {
        write_fact(page, "Replication lag", "None",
                   reachable_count == front->other_count ? "up to date"
                                                         : "behind reachable members");
        return;
    }
    char more[96];
    (void)snprintf(more, sizeof(more), "%s changes to fetch", html_count(page->arena, lag_count));
    write_fact_as(page, class_of_lag(lag_ms), "Replication lag", html_duration(page->arena, lag_ms),
                  more);
}

/* The two counts were read at different moments. */
static uint64_t less(uint64_t all, uint64_t part) {
    return all > part ? all - part : 0;
}

static void write_facts(struct page *page) {
    const struct store_stats *own = &page->front->own_records;
    const struct store_stats *store = &page->front->now->store;
    char more[96];
    PRINT(page, "<dl class=\"facts card\">\n");
    write_cluster_facts(page);
    uint64_t app_count = less(store->namespace_count, own->namespace_count);
    (void)snprintf(more, sizeof(more), "of %s application%s", html_count(page->arena, app_count),
                   app_count == 1 ? "" : "s");
    write_fact(page, "Records", html_count(page->arena, less(store->key_count, own->key_count)),
               more);
    (void)snprintf(more, sizeof(more), "of %s",
                   html_bytes(page->arena, page->front->store_bytes_max));
    write_fact(page, "Data", html_bytes(page->arena, store->bytes), more);
    PRINT(page, "</dl>\n");
}

/* ---- Silent instances ---- */

static void write_silent(struct page *page) {
    const struct http_front *front = page->front;
    if (front->silent_count == 0) {
        return;
    }
    PRINT(page,
          "<h2>Silent instances</h2>\n<div class=\"card note\"><p>The registry lists %s instance%s "
          "that no reachable member has heard from for a while. Every start of a node registers a "
          "new "
          "instance. The old instance stays listed until the app's owner stops "
          "it. That is final, so first check on the platform that it has "
          "exited:</p>\n<pre>%s</pre></div>\n",
          html_count(page->arena, front->silent_count), front->silent_count == 1 ? "" : "s",
          ESCAPE(page, front->silent_stop));
}

/* ---- The node ---- */

static void write_about(struct page *page, const char *name, const char *value) {
    PRINT(page, "<div><dt>%s</dt><dd>%s</dd></div>\n", name, value);
}

/* A development node has no chain, and depends on neither custodians nor backups. */
static void write_development(struct page *page) {
    const struct http_front *front = page->front;
    const struct state_development *dev = &front->cfg->development;
    write_about(page, "Mode", "Development: a registry file, no chain and no enclave");
    write_about(page, "Master secret", dev->secret);
    write_about(page, "Stored data", dev->data);
    if (front->recovery->custodians->count > 0) {
        write_about(page, "Recovery", http_recovery_line(front->recovery, page->arena));
    }
    write_about(page, "Last backup",
                front->last_backup.unix_ms == 0
                    ? "None"
                    : http_backup_line(&front->last_backup, front->now->unix_ms, page->arena));
}

static void write_signers(struct page *page) {
    for (unsigned generation = 0; generation <= GENERATION_MAX; generation++) {
        const struct wallet *signer = &page->front->signers.at[generation];
        char name[64] = "Statement signer";
        char text[WALLET_TEXT_BYTES];
        char line[64];
        if (wallet_is_zero(signer)) {
            continue;
        }
        if (generation > 0) {
            (void)snprintf(name, sizeof(name), "Statement signer of generation %u", generation);
        }
        (void)snprintf(line, sizeof(line), "<code>%s</code>", eth_format_checksummed(signer, text));
        write_about(page, name, line);
    }
}

static void write_node(struct page *page) {
    const struct http_front *front = page->front;
    const struct state_snapshot *now = front->now;
    char text[WALLET_TEXT_BYTES];
    char line[256];
    PRINT(page, "<h2>This node</h2>\n<dl class=\"about card\">\n");
    if (now->url[0] != '\0') {
        write_about(page, "Address", ESCAPE(page, now->url));
    }
    (void)snprintf(line, sizeof(line), "<code>%s</code>", wallet_format(&now->wallet, text));
    write_about(page, "Wallet", line);
    write_signers(page);
    if (front->rotation.newest != 0) {
        write_about(page, "Newest generation", html_count(page->arena, front->rotation.newest));
    }
    write_about(page, "Version", ESCAPE(page, front->cfg->version));
    write_about(page, "Running for", html_duration(page->arena, now->uptime_ms));
    if (now->tls_not_after_unix_s != 0) {
        write_about(page, "Certificate expires", html_date(page->arena, now->tls_not_after_unix_s));
    }
    if (front->cfg->development.secret != NULL) {
        write_development(page);
        PRINT(page, "</dl>\n");
        return;
    }
    write_about(page, "Recovery", http_recovery_line(front->recovery, page->arena));
    write_about(page, "Last backup",
                http_backup_line(&front->last_backup, now->unix_ms, page->arena));
    if (front->cfg->chain_id != 0) {
        (void)snprintf(line, sizeof(line), "App %" PRIu64 " on chain %" PRIu64,
                       front->cfg->kms_app_id, front->cfg->chain_id);
        write_about(page, "Registered as", line);
        (void)snprintf(line, sizeof(line), "<code>%s</code>",
                       wallet_format(&front->cfg->kms_registry, text));
        write_about(page, "KMS registry", line);
    }
    PRINT(page, "</dl>\n");
}

/* ---- The page ---- */

/* The page's title and first sentence. */
struct headline {
    const char *class;
    const char *colour; /* Of the icon. */
    const char *title;
    const char *text; /* HTML. */
};

static struct headline headline_of(struct page *page) {
    const struct http_front *front = page->front;
    if (!front->now->serving) {
        return (struct headline){ "bad", "b3473d", "Not in service",
                                  ESCAPE(page, front->now->why.text) };
    }
    if (front->recovery->is_data_held) {
        return (struct headline){ "bad", "b3473d", "Data is missing",
                                  "This node serves derived keys. Named keys, secrets and "
                                  "stored data are refused until they are restored." };
    }
    if (front->recovery->is_taking_over) {
        return (
            struct headline){ "warn", "9a6209", "Takeover in progress",
                              "This node serves derived keys. Stored data is served "
                              "when the takeover from the Python and Rust nodes has finished." };
    }
    if (front->degraded->is_any) {
        return (struct headline){ "warn", "9a6209", "Degraded",
                                  "This node is degraded: some calls fail, or are about to." };
    }
    return (struct headline){ "good", "2f7d5c", "In service",
                              "This node serves derived keys and stored data." };
}

static void write_start(struct page *page) {
    const struct headline headline = headline_of(page);
    PRINT(page,
          "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">"
          "<meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">"
          "<meta http-equiv=\"refresh\" content=\"%d\"><title>%s \xc2\xb7 Nova KMS</title>"
          "<link rel=\"icon\" href=\"data:image/svg+xml,%%3Csvg xmlns='http://www.w3.org/2000/svg' "
          "viewBox='0 0 16 16'%%3E%%3Ccircle cx='8' cy='8' r='6' fill='%%23%s'/%%3E%%3C/svg%%3E\">"
          "<style>%s</style></head>\n<body><main>\n",
          REFRESH_S, headline.title, headline.colour, http_front_style);
    PRINT(page,
          "<p class=\"soft\">Nova KMS</p>\n<h1 class=\"%s\">%s</h1>\n<p class=\"why\">%s</p>\n",
          headline.class, headline.title, headline.text);
}

static void write_degraded(struct page *page) {
    for (size_t i = 0; i < DEGRADED_CAUSE_COUNT; i++) {
        const struct state_degradation *d = &page->front->degraded->at[i];
        if (d->applies) {
            PRINT(page,
                  "<div class=\"card note notice warn\"><p><strong>%s</strong> "
                  "%s</p>\n<pre>%s</pre></div>\n",
                  ESCAPE(page, d->detail), ESCAPE(page, d->fails), ESCAPE(page, d->action));
        }
    }
}

void http_front_write(const struct http_front *front, struct arena *arena, struct http_text *out) {
    struct page page = { .front = front, .arena = arena, .out = out };
    write_start(&page);
    write_degraded(&page);
    const struct auth_instance *collector = instance_of(front, &front->recovery->collector);
    const struct recovery_notice notice = { front->recovery, front->cfg, &front->now->wallet,
                                            collector == NULL ? "" : collector->url };
    http_write_recovery_notice(&notice, arena, out);
    http_write_rotation_notice(&front->rotation, arena, out);
    write_facts(&page);
    write_members(&page);
    write_silent(&page);
    http_write_attestation_section(front->attest_members, arena, out);
    http_write_tee_key_notice(&front->now->tee_key, out);
    write_node(&page);
    PRINT(&page,
          "<footer><span>As of %s</span><a href=\"/status\">Status</a><a "
          "href=\"/metrics\">Metrics</a>"
          "</footer>\n</main></body></html>\n",
          html_date(arena, front->now->unix_ms / 1000));
}

void http_front_fields(char out[static HTTP_FRONT_FIELDS_BYTES]) {
    uint8_t hash[32];
    char text[BASE64_TEXT_BYTES(sizeof(hash))];
    const struct rc rc = sha256(span_str(http_front_style), hash);
    ASSERT(rc.err == E_OK);
    base64_encode((struct span){ hash, sizeof(hash) }, text);
    int len =
        snprintf(out, HTTP_FRONT_FIELDS_BYTES,
                 "Content-Security-Policy: default-src 'none'; style-src 'sha256-%s'; "
                 "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n"
                 "Referrer-Policy: no-referrer\r\n"
                 "Vary: Accept\r\n",
                 text);
    ASSERT(len > 0 && len < HTTP_FRONT_FIELDS_BYTES);
}

/* ---- Content negotiation ---- */

/* Consumes the next media type of an Accept header. Returns false at the end. */
static bool next_type(struct reader *list, struct span *type) {
    if (list->len == 0) {
        return false;
    }
    const uint8_t *comma = memchr(list->ptr, ',', list->len);
    size_t len = comma == NULL ? list->len : (size_t)(comma - list->ptr);
    size_t used = comma == NULL ? len : len + 1;
    struct span item = { list->ptr, len };
    *list = (struct reader){ list->ptr + used, list->len - used };
    const uint8_t *parameters = len == 0 ? NULL : memchr(item.ptr, ';', len);
    item.len = parameters == NULL ? len : (size_t)(parameters - item.ptr);
    *type = http_text_trim(item);
    return true;
}

bool http_front_is_wanted(struct span accept) {
    struct reader list = { accept.ptr, accept.len };
    struct span type = SPAN_EMPTY;
    while (next_type(&list, &type)) {
        if (http_text_is(type, "application/json")) {
            return false;
        }
        if (http_text_is(type, "text/html")) {
            return true;
        }
    }
    return false;
}
