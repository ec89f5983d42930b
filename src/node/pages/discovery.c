/* SPDX-License-Identifier: Apache-2.0 */
/* Builds /metrics/targets, from which Prometheus discovers the members. */
#include "pages/discovery.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/url.h"

#define SCHEME "https://"
/* libcurl accepts more in a host, such as percent escapes and bytes above 127. */
#define ADDRESS_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-_:[]"
#define ID_TEXT_BYTES 21

static json_t *group_of(const struct auth_instance *member, const char *address) {
    char wallet[WALLET_TEXT_BYTES];
    char instance_id[ID_TEXT_BYTES];
    char version_id[ID_TEXT_BYTES];
    (void)snprintf(instance_id, sizeof(instance_id), "%" PRIu64, member->id);
    (void)snprintf(version_id, sizeof(version_id), "%" PRIu64, member->version_id);
    return json_pack("{s:[s],s:{s:s,s:s,s:s}}", "targets", address, "labels",
                     "__meta_novakms_wallet", wallet_format(&member->wallet, wallet),
                     "__meta_novakms_instance_id", instance_id, "__meta_novakms_version_id",
                     version_id);
}

static RC add_member(json_t *groups, const struct auth_instance *member) {
    char url[URL_TARGET_BYTES];
    struct rc rc = url_target(member->url, url);
    ENSURE(rc.err != E_NOMEM, NOMEM);
    const char *address = url + strlen(SCHEME);
    if (rc.err != E_OK || address[strspn(address, ADDRESS_CHARACTERS)] != '\0') {
        return OK;
    }
    ENSURE(json_array_append_new(groups, group_of(member, address)) == 0, NOMEM);
    return OK;
}

json_t *http_discovery_groups(const struct registry_members *members) {
    json_t *groups = json_array();
    for (size_t i = 0; i < members->count; i++) {
        if (add_member(groups, &members->at[i]).err != E_OK) {
            json_decref(groups);
            return NULL;
        }
    }
    return groups;
}
