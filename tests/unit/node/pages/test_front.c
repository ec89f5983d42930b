/* SPDX-License-Identifier: Apache-2.0 */
/* The page for people, from figures that this file makes up. How it looks: test_front.py. */
#include <stdio.h>

#include "http/html.h"
#include "pages/front.h"
#include "pages/front_style.h"
#include "test.h"

#define NOW_MS 1000000U

/* ---- Text ---- */

static void test_escape(void **state) {
    (void)state;
    struct arena arena;
    arena_init(&arena, 10000);
    assert_string_equal(html_escape(&arena, "<a href=\"x\" id='y'>&amp;</a>"),
                        "&lt;a href=&quot;x&quot; id=&#39;y&#39;&gt;&amp;amp;&lt;/a&gt;");
    assert_string_equal(html_escape(&arena, "\xc3\xbc\xe2\x82\xac"), "\xc3\xbc\xe2\x82\xac");
    assert_string_equal(html_escape(&arena, ""), "");
    char *long_text = calloc(1, 2001);
    assert_non_null(long_text);
    memset(long_text, '<', 2000);
    assert_string_equal(html_escape(&arena, long_text), "...");
    free(long_text);
    arena_close(&arena);
}

struct number_row {
    const char *name;
    const char *(*format)(struct arena *arena, uint64_t number);
    uint64_t number;
    const char *want;
};

#define THIN "\xe2\x80\xaf"
static struct number_row number_rows[] = {
    { "count_0", html_count, 0, "0" },
    { "count_999", html_count, 999, "999" },
    { "count_1000", html_count, 1000, "1" THIN "000" },
    { "count_most", html_count, UINT64_MAX,
      "18" THIN "446" THIN "744" THIN "073" THIN "709" THIN "551" THIN "615" },
    { "bytes_0", html_bytes, 0, "0 bytes" },
    { "bytes_1023", html_bytes, 1023, "1023 bytes" },
    { "bytes_1024", html_bytes, 1024, "1.0 KiB" },
    { "bytes_1536", html_bytes, 1536, "1.5 KiB" },
    { "bytes_GiB", html_bytes, 1U << 30, "1.0 GiB" },
    { "bytes_most", html_bytes, UINT64_MAX, "1677721.6 TiB" },
    { "duration_0", html_duration, 999, "less than 1 s" },
    { "duration_s", html_duration, 1000, "1 s" },
    { "duration_min", html_duration, 60000, "1 min" },
    { "duration_min_s", html_duration, 3599999, "59 min 59 s" },
    { "duration_day", html_duration, 86400000, "1 day" },
    { "duration_days", html_duration, 180000000, "2 days 2 h" },
    { "duration_gap", html_duration, 86401000, "1 day" },
    { "date", html_date, 1797567242, "2026-12-18 04:14:02 UTC" },
};

static void test_number(void **state) {
    const struct number_row *row = *state;
    struct arena arena;
    arena_init(&arena, 1000);
    assert_string_equal(row->format(&arena, row->number), row->want);
    arena_close(&arena);
    arena_init(&arena, 1);
    assert_string_equal(row->format(&arena, row->number), "...");
    arena_close(&arena);
}

struct accept_row {
    const char *name;
    const char *accept;
    bool want;
};

static struct accept_row accept_rows[] = {
    { "browser", "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8", true },
    { "with_parameters", "Text/HTML ; q=0.5", true },
    { "nothing", "", false },
    { "anything", "*/*", false },
    { "json", "application/json", false },
    { "json_first", "application/json, text/html", false },
    { "axios", "application/json, text/plain, */*", false },
    { "image", "image/avif,image/webp,*/*;q=0.8", false },
    { "commas", ",,, ;", false },
};

static void test_accept(void **state) {
    const struct accept_row *row = *state;
    assert_int_equal(http_front_is_wanted(span_str(row->accept)), row->want);
}

/* ---- The page ---- */

struct world {
    struct state_status_cfg cfg;
    struct state_snapshot now;
    struct auth_instance instances[2];
    struct state_member others[2];
    struct custodians custodians;
    struct recovery_view recovery;
    struct recovery_peers peers;
    struct http_front front;
    struct arena arena;
    struct http_text out;
};

