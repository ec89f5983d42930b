/* SPDX-License-Identifier: Apache-2.0 */
/* Edits the Dockerfile and the list of custodians, and keeps all other bytes (build_files.h). */
#include "novakmsctl/commands/cluster/build_files.h"

#include <inttypes.h>
#include <time.h>

#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/commands/cluster/dockerfile.h"
#include "novakmsctl/common/output.h"

#define DOCKERFILE "Dockerfile"
#define CUSTODIANS "src/node/keys/custodians.txt"
#define REGISTRY "NOVA_KMS_REGISTRY"
#define SOURCES "NOVA_KMS_CHAIN_SOURCES"
#define PIN "NOVA_KMS_PINNED_GENERATION"
#define WHERE                                                                                      \
    "put the configuration folder beside the cluster file, or for a fork, repeat this command at " \
    "the top of the clone whose Dockerfile has ARG " REGISTRY "=%s."

/* EXISTS if the user has chosen another value, or if the value is not known. */
static RC set_root(struct ctl_document *d, const struct ctl_build_root *root) {
    const struct ctl_docker_value old = ctl_docker_option(d->text, root->name);
    ENSURE(old.kind == CTL_DOCKER_LITERAL, EXISTS);
    if (text_is(old.text, root->value)) {
        return OK;
    }
    ENSURE(old.text.len == 0 || text_is(old.text, root->released), EXISTS);
    return ctl_document_splice(d, old.text, span_str(root->value));
}

static RC switch_off(struct ctl_document *d, const char *option) {
    const struct ctl_docker_value old = ctl_docker_option(d->text, option);
    if (old.kind == CTL_DOCKER_LITERAL) {
        TRY(ctl_document_splice(d, old.text, SPAN_LIT("OFF")));
    }
    return OK;
}

static RC set_variable(struct ctl_document *d, const char *name, const char *value) {
    const struct ctl_docker_value old = ctl_docker_variable(d->text, name);
    const uint8_t *entrypoint = ctl_docker_entrypoint(d->text);
    char line[64];
    if (old.kind == CTL_DOCKER_LITERAL) {
        return ctl_document_splice(d, old.text, span_str(value));
    }
    ENSURE(entrypoint != NULL, MALFORMED);
    ENSURE(snprintf(line, sizeof(line), "ENV %s=%s", name, value) < (int)sizeof(line), TOO_BIG);
    return ctl_document_insert(d, entrypoint, span_str(line));
}

static bool is_unwanted(enum ctl_switch value) {
    return value == CTL_SWITCH_UNSET || value == CTL_SWITCH_OFF;
}

/* Only a value is a choice. A missing line is none, and neither is the released NOVA_KMS_LEGACY=ON. */
static RC protect(struct ctl_document *d, struct ctl_document *list) {
    const struct ctl_protections p = ctl_protections_read(d->text, list->text);
    if (p.at[CTL_PROTECTION_APPROVAL] == CTL_SWITCH_UNSET) {
        TRY(ctl_document_insert(list, list->text.ptr, SPAN_LIT("approval on")));
    }
    if (p.at[CTL_PROTECTION_TEE_KEY] == CTL_SWITCH_UNSET) {
        TRY(set_variable(d, "NODE_REQUIRE_TEE_KEY", "true"));
    }
    if (p.at[CTL_PROTECTION_HTTP_API] == CTL_SWITCH_UNSET) {
        TRY(set_variable(d, "NODE_HTTP_API", "false"));
    }
    if (p.at[CTL_PROTECTION_TAKEOVER] == CTL_SWITCH_UNSET) {
        TRY(switch_off(d, "NOVA_KMS_TAKEOVER"));
    }
    if (p.at[CTL_PROTECTION_LEGACY] == CTL_SWITCH_ON &&
        is_unwanted(p.at[CTL_PROTECTION_HTTP_API]) && is_unwanted(p.at[CTL_PROTECTION_TAKEOVER])) {
        return switch_off(d, "NOVA_KMS_LEGACY");
    }
    return OK;
}

