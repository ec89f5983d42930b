/* SPDX-License-Identifier: Apache-2.0 */
/* libnovakms with the registry on chain: which servers it finds, which it refuses, and what it does
 * when the chain cannot be read. */
#define _GNU_SOURCE
#include "client_world.h"
#include "fake_chain.h"
#include "held_port.h"
#include "libnovakms/client.h"

#define REGISTRY "0x0101010101010101010101010101010101010101"

/* The fake chain, with a block for each second that has passed, like a live one. */
struct live_chain {
    struct fake_chain *fake;
    bool is_hung;
    bool is_halted;
    unsigned behind_count; /* So many answers say that the server is behind. */
};

static struct live_chain live;

static enum script_next live_answer(void *ctx, struct script_server *server, const char *body) {
    struct live_chain *chain = ctx;
    struct head *head = &chain->fake->head;
    uint64_t now_unix_s = clock_unix_ms() / 1000;
    if (!chain->is_halted && now_unix_s > head->timestamp_unix_s) {
        head->number++;
        head->timestamp_unix_s = now_unix_s;
        memcpy(head->hash, &head->number, sizeof(head->number));
    }
    if (chain->is_hung) {
        return SCRIPT_HANG;
    }
    if (chain->behind_count == 0) {
        return fake_answer(chain->fake, server, body);
    }
    chain->behind_count--;
    chain->fake->lie = (struct fake_lie){ .method = "eth_syncing", .result = "{}" };
    enum script_next next = fake_answer(chain->fake, server, body);
    chain->fake->lie = (struct fake_lie){ .method = NULL };
    return next;
}

static struct fake_instance *add_node(uint64_t number, uint8_t seed, const char *url) {
    fake_lock(live.fake);
    struct fake_instance *instance = fake_add(live.fake, number, FAKE_KMS_APP);
    instance->facts.wallet = wallet_of(seed);
    (void)snprintf(instance->facts.url, sizeof(instance->facts.url), "%s", url);
    fake_unlock(live.fake);
    return instance;
}

static void url_of(const struct scripted_server *server, char url[static 64]) {
    (void)snprintf(url, 64, "https://127.0.0.1:%u", server->port);
}

/* A chain without nodes, and servers that are not on it yet. */
static struct world *make_chain_world(void) {
    struct world *w = make_world(0);
    live = (struct live_chain){ .is_hung = false };
    live.fake = fake_start_chain(clock_unix_ms() / 1000);
    fake_lock(live.fake);
    live.fake->server->answer_cb = live_answer;
    live.fake->server->ctx = &live;
    fake_unlock(live.fake);
    w->answer = answer_value;
    return w;
}

static struct novakms_cfg chain_cfg(void) {
    static uint8_t key[NOVAKMS_KEY_BYTES];
    memset(key, CLIENT_SEED, sizeof(key));
    return (struct novakms_cfg){ .rpc_url = live.fake->server->url,
                                 .registry_address = REGISTRY,
                                 .kms_app_id = FAKE_KMS_APP,
                                 .identity_key = key,
                                 .timeout_ms = RUN_MS_MAX,
                                 .connect_timeout_ms = RUN_MS_MAX,
                                 .chain_id = TEST_CHAIN_ID };
}

static void open_with(struct world *w, struct novakms_cfg cfg) {
    char error[NOVAKMS_TEXT_BYTES];
    if (novakms_open_on(&w->loop, &cfg, &w->client, error) != NOVAKMS_OK) {
        fail_msg("%s", error);
    }
    w->client->head_start_ms = RUN_MS_MAX; /* As in open_client. */
}

/* A world with both servers on the chain, and a client. */
static struct world *open_chain_world(void) {
    struct world *w = make_chain_world();
    char url[64];
    for (uint8_t i = 0; i < SERVER_COUNT; i++) {
        url_of(&w->servers[i], url);
        (void)add_node(i + 1u, (uint8_t)(FIRST_SEED + i), url);
    }
    open_with(w, chain_cfg());
    return w;
}

static void close_chain_world(struct world *w) {
    close_world(w);
    fake_stop_chain(&live.fake);
}