/* A healthy node with two others. */
static void open_world(struct world *world) {
    static const struct state_degraded not_degraded;
    *world = (struct world){
        .cfg = { .version = "1.2.3", .chain_id = 84532, .kms_app_id = 49 },
        .now = { .serving = true,
                 .url = "https://1.example/",
                 .wallet = { { 0x11 } },
                 .master_hash = { 1 },
                 .uptime_ms = 60000,
                 .store = { .key_count = 1234, .namespace_count = 1, .bytes = 2048 } },
        .instances = { { .wallet = { { 0x11 } }, .version_id = 7 },
                       { .wallet = { { 0x22 } }, .version_id = 8, .url = "https://2.example/" } },
        .out = { .bytes_max = 1 << 20 },
    };
    for (size_t i = 0; i < 2; i++) {
        struct state_member *other = &world->others[i];
        other->view = (struct replica_view){ .wallet = { { (uint8_t)(0x22 + 0x11 * i) } },
                                             .reachable = true,
                                             .in_service = true,
                                             .heard_ms = NOW_MS };
        (void)snprintf(other->url, sizeof(other->url), "https://%zu.example/", i + 2);
    }
    world->recovery.custodians = &world->custodians;
    world->front = (struct http_front){ .cfg = &world->cfg,
                                        .recovery = &world->recovery,
                                        .peers = &world->peers,
                                        .now = &world->now,
                                        .degraded = &not_degraded,
                                        .now_ms = NOW_MS,
                                        .store_bytes_max = 1 << 20,
                                        .instances = world->instances,
                                        .instance_count = 2,
                                        .others = world->others,
                                        .other_count = 2 };
    arena_init(&world->arena, 1 << 20);
}

/* Closes the world when the test has read the page. */
static const char *write_page(struct world *world) {
    http_front_write(&world->front, &world->arena, &world->out);
    http_text_append(&world->out, (struct span){ (const uint8_t *)"", 1 });
    assert_false(world->out.failed);
    return (const char *)world->out.ptr;
}

static void close_world(struct world *world) {
    http_text_close(&world->out);
    arena_close(&world->arena);
}

static void assert_has(const char *page, const char *want) {
    if (strstr(page, want) == NULL) {
        fail_msg("no %s in %s", want, page);
    }
}

static void test_healthy(void **state) {
    (void)state;
    static struct world world;
    open_world(&world);
    const char *page = write_page(&world);
    assert_has(page, "<h1 class=\"good\">In service</h1>");
    assert_has(page, "3 of 3");
    assert_has(page, "<dd>None<small>up to date</small>");
    assert_has(page, "<dd>1" THIN "234<small>of 1 application</small>");
    assert_has(page, "2.0 KiB<small>of 1.0 MiB</small>");
    assert_has(page, "https://1.example/<small>this node</small>");
    assert_has(page, "<td><a href=\"https://2.example/\">https://2.example/</a></td>");
    assert_has(page, "<td data-name=\"Build\">8</td>");
    assert_has(page, "App 49 on chain 84532");
    assert_null(strstr(page, "Silent instances"));
    assert_null(strstr(page, "class=\"warn"));
    assert_null(strstr(page, "class=\"bad"));
    assert_null(strstr(page, "<script"));
    close_world(&world);
}

static void test_out_of_service(void **state) {
    (void)state;
    static struct world world;
    open_world(&world);
    world.now.serving = false;
    (void)snprintf(world.now.why.text, sizeof(world.now.why.text), "%s", "the clock has jumped");
    world.others[0].view.reachable = false;
    world.others[0].view.heard_ms = 0;
    world.others[1].view.in_service = false;
    const char *page = write_page(&world);
    assert_has(page,
               "<h1 class=\"bad\">Not in service</h1>\n<p class=\"why\">the clock has jumped");
    assert_has(page, "<div class=\"warn\"><dt>Members</dt><dd>2 of 3<small>reachable</small>");
    assert_has(page, "<span class=\"state\">not reachable</span>");
    assert_has(page, "Never");
    assert_has(page, "<tr class=\"warn\"><td><a href=\"https://3.example/\">");
    close_world(&world);
}

