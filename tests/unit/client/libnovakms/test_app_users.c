/* SPDX-License-Identifier: Apache-2.0 */
/* The names of users' keys, by the vectors that the SDKs share. */
#include "libnovakms/novakms_app.h"
#include "vectors.h"

static void test_the_vectors(void **state) {
    (void)state;
    json_t *root = vectors_load_file("user-ids.json", JSON_ALLOW_NUL);
    char key[NOVAKMS_CHILD_NAME_BYTES];
    char error[NOVAKMS_TEXT_BYTES];
    size_t i = 0;
    json_t *row = NULL;
    json_array_foreach(json_object_get(root, "cases"), i, row) {
        const json_t *id = json_object_get(row, "id");
        char digits[24];
        (void)snprintf(digits, sizeof(digits), "%lld", json_integer_value(id));
        const struct span bytes = json_is_integer(id) ? span_str(digits) : vectors_text(row, "id");
        assert_int_equal(novakms_user_key(json_string_value(json_object_get(row, "name")),
                                          (struct novakms_span){ bytes.ptr, bytes.len }, key, NULL),
                         NOVAKMS_OK);
        assert_string_equal(key, json_string_value(json_object_get(row, "key")));
    }
    assert_true(i > 0);
    json_array_foreach(json_object_get(root, "refused_names"), i, row) {
        assert_int_equal(novakms_user_key(json_string_value(row), novakms_text("a"), key, error),
                         NOVAKMS_INVALID_ARGUMENT);
        assert_true(key[0] == '\0' && strstr(error, "name: must have") != NULL);
    }
    assert_true(i > 0);
    assert_int_equal(novakms_user_key("users", novakms_text(""), key, error),
                     NOVAKMS_INVALID_ARGUMENT);
    assert_string_equal(error, "user_id: is empty");
    vectors_close(root);
}

int main(void) {
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_the_vectors) };
    return cmocka_run_group_tests_name("app_users", tests, NULL, NULL);
}
