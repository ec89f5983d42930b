/* SPDX-License-Identifier: Apache-2.0 */
/* Pages through the records of named keys (key_records.h). */
#include "novakmsctl/common/key_records.h"

#include "novakmsctl/common/output.h"

#define PAGE_COUNT 1000u

static ProtobufCMessage *read_page(struct novakms *client, struct ctl_owner *owner,
                                   const char *after, struct novakms_result **result) {
    Novakms__V1__OwnerListKeysRequest request = NOVAKMS__V1__OWNER_LIST_KEYS_REQUEST__INIT;
    Novakms__V1__ListKeysRequest range = NOVAKMS__V1__LIST_KEYS_REQUEST__INIT;
    range.after = ctl_request_text(after);
    range.limit = PAGE_COUNT;
    range.include_all = true;
    if (owner == NULL) {
        const struct client_raw raw = { .service = &novakms__v1__key_service__descriptor,
                                        .method = "ListKeys",
                                        .request = &range.base };
        return ctl_signed_call(client, &raw, result);
    }
    request.authorization = &owner->authorization;
    request.request = &range;
    const struct ctl_owner_call call = { .method = "ListKeys", .request = &request.base };
    return ctl_owner_call(owner, &call, result);
}

enum ctl_exit ctl_records_walk(struct novakms *client, struct ctl_owner *owner, void *ctx,
                               enum ctl_exit (*record_cb)(void *ctx,
                                                          const Novakms__V1__KeyInfo *record)) {
    char after[NOVAKMS_NAME_BYTES] = "";
    enum ctl_exit code = CTL_DONE;
    for (bool has_more = true; has_more && code == CTL_DONE;) {
        AUTO(novakms_free) struct novakms_result *result = NULL;
        ProtobufCMessage *response = read_page(client, owner, after, &result);
        if (response == NULL) {
            return ctl_report(result);
        }
        const Novakms__V1__ListKeysResponse *page = (const Novakms__V1__ListKeysResponse *)response;
        for (size_t i = 0; i < page->n_keys && code == CTL_DONE; i++) {
            code = record_cb(ctx, page->keys[i]);
        }
        const char *last = page->n_keys == 0 ? "" : page->keys[page->n_keys - 1]->name;
        has_more = page->has_more != 0;
        if (has_more && (strcmp(last, after) <= 0 || strlen(last) >= sizeof(after))) {
            ctl_complain("the node's list of keys does not advance.");
            code = CTL_OTHER;
        }
        text_copy(last, after, sizeof(after));
        protobuf_c_message_free_unpacked(response, NULL);
    }
    return code;
}

json_t *ctl_json_versions(const struct app_key *key) {
    json_auto_t *runs = json_array();
    for (size_t i = 0; i < key->run_count; i++) {
        const uint32_t last =
            i + 1 == key->run_count ? key->newest_version : key->runs[i + 1].first_version - 1;
        json_t *run =
            json_pack("{s:I,s:I,s:o}", "first", (json_int_t)key->runs[i].first_version, "last",
                      (json_int_t)last, "generation",
                      key->has_generations ? json_integer(key->runs[i].generation) : json_null());
        if (json_array_append_new(runs, run) != 0) {
            return NULL;
        }
    }
    return json_incref(runs);
}
