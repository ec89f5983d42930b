/* SPDX-License-Identifier: Apache-2.0 */
/* The driver's two threads, with tasks that this file plays: what is decided reaches the node in
 * the right order, and a task that hangs does not stop time. */
#include <pthread.h>

#include "base/clock.h"
#include "cluster/cluster.h"
#include "crypto/keccak.h"
#include "startup/driver.h"
#include "test.h"

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    /* What the world is. */
    struct bootstrap_hash hash;
    uint8_t secret; /* First byte of what GENERATE and FETCH give. */
    bool hangs;     /* MEMBERSHIP waits until it does not. */
    bool is_cancelled;
    struct wallet wallet;
    bool is_offered; /* A member has the secret that begins with 2, and no hash is set. */
    bool is_beaten;  /* Another node sets the hash of its secret, which begins with 2, first. */
    char verdict[32];
    /* What reached the node. */
    bool is_serving;
    char reason[STATUS_TEXT_BYTES];
    struct wallet told;
    char told_url[64];
    bool served_before_url;
    uint8_t held[KEYS_HASH_BYTES];
    unsigned adopted_count;
    unsigned new_count;
    unsigned made_count; /* Secrets that were generated or fetched. */
    size_t former_count;
    bool has_next;
    struct keys_ring *keys;
    bool served_before_adopting;
} w;

static void lock(void) {
    (void)pthread_mutex_lock(&w.mutex);
}
static void unlock(void) {
    (void)pthread_cond_broadcast(&w.changed);
    (void)pthread_mutex_unlock(&w.mutex);
}

/* ---- Duties ---- */

RC tasks_init(struct tasks **out, const struct tasks_cfg *cfg, struct status *why) {
    (void)cfg;
    (void)why;
    *out = (struct tasks *)(void *)&w;
    return OK;
}
void tasks_close(struct tasks **tasks) {
    *tasks = NULL;
}
void tasks_cancel(struct tasks *tasks) {
    (void)tasks;
    lock();
    w.is_cancelled = true;
    unlock();
}

static void hash_of(uint8_t secret, uint8_t out[static KEYS_HASH_BYTES]) {
    const uint8_t bytes[KDF_MASTER_BYTES] = { secret };
    keccak256((struct span){ bytes, sizeof(bytes) }, out);
}

static bool has(uint8_t secret) {
    uint8_t hash[KEYS_HASH_BYTES];
    uint8_t bytes[KDF_MASTER_BYTES] = { 0 };
    hash_of(secret, hash);
    return keys_ring_copy(w.keys, hash, bytes) && bytes[0] == secret;
}

static void send_tx(void) {
    memcpy(w.hash.bytes, w.held, BOOTSTRAP_HASH_BYTES); /* It is mined at once. */
    if (w.is_beaten) {
        w.secret = 2;
        hash_of(w.secret, w.hash.bytes);
    }
}

static void answer(struct bootstrap_event *event) {
    switch (event->task) {
    case BOOTSTRAP_IDENTITY:
        event->result.identity = (struct bootstrap_identity){ w.wallet, SPAN_LIT("key") };
        break;
    case BOOTSTRAP_MEMBERSHIP:
        while (w.hangs && !w.is_cancelled) {
            (void)pthread_cond_wait(&w.changed, &w.mutex);
        }
        event->result.membership =
            (struct bootstrap_membership){ .is_permitted = w.verdict[0] == '\0',
                                           .verdict = w.verdict,
                                           .wallet = w.wallet,
                                           .tee_pubkey = SPAN_LIT("key"),
                                           .url = w.verdict[0] == '\0' ? "https://a.test/" : "",
                                           .is_same_url = true,
                                           .other_count = w.is_offered ? 1 : 0,
                                           .as_of_mono_ms = clock_mono_ms() };
        break;
    case BOOTSTRAP_HASH:
        event->result.hashes = (struct bootstrap_hashes){ w.hash, w.hash, clock_mono_ms() };
        break;
    case BOOTSTRAP_GENERATE:
    case BOOTSTRAP_FETCH:
        w.made_count++;
        keys_ring_add(w.keys, (const uint8_t[KDF_MASTER_BYTES]){ w.secret },
                      event->result.secret_hash.bytes);
        break;
    case BOOTSTRAP_SEND_TX:
        send_tx();
        event->result.tx = BOOTSTRAP_TX_SENT;
        break;
    case BOOTSTRAP_CHECK_TX:
        event->result.tx = BOOTSTRAP_TX_MINED;
        break;
    case BOOTSTRAP_PEERS:
        if (w.is_offered) {
            event->result.peers = (struct bootstrap_peers){ .reached_count = 1, .holder_count = 1 };
            hash_of(2, event->result.peers.offer.bytes);
        }
        break;
    case BOOTSTRAP_SNAPSHOT:
    case BOOTSTRAP_TASK_COUNT:
        break;
    }
}

