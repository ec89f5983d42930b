/* SPDX-License-Identifier: Apache-2.0 */
/* A client's default KDF and durability: the numbers that each call puts on the wire. */
#define NOVAKMS_USE_DEFAULTS
#include "client_world.h"
#include "libnovakms/novakms_app.h"
#include "libnovakms/novakms_generations.h"

#define V1 NOVAKMS__V1__KDF__KDF_NOVA_V1
#define V2 NOVAKMS__V1__KDF__KDF_NOVA_V2
#define LOCAL NOVAKMS__V1__DURABILITY__DURABILITY_LOCAL
#define ONE_PEER NOVAKMS__V1__DURABILITY__DURABILITY_ONE_PEER
#define QUORUM NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM

/* Returns the request of the call that was just started; the caller frees it. Cancels the call. */
static void *sent(struct world *w, uint64_t id, const ProtobufCMessageDescriptor *descriptor) {
    const struct scripted_server *server = &w->servers[0];
    const size_t before_count = server->request_count;
    RUN_UNTIL(w, server->request_count > before_count);
    const struct scripted_request *r = &server->requests[before_count];
    void *request = protobuf_c_message_unpack(descriptor, NULL, r->payload_len, r->payload);
    assert_non_null(request);
    novakms_cancel(w->client, id);
    struct novakms_result *result = wait_result(w);
    novakms_free(&result);
    return request;
}

static void assert_sent(struct world *w, uint64_t id, const ProtobufCMessageDescriptor *descriptor,
                        const char *name, int want) {
    char *request = sent(w, id, descriptor);
    int got = -1;
    memcpy(&got,
           request + protobuf_c_message_descriptor_get_field_by_name(descriptor, name)->offset,
           sizeof(got));
    protobuf_c_message_free_unpacked((void *)request, NULL);
    assert_int_equal(got, want);
}

static void assert_derives(struct world *w, enum novakms_kdf kdf, int want) {
    const struct novakms_derive_args args = { .kdf = kdf };
    assert_sent(w, novakms_derive_start(w->client, &args, w, keep),
                &novakms__v1__derive_request__descriptor, "kdf", want);
    const struct novakms_derive_at_args at = { .kdf = kdf, .generation = 1 };
    assert_sent(w, novakms_derive_at_start(w->client, &at, w, keep),
                &novakms__v1__derive_request__descriptor, "kdf", want);
    const struct novakms_batch_derive_at_args batch = { .items = &at, .item_count = 1 };
    Novakms__V1__BatchDeriveRequest *request =
        sent(w, novakms_batch_derive_at_start(w->client, &batch, w, keep),
             &novakms__v1__batch_derive_request__descriptor);
    assert_int_equal(request->items[0]->kdf, want);
    assert_int_equal(request->items[0]->generation, 1);
    protobuf_c_message_free_unpacked(&request->base, NULL);
}

static void assert_writes(struct world *w, enum novakms_durability durability, int want) {
    const struct novakms_put_args put_args = { .durability = durability };
    const struct novakms_delete_args delete_args = { .durability = durability };
    const struct novakms_batch_put_args batch = { &put_args, 1, durability, 0 };
    assert_sent(w, novakms_put_start(w->client, &put_args, w, keep),
                &novakms__v1__put_request__descriptor, "durability", want);
    assert_sent(w, novakms_put_new_start(w->client, &put_args, w, keep),
                &novakms__v1__put_request__descriptor, "durability", want);
    assert_sent(w, novakms_delete_start(w->client, &delete_args, w, keep),
                &novakms__v1__delete_request__descriptor, "durability", want);
    assert_sent(w, novakms_batch_put_start(w->client, &batch, w, keep),
                &novakms__v1__batch_put_request__descriptor, "durability", want);
}

static struct world *open_with_defaults(void) {
    struct world *w = open_world(1);
    assert_int_equal(
        novakms_set_defaults(w->client, NOVAKMS_KDF_NOVA_V2, NOVAKMS_DURABILITY_QUORUM),
        NOVAKMS_OK);
    return w;
}

static void test_the_released_defaults_stay(void **state) {
    (void)state;
    struct world *w = open_world(1);
    assert_int_equal(
        novakms_set_defaults(w->client, NOVAKMS_KDF_NOVA_V2, (enum novakms_durability)3),
        NOVAKMS_INVALID_ARGUMENT);
    assert_int_equal(
        novakms_set_defaults(w->client, (enum novakms_kdf)2, NOVAKMS_DURABILITY_QUORUM),
        NOVAKMS_INVALID_ARGUMENT);
    assert_derives(w, NOVAKMS_KDF_DEFAULT, V1);
    assert_writes(w, NOVAKMS_DURABILITY_DEFAULT, LOCAL);
    close_world(w);
}

static void test_a_default_fills_only_what_is_left_out(void **state) {
    (void)state;
    struct world *w = open_with_defaults();
    assert_derives(w, NOVAKMS_KDF_DEFAULT, V2);
    assert_derives(w, NOVAKMS_KDF_NOVA_V1, V1);
    assert_writes(w, NOVAKMS_DURABILITY_DEFAULT, QUORUM);
    assert_writes(w, NOVAKMS_DURABILITY_LOCAL, LOCAL);
    assert_writes(w, NOVAKMS_DURABILITY_ONE_PEER, ONE_PEER);
    close_world(w);
}