/* A Get that must end so, with these words in its sentence. */
static void get_fails(struct world *w, enum novakms_code code, const char *words) {
    struct novakms_result *r = get_key(w);
    if (r->code != code || strstr(r->text, words) == NULL) {
        fail_msg("%s: %s", novakms_code_name(r->code), r->text);
    }
    novakms_free(&r);
}

static void get_works(struct world *w) {
    struct novakms_result *r = get_key(w);
    assert_result(r, NOVAKMS_OK);
    novakms_free(&r);
}

/* The list becomes as old as this. */
static void age_list(struct world *w, uint64_t age_ms) {
    w->client->members.latest->as_of_mono_ms = clock_mono_ms() - age_ms;
}

static size_t count_requests(const struct world *w) {
    return w->servers[0].request_count + w->servers[1].request_count;
}

/* How often the list was read. */
static unsigned read_count(void) {
    fake_lock(live.fake);
    unsigned count = live.fake->head_count;
    fake_unlock(live.fake);
    return count;
}

/* ---- Finding ---- */

static void test_finds_a_node(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    for (size_t i = 1; i <= 3; i++) {
        get_works(w);
        assert_int_equal(count_requests(w), i);
    }
    assert_int_equal(w->servers[0].open_count + w->servers[1].open_count, 1); /* It stays there. */
    assert_int_equal(read_count(), 1); /* And the list was read once. */
    close_chain_world(w);
}

/* Clients begin with different nodes. */
static void test_begins_anywhere(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    for (size_t i = 0; w->servers[0].request_count == 0 || w->servers[1].request_count == 0; i++) {
        assert_true(i < SCRIPTED_CONN_MAX); /* By chance once in 2^31. */
        get_works(w);
        w->is_closed = false;
        novakms_close_notify(&w->client, w, on_client_closed);
        RUN_UNTIL(w, w->is_closed);
        open_with(w, chain_cfg());
    }
    w->is_closed = false;
    close_chain_world(w);
}

static void test_dead_node_is_skipped(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    scripted_stop_listening(&w->servers[0]);
    get_works(w);
    assert_int_equal(w->servers[1].request_count, 1);
    close_chain_world(w);
}

static void test_invalid_urls(void **state) {
    (void)state;
    static const char *const places[][2] = { { "http://127.0.0.1:", "" },
                                             { "https://u:p@127.0.0.1:", "" },
                                             { "https://127.0.0.1:", "/path" } };
    struct world *w = make_chain_world();
    int fd = -1;
    uint16_t port = hold_port(&fd);
    char url[64];
    (void)add_node(1, FIRST_SEED, "");
    for (size_t i = 0; i < TEST_ROWS(places); i++) {
        (void)snprintf(url, sizeof(url), "%s%u%s", places[i][0], port, places[i][1]);
        (void)add_node(i + 2, (uint8_t)(FIRST_SEED + 1 + i), url);
    }
    open_with(w, chain_cfg());
    get_fails(w, NOVAKMS_UNAVAILABLE, "none of the 4 nodes that the registry lists for app 49");
    close_chain_world(w);
    (void)close(fd);
}

/* What is wrong with the proxy is said, not that there is no node. */
static void test_bad_proxy(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    (void)add_node(1, FIRST_SEED, "https://node.example:8443");
    struct novakms_cfg cfg = chain_cfg();
    cfg.proxy = "ftp://x";
    open_with(w, cfg);
    get_fails(w, NOVAKMS_INVALID_ARGUMENT, "proxy must be ");
    close_chain_world(w);
}

static void test_more_nodes_than_slots(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    int fd = -1;
    uint16_t port = hold_port(&fd);
    char url[64];
    for (uint64_t i = 0; i < NOVAKMS_SERVER_COUNT_MAX + 4; i++) {
        (void)snprintf(url, sizeof(url), "https://127.0.0.%u:%u", 1 + (unsigned)i, port);
        (void)add_node(i + 1, (uint8_t)(FIRST_SEED + i), url);
    }
    struct novakms_cfg cfg = chain_cfg();
    open_with(w, cfg);
    get_fails(w, NOVAKMS_UNAVAILABLE, "cannot connect to 127.0.0.");
    assert_int_equal(client_servers_count(w->client, 0), NOVAKMS_SERVER_COUNT_MAX);
    close_chain_world(w);
    (void)close(fd);
}