void tasks_do(struct tasks *tasks, const struct bootstrap_action *action,
              struct bootstrap_event *event) {
    (void)tasks;
    *event = (struct bootstrap_event){ .task = action->task, .ticket = action->ticket };
    lock();
    answer(event);
    unlock();
}

/* ---- The node ---- */

static void reason_cb(void *ctx, const char *reason) {
    (void)ctx;
    lock();
    w.is_serving = reason == NULL;
    (void)snprintf(w.reason, sizeof(w.reason), "%s", reason == NULL ? "" : reason);
    unlock();
}
static void wallet_cb(void *ctx, const struct wallet *wallet) {
    (void)ctx;
    lock();
    w.told = *wallet;
    unlock();
}
static void url_cb(void *ctx, const char *url) {
    (void)ctx;
    lock();
    (void)snprintf(w.told_url, sizeof(w.told_url), "%s", url);
    w.served_before_url = w.served_before_url || w.is_serving;
    unlock();
}
static void adopt_cb(void *ctx, const struct cluster_secret *secret) {
    (void)ctx;
    lock();
    w.served_before_adopting = w.served_before_adopting || w.is_serving;
    uint8_t former[KDF_MASTER_BYTES];
    assert_int_equal(secret->is_replaced, w.adopted_count > 0);
    assert_true(!secret->is_replaced || keys_ring_copy(w.keys, w.held, former));
    memcpy(w.held, secret->hash, sizeof(w.held));
    w.new_count += secret->is_new ? 1 : 0;
    w.adopted_count++;
    unlock();
}
static void kept_cb(void *ctx, const struct bootstrap *bootstrap) {
    (void)ctx;
    lock();
    w.former_count = bootstrap->former_count;
    w.has_next = !bootstrap_hash_is_zero(&bootstrap->next);
    unlock();
}

static void await(bool (*condition)(void)) {
    (void)pthread_mutex_lock(&w.mutex);
    while (!condition()) {
        (void)pthread_cond_wait(&w.changed, &w.mutex);
    }
    (void)pthread_mutex_unlock(&w.mutex);
}
static bool is_serving(void) {
    return w.is_serving;
}
static bool has_next(void) {
    return w.has_next;
}
static bool is_stopped(void) {
    return !w.is_serving && strstr(w.reason, "instance is STOPPED") != NULL;
}
static bool is_old(void) {
    return !w.is_serving && strstr(w.reason, "membership is not known") != NULL;
}
static bool has_replaced(void) {
    return w.adopted_count == 2 && w.is_serving;
}
static bool is_back(void) {
    return w.adopted_count == 3 && w.is_serving;
}

static struct node_config config;

enum others { OTHERS_NONE, OTHERS_FASTER, OTHERS_AHEAD };

static struct driver *open_driver_with(uint64_t ttl_s, enum others others) {
    memset(&w, 0, sizeof(w));
    assert_int_equal(pthread_mutex_init(&w.mutex, NULL), 0);
    assert_int_equal(pthread_cond_init(&w.changed, NULL), 0);
    w.is_beaten = others == OTHERS_FASTER;
    w.is_offered = others == OTHERS_AHEAD;
    w.secret = w.is_offered ? 2 : 1;
    w.wallet.bytes[0] = 5;
    config = (struct node_config){ .tick_s = 1, .registry_cache_ttl_s = ttl_s };
    assert_ok(keys_ring_init(&w.keys));
    const struct driver_cfg cfg = { .config = &config,
                                    .peers = NULL,
                                    .keys = w.keys,
                                    .poll_ms = 5,
                                    .retry_min_ms = 5,
                                    .retry_max_ms = 5,
                                    .reason_cb = reason_cb,
                                    .wallet_cb = wallet_cb,
                                    .url_cb = url_cb,
                                    .adopt_cb = adopt_cb,
                                    .kept_cb = kept_cb };
    struct driver *driver = NULL;
    struct status why = { 0 };
    assert_ok(driver_init(&driver, &cfg, &why));
    return driver;
}