static void test_no_custodians(void **state) {
    (void)state;
    static struct world world;
    open_world(&world);
    world.cfg.kms_registry.bytes[0] = 1; /* Not a development node. */
    const char *page = write_page(&world);
    const char *warning = strstr(page, "This cluster cannot be recovered.");
    assert_true(warning != NULL && warning < strstr(page, "<dt>Members"));
    http_text_close(&world.out);
    world.custodians = (struct custodians){ .needed = 2, .count = 2 };
    assert_null(strstr(write_page(&world), "cannot be recovered"));
    close_world(&world);
}

/* Member 2 is the collector, and member 3 is dead. */
static void test_waiting_for_shares(void **state) {
    (void)state;
    static struct world world;
    open_world(&world);
    world.now.serving = false;
    world.now.master_hash[0] = 0;
    world.custodians = (struct custodians){
        .needed = 2,
        .count = 3,
        .at = { { .name = "<Alice>" }, { .name = "Bob" }, { .name = "Carol" } }
    };
    for (size_t i = 0; i < 2; i++) {
        world.others[i].view = (struct replica_view){ .wallet = world.others[i].view.wallet };
    }
    const char *page = write_page(&world); /* It has asked nobody yet. */
    assert_null(strstr(page, "not reachable"));
    http_text_close(&world.out);
    world.peers.at[world.peers.count++] = world.others[0].view.wallet;
    world.recovery = (struct recovery_view){ .custodians = &world.custodians,
                                             .is_waiting = true,
                                             .collector = world.others[0].view.wallet,
                                             .collected = 1,
                                             .collected_from = 1,
                                             .wrong = 4,
                                             .unlisted_count = 1 };
    page = write_page(&world);
    assert_has(page,
               "2.example/</a></td><td data-name=\"State\"><span class=\"state\">waiting for");
    assert_has(page,
               "3.example/</a></td><td data-name=\"State\"><span class=\"state\">not reachable");
    assert_has(page, "<dd>2 of 3<small>reachable");
    assert_has(page, "The collector, <a href=\"https://2.example/\">");
    assert_has(page, "1 &lt;Alice&gt;</span><span class=\"state\">submitted");
    assert_has(page, "2 Bob</span><span class=\"state\">awaited");
    assert_has(page, "3 Carol</span><span class=\"state\">share does not match");
    assert_has(page, "1 submitted, unverified");
    assert_has(page, "novakmsctl recovery give");
    http_text_close(&world.out);
    world.recovery.collected_from = 0; /* The collector has another version. */
    assert_null(strstr(write_page(&world), "awaited"));
    close_world(&world);
}

static void test_nothing_is_green_while_data_is_missing(void **state) {
    (void)state;
    static struct world world;
    open_world(&world);
    world.recovery.is_data_held = true;
    const char *page = write_page(&world);
    assert_has(page, "<h1 class=\"bad\">Data is missing</h1>");
    assert_has(page, "novakmsctl restore FILE");
    assert_has(page, "novakmsctl recovery resume");
    assert_null(strstr(page, "class=\"good"));
    assert_null(strstr(page, "up to date"));
    http_text_close(&world.out);
    world.recovery.is_data_held = false;
    world.recovery.is_taking_over = true;
    page = write_page(&world);
    assert_has(page, "<h1 class=\"warn\">Takeover in progress</h1>");
    assert_null(strstr(page, "class=\"good"));
    assert_null(strstr(page, "novakmsctl restore"));
    close_world(&world);
}

static void test_own_records_are_not_counted(void **state) {
    (void)state;
    static struct world world;
    open_world(&world);
    world.now.store.namespace_count = 2;
    world.front.own_records = (struct store_stats){ .namespace_count = 1, .key_count = 5 };
    assert_has(write_page(&world),
               "<dt>Records</dt><dd>1" THIN "229<small>of 1 application</small>");
    close_world(&world);
}