/* Each start of a node registers an instance that nobody stops. Opens a client on `count` instances:
 * server 0 is the one with living_id, and the others refuse connections at dead_port. A higher
 * id is a later registration. */
static struct world *open_among_dead(uint64_t count, uint64_t living_id, uint16_t dead_port) {
    struct world *w = make_chain_world();
    char url[64];
    for (uint64_t id = 1; id <= count; id++) {
        if (id == living_id) {
            url_of(&w->servers[0], url);
            (void)add_node(id, FIRST_SEED, url);
        } else {
            fake_lock(live.fake);
            struct auth_instance *dead = &fake_add(live.fake, id, FAKE_KMS_APP)->facts;
            (void)snprintf(dead->url, sizeof(dead->url), "https://127.0.0.%u:%u", (unsigned)id,
                           dead_port);
            fake_unlock(live.fake);
        }
    }
    open_with(w, chain_cfg());
    return w;
}

/* The first call finds it, whenever it registered, and later calls go to it at once. */
static void test_one_living_node_among_past_ones(void **state) {
    (void)state;
    int fd = -1;
    uint16_t port = hold_port(&fd);
    for (uint64_t living_id = 1; living_id <= 101; living_id += 5) {
        struct world *w = open_among_dead(101, living_id, port);
        get_works(w);
        get_works(w);
        assert_int_equal(w->servers[0].request_count, 2);
        assert_int_equal(w->servers[0].accept_count, 1);
        close_chain_world(w);
    }
    (void)close(fd);
}

static void count_success(void *data, struct novakms_result *result) {
    assert_result(result, NOVAKMS_OK);
    novakms_free(&result);
    ((struct world *)data)->result_count++;
}

static void test_concurrent_calls_all_find_the_living_node(void **state) {
    (void)state;
    enum { CALL_COUNT = 20 };
    int fd = -1;
    uint16_t port = hold_port(&fd);
    struct world *w = open_among_dead(101, 1, port);
    struct novakms_get_args args = { .key = novakms_text("key") };
    for (size_t i = 0; i < CALL_COUNT; i++) {
        assert_true(novakms_get_start(w->client, &args, w, count_success) > 0);
    }
    RUN_UNTIL(w, w->result_count == CALL_COUNT);
    close_chain_world(w);
    (void)close(fd);
}

static void test_no_node(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    open_with(w, chain_cfg());
    get_fails(w, NOVAKMS_UNAVAILABLE, "the registry lists no active, verified node: app 49");
    close_chain_world(w);
}

/* ---- Trust ---- */

static void test_impostor_gets_nothing(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    char url[64];
    url_of(&w->servers[0], url);
    (void)add_node(1, FIRST_SEED + 7, url);
    open_with(w, chain_cfg());
    get_fails(w, NOVAKMS_UNAUTHENTICATED, "is not an active, verified instance of app 49");
    assert_int_equal(w->servers[0].accept_count, 1);
    assert_int_equal(w->servers[0].open_count, 0);
    assert_int_equal(w->servers[0].read_count, 0);
    close_chain_world(w);
}

/* Named servers are checked by the chain as well. */
static void test_named_server(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    char servers[64];
    (void)add_node(1, FIRST_SEED + 1, "");
    (void)snprintf(servers, sizeof(servers), "127.0.0.1:%u,127.0.0.1:%u", w->servers[0].port,
                   w->servers[1].port);
    struct novakms_cfg cfg = chain_cfg();
    cfg.servers = servers;
    open_with(w, cfg);
    get_works(w);
    assert_int_equal(w->servers[0].read_count, 0);
    assert_int_equal(w->servers[0].accept_count, 1);
    assert_null(novakms_channel_service(w->client, &novakms__v1__kms_service__descriptor));
    assert_int_equal(novakms_channel_error(w->client, NULL), NOVAKMS_FAILED_PRECONDITION);
    close_chain_world(w);
}