static void test_each_item_of_a_batch(void **state) {
    (void)state;
    struct world *w = open_with_defaults();
    const struct novakms_derive_args items[] = { { .length = 1 }, { .kdf = NOVAKMS_KDF_NOVA_V1 } };
    struct novakms_batch_derive_args args = { .items = items, .item_count = 2 };
    Novakms__V1__BatchDeriveRequest *request =
        sent(w, novakms_batch_derive_start(w->client, &args, w, keep),
             &novakms__v1__batch_derive_request__descriptor);
    assert_int_equal(request->items[0]->kdf, V2);
    assert_int_equal(request->items[1]->kdf, V1);
    protobuf_c_message_free_unpacked(&request->base, NULL);

    args.item_count = NOVAKMS_BATCH_COUNT_MAX + 1;
    assert_true(novakms_batch_derive_start(w->client, &args, w, keep) > 0);
    struct novakms_result *result = wait_result(w);
    assert_result(result, NOVAKMS_INVALID_ARGUMENT);
    novakms_free(&result);
    close_world(w);
}

#define ADDRESS "0x1111111111111111111111111111111111111111"

static void test_the_defaults_of_an_application_file(void **state) {
    (void)state;
    struct world *w = make_world(1);
    char path[] = "/tmp/nova-app-XXXXXX";
    const int fd = mkstemp(path);
    assert_true(dprintf(fd,
                        "format=1\napp_id=7\nchain_id=%u\nkms_app_id=9\napp_registry=" ADDRESS
                        "\nkms_registry=" ADDRESS "\nsigner=" ADDRESS
                        "\nsigner_generation=3\nderive_generation=2\nderive_kdf=nova-v2\n",
                        (unsigned)TEST_CHAIN_ID) > 0);
    const uint8_t key[NOVAKMS_KEY_BYTES] = { CLIENT_SEED };
    struct novakms_app app = { .path = path,
                               .cfg = { .servers = w->targets,
                                        .server_wallets = w->wallets,
                                        .identity_key = key,
                                        .connect_timeout_ms = RUN_MS_MAX,
                                        .kms_app_id = 10 },
                               .loop = &w->loop };
    char error[NOVAKMS_TEXT_BYTES];
    assert_int_equal(novakms_connect(&app, &w->client, error), NOVAKMS_INVALID_ARGUMENT);
    assert_non_null(strstr(error, "names another KMS app"));
    app.cfg.kms_app_id = 0;
    assert_int_equal(novakms_connect(&app, &w->client, error), NOVAKMS_OK);
    assert_true(close(fd) == 0 && unlink(path) == 0);
    w->client->screen.pin.signer = (struct wallet){ 0 }; /* The scripted server has no signer. */

    assert_derives(w, NOVAKMS_KDF_DEFAULT, V2);
    assert_derives(w, NOVAKMS_KDF_NOVA_V1, V1);
    assert_writes(w, NOVAKMS_DURABILITY_DEFAULT, QUORUM);
    const struct novakms_derive_args item = { .length = 1 };
    assert_sent(w, novakms_derive_start(w->client, &item, w, keep),
                &novakms__v1__derive_request__descriptor, "generation", 2);
    const struct novakms_batch_derive_args batch = { .items = &item, .item_count = 1 };
    Novakms__V1__BatchDeriveRequest *request =
        sent(w, novakms_batch_derive_start(w->client, &batch, w, keep),
             &novakms__v1__batch_derive_request__descriptor);
    assert_true(request->items[0]->kdf == V2 && request->items[0]->generation == 2);
    protobuf_c_message_free_unpacked(&request->base, NULL);
    assert_null(novakms_channel_service(w->client, &novakms__v1__kms_service__descriptor));
    close_world(w);
}

/* The symbols that code compiled against a release calls. There, zero is an explicit choice. */
#undef novakms_derive_start
#undef novakms_put_start
uint64_t novakms_derive_start(struct novakms *client, const struct novakms_derive_args *args,
                              void *data, novakms_result_cb result_cb);
uint64_t novakms_put_start(struct novakms *client, const struct novakms_put_args *args, void *data,
                           novakms_result_cb result_cb);

static void test_released_code_that_shares_the_client(void **state) {
    (void)state;
    struct world *w = open_with_defaults();
    const struct novakms_derive_args derive_args = { .length = 1 };
    const struct novakms_put_args put_args = { .ttl_ms = 1 };
    assert_sent(w, novakms_derive_start(w->client, &derive_args, w, keep),
                &novakms__v1__derive_request__descriptor, "kdf", V1);
    assert_sent(w, novakms_put_start(w->client, &put_args, w, keep),
                &novakms__v1__put_request__descriptor, "durability", LOCAL);
    close_world(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_released_defaults_stay),
        cmocka_unit_test(test_a_default_fills_only_what_is_left_out),
        cmocka_unit_test(test_each_item_of_a_batch),
        cmocka_unit_test(test_the_defaults_of_an_application_file),
        cmocka_unit_test(test_released_code_that_shares_the_client),
    };
    return cmocka_run_group_tests_name("client_defaults", tests, NULL, NULL);
}