static void test_lag(void **state) {
    (void)state;
    static struct world world;
    open_world(&world);
    world.others[1].view.lag_count = 1204;
    world.others[1].view.lag_ms = 9999; /* The ordinary course. */
    world.others[1].view.heard_ms = NOW_MS - 40000;
    const char *page = write_page(&world);
    assert_has(page, "<div class=\"\"><dt>Replication lag</dt><dd>9 s<small>1" THIN
                     "204 changes to fetch");
    assert_has(page, "40 s ago");
    http_text_close(&world.out);
    world.others[1].view.lag_ms = 10000;
    page = write_page(&world);
    assert_has(page, "<div class=\"warn\"><dt>Replication lag</dt><dd>10 s");
    assert_has(page, "<span class=\"warn state\">1" THIN "204 changes<small>for 10 s");
    close_world(&world);
}

static void test_silent_instances(void **state) {
    (void)state;
    static struct world world;
    open_world(&world);
    world.front.silent_count = 3;
    world.front.silent_stop = "for id in 5; do cast send 0x11 'stop(uint256)' $id; done";
    const char *page = write_page(&world);
    assert_has(page, "lists 3 instances");
    assert_has(page, "<pre>for id in 5; do cast send 0x11 &#39;stop(uint256)&#39; $id; done</pre>");
    close_world(&world);
}

static void test_degraded(void **state) {
    (void)state;
    static const struct state_degraded degraded = {
        .is_any = true,
        .at = { { .applies = true, .detail = "<why>", .fails = "Signing", .action = "Wait" } },
    };
    static struct world world;
    open_world(&world);
    world.front.degraded = &degraded;
    const char *page = write_page(&world);
    assert_has(page, ">Degraded</h1>");
    assert_has(page, "&lt;why&gt;</strong> Signing</p>\n<pre>Wait");
    close_world(&world);
}

/* Others choose their URLs, and what they answer ends up in errors. */
static void test_untrusted_text_is_escaped(void **state) {
    (void)state;
    static const char hostile[] = "\"><script>alert('1')</script><img src=x onerror=y>";
    static struct world world;
    open_world(&world);
    world.now.serving = false;
    world.cfg.version = hostile;
    (void)snprintf(world.now.url, sizeof(world.now.url), "%s", hostile);
    (void)snprintf(world.now.why.text, sizeof(world.now.why.text), "%s", hostile);
    (void)snprintf(world.instances[1].url, sizeof(world.instances[1].url), "https://x%s", hostile);
    (void)snprintf(world.others[1].url, sizeof(world.others[1].url), "javascript:alert()");
    (void)snprintf(world.others[1].error, sizeof(world.others[1].error), "%s", hostile);
    const char *page = write_page(&world);
    assert_null(strstr(page, "<script"));
    assert_null(strstr(page, "<img"));
    assert_has(page, "&lt;script&gt;alert(&#39;1&#39;)");
    assert_has(page, "<a href=\"https://x&quot;&gt;&lt;script");
    assert_null(strstr(page, "href=\"javascript"));
    close_world(&world);
}

static void test_fields(void **state) {
    (void)state;
    char fields[HTTP_FRONT_FIELDS_BYTES];
    http_front_fields(fields);
    assert_has(fields, "Content-Security-Policy: default-src 'none'; style-src 'sha256-");
    assert_null(strstr(fields, "script-src"));
    assert_null(strstr(http_front_style, "</"));
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(number_rows) + TEST_ROWS(accept_rows) + 12];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_number, number_rows);
    TEST_ADD_ROWS(tests, count, test_accept, accept_rows);
    const struct CMUnitTest others[] = {
        cmocka_unit_test(test_escape),
        cmocka_unit_test(test_healthy),
        cmocka_unit_test(test_out_of_service),
        cmocka_unit_test(test_lag),
        cmocka_unit_test(test_silent_instances),
        cmocka_unit_test(test_degraded),
        cmocka_unit_test(test_untrusted_text_is_escaped),
        cmocka_unit_test(test_fields),
        cmocka_unit_test(test_no_custodians),
        cmocka_unit_test(test_waiting_for_shares),
        cmocka_unit_test(test_nothing_is_green_while_data_is_missing),
        cmocka_unit_test(test_own_records_are_not_counted),
    };
    memcpy(tests + count, others, sizeof(others));
    return cmocka_run_group_tests_name("front", tests, NULL, NULL);
}