/* A node that was restarted registers anew, with another wallet at its URL. */
static void test_node_with_a_new_wallet(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    char url[64];
    url_of(&w->servers[0], url);
    struct fake_instance *old = add_node(1, FIRST_SEED + 7, url);
    open_with(w, chain_cfg());
    get_fails(w, NOVAKMS_UNAUTHENTICATED, "is not an active");
    assert_int_equal(read_count(), 1);
    fake_lock(live.fake);
    old->facts.status = AUTH_INSTANCE_STOPPED;
    fake_unlock(live.fake);
    (void)add_node(2, FIRST_SEED, url);
    age_list(w, 2 * CLIENT_LIST_RECENT_MS); /* Older than the registration. */
    get_works(w);
    assert_int_equal(read_count(), 2);
    close_chain_world(w);
}

static void decline_on_second(const struct scripted_request *r) {
    const struct world *w = net_io_loop(net_conn_io(r->conn))->data;
    const bool is_first = w->servers[0].request_count > 0;
    scripted_fail(r, is_first ? STATUS_UNIMPLEMENTED : STATUS_UNAVAILABLE, "declined", NULL);
}

/* The error of a node that has left meanwhile must not hide that of the node which has joined. */
static void test_list_is_refreshed_after_an_error_and_a_rejection(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    char urls[2][64];
    url_of(&w->servers[0], urls[0]);
    url_of(&w->servers[1], urls[1]);
    struct fake_instance *old[] = { add_node(1, FIRST_SEED + 7, urls[0]),
                                    add_node(2, FIRST_SEED + 1, urls[1]) };
    open_with(w, chain_cfg());
    w->answer = decline_on_second;
    get_fails(w, NOVAKMS_UNAVAILABLE, "declined");
    fake_lock(live.fake);
    old[0]->facts.status = old[1]->facts.status = AUTH_INSTANCE_STOPPED;
    fake_unlock(live.fake);
    (void)add_node(3, FIRST_SEED, urls[0]);
    age_list(w, 2 * CLIENT_LIST_RECENT_MS);
    get_fails(w, NOVAKMS_UNIMPLEMENTED, "declined");
    close_chain_world(w);
}

/* ---- Change ---- */

static void test_stopped_node_is_not_called(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    get_works(w);
    size_t used = w->servers[0].request_count > 0 ? 0 : 1;
    fake_lock(live.fake);
    live.fake->instances[used].facts.status = AUTH_INSTANCE_STOPPED;
    fake_unlock(live.fake);
    age_list(w, CLIENT_LIST_WAIT_MS + 1);
    get_works(w);
    assert_int_equal(w->servers[used].request_count, 1);
    assert_int_equal(w->servers[1 - used].request_count, 1);
    assert_int_equal(client_servers_count(w->client, 0), 1);
    fake_lock(live.fake);
    live.fake->instances[1 - used].facts.status = AUTH_INSTANCE_FAILED;
    fake_unlock(live.fake);
    age_list(w, CLIENT_LIST_WAIT_MS + 1);
    get_fails(w, NOVAKMS_UNAVAILABLE, "lists no active, verified node");
    assert_int_equal(w->servers[1 - used].request_count, 1);
    close_chain_world(w);
}

/* A node that left while a call was under way there: the call ends, and its channel with the next
 * list. */
static void test_node_leaves_under_a_call(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    char url[64];
    url_of(&w->servers[0], url);
    struct fake_instance *node = add_node(1, FIRST_SEED, url);
    open_with(w, chain_cfg());
    w->answer = NULL;
    struct novakms_get_args args = { .key = novakms_text("key") };
    assert_true(novakms_get_start(w->client, &args, w, keep) > 0);
    RUN_UNTIL(w, w->servers[0].request_count == 1);
    fake_lock(live.fake);
    node->facts.status = AUTH_INSTANCE_FAILED;
    fake_unlock(live.fake);
    client_members_read(&w->client->members);
    RUN_UNTIL(w, !w->client->members.is_reading);
    assert_int_equal(client_servers_count(w->client, 0), 0);
    assert_non_null(w->client->servers[0].channel);
    answer_value(&w->servers[0].requests[0]);
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_OK);
    novakms_free(&r);
    client_members_read(&w->client->members);
    RUN_UNTIL(w, !w->client->members.is_reading);
    assert_null(w->client->servers[0].channel);
    close_chain_world(w);
}