enum ctl_build ctl_build_configure(const struct ctl_build_root *roots, size_t count, bool is_new) {
    static struct ctl_document d;
    static struct ctl_document list;
    if (!ctl_document_load(DOCKERFILE, &d) || text_find(d.text, REGISTRY).len == 0) {
        return CTL_BUILD_UNTOUCHED;
    }
    for (size_t i = 0; i < count; i++) {
        if (set_root(&d, &roots[i]).err != E_OK) {
            ctl_warn(
                "warning: the Dockerfile was not changed, because ARG %s %s. If it is not for a "
                "cluster that you still need, empty its value and repeat this command.",
                roots[i].name,
                ctl_docker_option(d.text, roots[i].name).kind == CTL_DOCKER_LITERAL
                    ? "has another value"
                    : "does not pass a literal value to the production build");
            return CTL_BUILD_UNTOUCHED;
        }
    }
    if (is_new && !ctl_document_load(CUSTODIANS, &list)) {
        ctl_complain(CUSTODIANS " is missing, or is not a small UTF-8 file. Restore it, and repeat "
                                "this command.");
        return CTL_BUILD_FAILED;
    }
    if (is_new && protect(&d, &list).err != E_OK) {
        ctl_warn("warning: the Dockerfile was not changed, because its last stage has no "
                 "ENTRYPOINT, or a file is too large.");
        return CTL_BUILD_UNTOUCHED;
    }
    const char *what = is_new ? "the trust roots and the missing settings" : "the trust roots";
    return (!is_new || ctl_document_store(CUSTODIANS, &list, "\"approval on\"")) &&
                   ctl_document_store(DOCKERFILE, &d, what)
               ? CTL_BUILD_CONFIGURED
               : CTL_BUILD_FAILED;
}

struct ctl_protections ctl_build_protections(void) {
    static struct ctl_document d;
    static struct ctl_document list;
    struct ctl_protections p = { 0 };
    if (ctl_document_load(DOCKERFILE, &d) && ctl_document_load(CUSTODIANS, &list)) {
        p = ctl_protections_read(d.text, list.text);
    }
    return p;
}

static bool load_fork(const struct wallet *kms_registry, struct ctl_document *d) {
    char address[WALLET_TEXT_BYTES];
    return ctl_document_load(DOCKERFILE, d) &&
           text_is(ctl_docker_option(d->text, REGISTRY).text, wallet_format(kms_registry, address));
}

bool ctl_build_is_fork(const struct wallet *kms_registry) {
    static struct ctl_document d;
    return load_fork(kms_registry, &d);
}

static RC replace_literal(struct ctl_document *d, struct ctl_docker_value old, const char *value) {
    ENSURE(old.kind == CTL_DOCKER_LITERAL, NOT_FOUND);
    return ctl_document_splice(d, old.text, span_str(value));
}

/* ---- Chain sources ---- */

bool ctl_build_set_sources(const struct wallet *kms_registry, const struct ctl_sources *sources) {
    static struct ctl_document d;
    char address[WALLET_TEXT_BYTES];
    if (!load_fork(kms_registry, &d)) {
        ctl_complain("the chain sources were not written: " WHERE,
                     wallet_format(kms_registry, address));
        return false;
    }
    if (replace_literal(&d, ctl_docker_option(d.text, SOURCES), sources->urls).err != E_OK) {
        ctl_complain("the chain sources were not written: the Dockerfile must have ARG " SOURCES
                     "= on one line. Merge this release into your clone first.");
        return false;
    }
    return ctl_sources_save_cas(sources, CTL_SOURCES_CA_PATH) &&
           ctl_document_store(DOCKERFILE, &d, "the chain sources");
}

bool ctl_build_has_sources(void) {
    static struct ctl_document d;
    return ctl_document_load(DOCKERFILE, &d) && ctl_docker_option(d.text, SOURCES).text.len > 0;
}

/* ---- The day of the build, and the pin ---- */

const char *ctl_build_snapshot(uint64_t unix_s) {
    static char day[32];
    const time_t time = (time_t)unix_s;
    struct tm parts;
    const bool is_valid =
        gmtime_r(&time, &parts) != NULL && strftime(day, sizeof(day), "%Y%m%dT000000Z", &parts) > 0;
    return is_valid ? day : "";
}

static RC set_snapshot(struct ctl_document *d, uint64_t unix_s) {
    return replace_literal(d, ctl_docker_argument(d->text, "SNAPSHOT"), ctl_build_snapshot(unix_s));
}

bool ctl_build_date(uint64_t unix_s) {
    static struct ctl_document d;
    /* tools/release/enclave warns of a Dockerfile that stays without one. */
    const bool is_set = ctl_document_load(DOCKERFILE, &d) &&
                        ctl_docker_argument(d.text, "SNAPSHOT").text.len == 0 &&
                        set_snapshot(&d, unix_s).err == E_OK;
    return !is_set || ctl_document_store(DOCKERFILE, &d, "today's SNAPSHOT");
}