static struct driver *open_driver(uint64_t ttl_s) {
    return open_driver_with(ttl_s, OTHERS_NONE);
}

static void close_driver(struct driver *driver) {
    driver_close(&driver);
    driver_close(&driver);
    assert_false(w.served_before_adopting);
    keys_ring_close(&w.keys);
    (void)pthread_cond_destroy(&w.changed);
    (void)pthread_mutex_destroy(&w.mutex);
}

static void test_becomes_ready_and_not(void **state) {
    (void)state;
    struct driver *driver = open_driver(60);
    await(is_serving);
    assert_int_equal(w.adopted_count, 1);
    assert_true(wallet_equal(&w.told, &w.wallet));
    assert_string_equal(w.told_url, "https://a.test/");
    assert_false(w.served_before_url);
    lock();
    (void)snprintf(w.verdict, sizeof(w.verdict), "instance is STOPPED");
    unlock();
    await(is_stopped);
    lock();
    w.verdict[0] = '\0';
    unlock();
    await(is_serving);
    assert_int_equal(w.adopted_count, 1);
    assert_string_equal(w.told_url,
                        "https://a.test/"); /* What is no entry of its own says nothing. */
    close_driver(driver);
}

static void set_hash_of(uint8_t secret) {
    lock();
    w.secret = secret;
    hash_of(secret, w.hash.bytes);
    unlock();
}

static bool holds(uint8_t secret) {
    uint8_t hash[KEYS_HASH_BYTES];
    hash_of(secret, hash);
    return span_equal((struct span){ w.held, sizeof(w.held) }, (struct span){ hash, sizeof(hash) });
}

/* The one before is kept, can be given to members, and is used again when its hash is back. */
static void test_another_secret_replaces_until_the_hash_is_back(void **state) {
    (void)state;
    struct driver *driver = open_driver(60);
    await(is_serving);
    assert_true(holds(1));
    assert_int_equal(w.new_count, 1);
    set_hash_of(2);
    await(has_replaced);
    assert_true(holds(2));
    assert_int_equal(w.former_count, 1);
    assert_true(has(1) && has(2));
    set_hash_of(1);
    await(is_back);
    assert_true(holds(1));
    assert_true(has(1) && has(2));
    assert_int_equal(w.new_count, 1);
    close_driver(driver);
}

/* Nothing was ever in service under it. */
static void test_a_secret_whose_hash_was_never_set_is_dropped(void **state) {
    (void)state;
    struct driver *driver = open_driver_with(60, OTHERS_FASTER);
    await(has_replaced);
    assert_true(holds(2) && has(2));
    assert_false(has(1));
    assert_int_equal(w.former_count, 0);
    close_driver(driver);
}

/* Fetched ahead of its hash, and again when that is set: once dropped, it is still here. */
static void test_a_secret_that_is_fetched_twice(void **state) {
    (void)state;
    struct driver *driver = open_driver_with(60, OTHERS_AHEAD);
    await(has_next);
    assert_true(has(2));
    assert_int_equal(w.adopted_count, 0);
    set_hash_of(2);
    await(is_serving);
    assert_int_equal(w.made_count, 2);
    assert_true(holds(2) && has(2));
    assert_false(w.has_next);
    close_driver(driver);
}

/* The chain hangs: what was read grows old all the same. */
static void test_time_passes_while_a_task_hangs(void **state) {
    (void)state;
    struct driver *driver = open_driver(2);
    await(is_serving);
    lock();
    w.hangs = true;
    unlock();
    await(is_old);
    lock();
    w.hangs = false;
    unlock();
    await(is_serving);
    close_driver(driver);
}

/* Closing ends a task that hangs. */
static void test_close_while_a_task_hangs(void **state) {
    (void)state;
    struct driver *driver = open_driver(1);
    await(is_serving);
    lock();
    w.hangs = true;
    unlock();
    await(is_old);
    close_driver(driver);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_becomes_ready_and_not),
        cmocka_unit_test(test_another_secret_replaces_until_the_hash_is_back),
        cmocka_unit_test(test_a_secret_whose_hash_was_never_set_is_dropped),
        cmocka_unit_test(test_a_secret_that_is_fetched_twice),
        cmocka_unit_test(test_time_passes_while_a_task_hangs),
        cmocka_unit_test(test_close_while_a_task_hangs),
    };
    return cmocka_run_group_tests_name("driver", tests, NULL, NULL);
}