/* The list is read beside the call when it is not very old. */
static void test_list_is_read_beside_a_call(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    get_works(w);
    age_list(w, CLIENT_LIST_REFRESH_MS + 1);
    struct novakms_get_args args = { .key = novakms_text("key") };
    assert_true(novakms_get_start(w->client, &args, w, keep) > 0);
    assert_true(w->client->members.is_reading);
    assert_true(w->client->calls->channel_call_id != 0); /* It has been sent. */
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_OK);
    novakms_free(&r);
    RUN_UNTIL(w, !w->client->members.is_reading);
    assert_int_equal(read_count(), 2);
    close_chain_world(w);
}

/* ---- A chain that cannot be read ---- */

static void test_chain_is_down(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    get_works(w);
    fake_tell(live.fake, "eth_syncing", "{\"currentBlock\":\"0x1\"}", NULL);
    age_list(w, CLIENT_LIST_WAIT_MS + 1);
    get_works(w); /* The list still counts; */
    assert_true(w->client->members.has_failed);
    age_list(w, CLIENT_LIST_TTL_DEFAULT_MS + 1);
    get_fails(w, NOVAKMS_UNAVAILABLE, "the registry cannot be read: chain RPC 127.0.0.1:");
    assert_int_equal(count_requests(w), 2); /* now it does not. */
    w->client->members.has_failed = false;
    struct status why;
    assert_err(client_members_explain(&w->client->members, &why), UNAVAILABLE);
    assert_string_equal(why.text, "the registry cannot be read: its newest state is too old");
    fake_tell(live.fake, NULL, NULL, NULL);
    get_works(w);
    close_chain_world(w);
}

/* Of several servers behind one URL one may be behind the others. */
static void test_chain_is_behind_once(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    fake_lock(live.fake);
    live.behind_count = 1;
    fake_unlock(live.fake);
    get_works(w);
    assert_int_equal(read_count(), 2);
    close_chain_world(w);
}

static void test_another_chain(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    fake_lock(live.fake);
    live.fake->chain_id = 1;
    fake_unlock(live.fake);
    get_fails(w, NOVAKMS_UNAVAILABLE, "the chain id is 1, must be 84532");
    assert_int_equal(w->servers[0].accept_count + w->servers[1].accept_count, 0);
    get_fails(w, NOVAKMS_UNAVAILABLE, "the chain id is 1"); /* Not asked again at once. */
    assert_int_equal(read_count(), 1);
    close_chain_world(w);
}

static void test_another_app(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    struct novakms_cfg cfg = chain_cfg();
    cfg.kms_app_id = 50;
    w->is_closed = false;
    novakms_close_notify(&w->client, w, on_client_closed);
    RUN_UNTIL(w, w->is_closed);
    open_with(w, cfg);
    get_fails(w, NOVAKMS_UNAVAILABLE, "the registry cannot be read: chain RPC");
    w->is_closed = false;
    close_chain_world(w);
}

/* ---- Calls that wait ---- */

static void hang_chain(void) {
    fake_lock(live.fake);
    live.is_hung = true;
    fake_unlock(live.fake);
}

static void test_calls_end_while_the_chain_hangs(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    hang_chain();
    struct novakms_get_args args = { .key = novakms_text("key"), .timeout_ms = 20 };
    assert_true(novakms_get_start(w->client, &args, w, keep) > 0);
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_DEADLINE_EXCEEDED);
    assert_non_null(strstr(r->text, "the registry was not read"));
    novakms_free(&r);
    args.timeout_ms = 0;
    uint64_t id = novakms_get_start(w->client, &args, w, keep);
    assert_true(id > 0);
    novakms_cancel(w->client, id);
    assert_null(w->result);
    r = wait_result(w);
    assert_result(r, NOVAKMS_CANCELLED);
    novakms_free(&r);
    close_chain_world(w); /* Does not wait for the chain. */
}