static bool pin_fork(const struct ctl_build_pin *pin, struct ctl_document *d) {
    const struct wallet *kms_registry = &pin->cluster->kms_registry;
    char address[WALLET_TEXT_BYTES];
    if (!load_fork(kms_registry, d)) {
        ctl_complain("nothing was pinned: " WHERE, wallet_format(kms_registry, address));
        return false;
    }
    if (replace_literal(d, ctl_docker_option(d->text, PIN), pin->hash).err != E_OK ||
        set_snapshot(d, pin->now_unix_s).err != E_OK) {
        ctl_complain("nothing was pinned: the Dockerfile must have one line ARG " PIN
                     "= and one line ARG "
                     "SNAPSHOT=, with literal values. Finish the merge of the release first.");
        return false;
    }
    return true;
}

static bool pin_folder(const struct ctl_build_pin *pin, struct ctl_document *d) {
    if (!ctl_folder_load(pin->folder, pin->cluster, d)) {
        return false;
    }
    if (ctl_document_set(d, CTL_FOLDER_PIN, pin->hash).err != E_OK ||
        ctl_document_set(d, "SNAPSHOT", ctl_build_snapshot(pin->now_unix_s)).err != E_OK) {
        ctl_complain("nothing was pinned: %s is too large.", pin->folder->settings);
        return false;
    }
    return true;
}

static bool is_strict(const struct ctl_document *list) {
    return text_is(ctl_document_value(list, "strict"), "on");
}

void ctl_build_expect_strict(const struct ctl_folder *folder, const struct wallet *kms_registry) {
    static struct ctl_document list;
    const char *path = folder->exists ? folder->custodians : CUSTODIANS;
    if ((folder->exists || ctl_build_is_fork(kms_registry)) && ctl_document_load(path, &list) &&
        !is_strict(&list)) {
        ctl_warn("warning: the cluster has strict nodes, but %s lacks the line \"strict on\". "
                 "Unless you mean to give that up, add the line, and then run `novakmsctl upgrade "
                 "VERSION --pin`.",
                 path);
    }
}

static RC set_review(struct ctl_document *list, const struct rotation_review *review) {
    char line[96];
    char hash[HEX_TEXT_BYTES(GENERATION_HASH_BYTES)];
    ctl_document_remove(list, "reviewed");
    ctl_document_remove(list, "detached");
    if (review->last_entry > 0) {
        (void)snprintf(line, sizeof(line), "reviewed %" PRIu32, review->last_entry);
        TRY(ctl_document_append(list, span_str(line)));
    }
    for (uint32_t i = 0; i < review->detached_count; i++) {
        hex_encode((struct span){ review->detached[i], GENERATION_HASH_BYTES }, hash);
        (void)snprintf(line, sizeof(line), "detached 0x%s", hash);
        TRY(ctl_document_append(list, span_str(line)));
    }
    return OK;
}

static bool pin_review(const struct ctl_build_pin *pin, const char *path,
                       struct ctl_document *list) {
    if (!ctl_document_load(path, list)) {
        ctl_complain("nothing was pinned: %s is missing, or is not a small UTF-8 file.", path);
        return false;
    }
    if (!is_strict(list)) {
        return true;
    }
    if (pin->review == NULL) {
        ctl_complain("nothing was pinned: a build with \"strict on\" could lose a generation. All "
                     "nodes must hold the same generations, and every missing entry must be "
                     "resolved first. Run `novakmsctl doctor`.");
        return false;
    }
    if (set_review(list, pin->review).err != E_OK) {
        ctl_complain("nothing was pinned: %s is too large.", path);
        return false;
    }
    return true;
}

bool ctl_build_pin(const struct ctl_build_pin *pin) {
    static struct ctl_document d;
    static struct ctl_document list;
    const struct ctl_folder *folder = pin->folder;
    const char *list_path = folder->exists ? folder->custodians : CUSTODIANS;
    if (!(folder->exists ? pin_folder(pin, &d) : pin_fork(pin, &d)) ||
        !pin_review(pin, list_path, &list)) {
        return false;
    }
    /* The pin comes first, because a new review with the old pin would void a real generation. */
    return ctl_document_store(folder->exists ? folder->settings : DOCKERFILE, &d,
                              "the pin and today's SNAPSHOT") &&
           ctl_document_store(list_path, &list, "the reviewed entry and the detached generations");
}