static void test_close_while_the_chain_hangs(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    hang_chain();
    struct novakms_get_args args = { .key = novakms_text("key") };
    assert_true(novakms_get_start(w->client, &args, w, keep) > 0);
    RUN_UNTIL(w, script_request_count(live.fake->server) == 1 || w->result != NULL);
    novakms_close_notify(&w->client, w, on_client_closed);
    assert_non_null(w->result); /* Inside the close. */
    assert_result(w->result, NOVAKMS_CANCELLED);
    close_chain_world(w);
}

/* An idle client's first call waits briefly. The read outlives it, and delays no other call. */
static void test_a_hanging_chain_does_not_hold_calls(void **state) {
    (void)state;
    struct world *w = open_chain_world();
    get_works(w);
    hang_chain();
    age_list(w, CLIENT_LIST_WAIT_MS + 1);
    get_works(w);
    assert_true(w->client->members.is_reading);
    w->client->members.read_at_ms -= CLIENT_LIST_GRACE_MS;
    assert_true(start_get(w) > 0);
    assert_true(w->client->calls->channel_call_id != 0);
    struct novakms_result *r = wait_ok(w);
    novakms_free(&r);
    close_chain_world(w);
}

/* ---- A halt ---- */

#define HOUR_MS 3600000u

/* The newest block is an hour old. */
static struct world *open_in_halt(uint32_t ttl_ms) {
    struct world *w = make_chain_world();
    char url[64];
    url_of(&w->servers[0], url);
    fake_lock(live.fake);
    live.is_halted = true;
    live.fake->head.timestamp_unix_s -= HOUR_MS / 1000;
    fake_unlock(live.fake);
    (void)add_node(1, FIRST_SEED, url);
    struct novakms_cfg cfg = chain_cfg();
    cfg.registry_ttl_ms = ttl_ms;
    open_with(w, cfg);
    return w;
}

static void test_a_halt_counts_against_the_lists_lifetime(void **state) {
    (void)state;
    struct world *w = open_in_halt(2 * HOUR_MS);
    get_works(w);
    assert_in_range(client_members_stale_left_s(&w->client->members), 1, HOUR_MS / 1000);
    age_list(w, 2 * HOUR_MS + 1);
    get_fails(w, NOVAKMS_UNAVAILABLE, "the chain has halted"); /* The same block renews nothing. */
    close_chain_world(w);
    for (uint32_t ttl_ms = 0; ttl_ms < HOUR_MS; ttl_ms += HOUR_MS / 2) {
        w = open_in_halt(ttl_ms);
        get_fails(w, NOVAKMS_UNAVAILABLE, " s old");
        close_chain_world(w);
    }
}

/* ---- A file ---- */

/* A file that is gone, or half written, says what it said, for as long as a list counts. */
static void assert_remembers(struct client_members *members) {
    struct wallet known = wallet_of(FIRST_SEED + 1);
    struct wallet unknown = wallet_of(FIRST_SEED);
    struct status why = { 0 };
    assert_ok(client_members_check(members, &known, &why));
    assert_int_not_equal(client_members_check(members, &unknown, &why).err, E_OK);
    members->seen[0].at_ms -= CLIENT_LIST_TTL_DEFAULT_MS + 1;
    assert_int_not_equal(client_members_check(members, &known, &why).err, E_OK);
}

/* With two members at one address; the second lives there. */
static void write_registry(FILE *file, uint16_t port) {
    char first[WALLET_TEXT_BYTES];
    char second[WALLET_TEXT_BYTES];
    struct wallet wallets[] = { wallet_of(FIRST_SEED), wallet_of(FIRST_SEED + 1) };
    (void)fprintf(
        file,
        "{\"kms_app_id\":49,\"apps\":[{\"id\":49,\"status\":\"ACTIVE\"}],"
        "\"versions\":[{\"id\":1,\"appId\":49,\"status\":\"ENROLLED\"}],\"instances\":["
        "{\"id\":1,\"appId\":49,\"versionId\":1,\"teeWalletAddress\":\"%s\","
        "\"zkVerified\":true,\"status\":\"ACTIVE\",\"instanceUrl\":\"https://127.0.0.1:%u\"},"
        "{\"id\":2,\"appId\":49,\"versionId\":1,\"teeWalletAddress\":\"%s\","
        "\"zkVerified\":true,\"status\":\"ACTIVE\",\"instanceUrl\":\"https://127.0.0.1:%u/\"}]}",
        wallet_format(&wallets[0], first), port, wallet_format(&wallets[1], second), port);
}

/* Also when it cannot be read for a while: whoever writes it is not done, or somebody has moved it. */
static void test_registry_file_that_is_gone_for_a_while(void **state) {
    (void)state;
    struct world *w = make_chain_world();
    char path[] = "/tmp/nova-registry-XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    FILE *file = fdopen(fd, "w");
    assert_non_null(file);
    write_registry(file, w->servers[1].port);
    assert_int_equal(fclose(file), 0);
    struct novakms_cfg cfg = chain_cfg();
    cfg.rpc_url = NULL;
    cfg.registry_address = NULL;
    cfg.registry_path = path;
    open_with(w, cfg);
    get_works(w);
    assert_int_equal(w->servers[1].request_count, 1);
    assert_int_equal(client_servers_count(w->client, 0), 1);
    assert_int_equal(unlink(path), 0);
    uint64_t end_ms = clock_mono_ms() + RUN_MS_MAX;
    while (!w->client->members.has_failed) { /* The file is looked at every tenth of a second. */
        assert_true(clock_mono_ms() < end_ms);
        client_members_read(&w->client->members);
    }
    assert_remembers(&w->client->members);
    age_list(w, CLIENT_LIST_TTL_DEFAULT_MS + 1);
    get_fails(w, NOVAKMS_UNAVAILABLE, "the registry cannot be read: ");

    /* As for a program that has dropped root: the file is at fault, and not the server's wallet. */
    struct status why = { 0 };
    const struct wallet unseen = wallet_of(CLIENT_SEED);
    assert_int_not_equal(client_members_check(&w->client->members, &unseen, &why).err, E_OK);
    assert_non_null(strstr(why.text, " cannot be checked: registry file "));
    close_chain_world(w);
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_finds_a_node),
        cmocka_unit_test(test_begins_anywhere),
        cmocka_unit_test(test_dead_node_is_skipped),
        cmocka_unit_test(test_invalid_urls),
        cmocka_unit_test(test_bad_proxy),
        cmocka_unit_test(test_more_nodes_than_slots),
        cmocka_unit_test(test_one_living_node_among_past_ones),
        cmocka_unit_test(test_concurrent_calls_all_find_the_living_node),
        cmocka_unit_test(test_no_node),
        cmocka_unit_test(test_impostor_gets_nothing),
        cmocka_unit_test(test_named_server),
        cmocka_unit_test(test_node_with_a_new_wallet),
        cmocka_unit_test(test_list_is_refreshed_after_an_error_and_a_rejection),
        cmocka_unit_test(test_stopped_node_is_not_called),
        cmocka_unit_test(test_node_leaves_under_a_call),
        cmocka_unit_test(test_list_is_read_beside_a_call),
        cmocka_unit_test(test_chain_is_down),
        cmocka_unit_test(test_chain_is_behind_once),
        cmocka_unit_test(test_another_chain),
        cmocka_unit_test(test_another_app),
        cmocka_unit_test(test_a_hanging_chain_does_not_hold_calls),
        cmocka_unit_test(test_a_halt_counts_against_the_lists_lifetime),
        cmocka_unit_test(test_calls_end_while_the_chain_hangs),
        cmocka_unit_test(test_close_while_the_chain_hangs),
        cmocka_unit_test(test_registry_file_that_is_gone_for_a_while),
    };
    return cmocka_run_group_tests_name("client_chain", tests, NULL, NULL);
}
