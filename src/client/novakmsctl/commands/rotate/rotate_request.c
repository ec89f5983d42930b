/* SPDX-License-Identifier: Apache-2.0 */
/* Confirms, signs and sends the requests of RotationService (rotate_request.h). */
#include "novakmsctl/commands/rotate/rotate_request.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/hex.h"
#include "base/text.h"
#include "formats/permission.h"
#include "formats/rotation_claim.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/owner.h"

/* A node reads the owner and every version from the chain before it prepares. This allows a minute. */
#define RETRY_COUNT 240u
#define RETRY_MS 250L

/* ---- Signing ---- */

/* One signed request. It points into itself, so it must not move. */
struct request {
    const struct ctl_options *o;
    const struct ctl_rotation *state;
    struct rotation_claim claim;
    struct ctl_signed pass;
    struct ctl_signed permission;
    /* The request's fields. NULL and "" if they are not needed. */
    Novakms__V1__SignedUntil *pass_field;
    Novakms__V1__SignedUntil *permission_field;
    char *scope_field;
};

/* Completes the claim, and returns true if it is signed. */
static bool sign(struct request *r, enum ctl_exit *code) {
    const struct ctl_options *o = r->o;
    char text[ROTATION_CLAIM_BYTES];
    struct ctl_app cluster = { 0 };
    memcpy(cluster.kms_registry.bytes, r->state->view->kms_registry.data, WALLET_BYTES);
    struct ctl_authorization a =
        ctl_authorization_begin(o, &cluster, client_chain_id(r->state->lead->client));
    r->claim.chain_id = a.chain_id;
    r->claim.kms_registry = cluster.kms_registry;
    r->claim.until_unix_s = a.until_unix_s;
    if (o->permission != NULL) {
        if (!ctl_read_permission(o->permission, true, &r->permission)) {
            *code = CTL_USAGE;
            return false;
        }
        r->permission_field = &r->permission.message;
        r->scope_field = ctl_request_text(permission_scope_name(r->permission.scope));
    }
    r->pass_field = &r->pass.message;
    const struct ctl_text item = { .text = rotation_claim_text(&r->claim, text), .out = &r->pass };
    return ctl_authorize(&a, &item, 1, code);
}

/* Returns true if the request's fields are set. A signature that was made elsewhere is confirmation enough. */
static bool authorize(struct request *r, const char *question, enum ctl_exit *code) {
    const bool is_development = r->state->view->is_development;
    const bool asks = is_development ? r->o->signature == NULL : ctl_adds_signature(r->o);
    r->scope_field = ctl_request_text("");
    *code = CTL_DONE;
    if (asks && !r->o->yes && !ctl_input_confirm(question, "nothing was changed")) {
        *code = CTL_OTHER;
        return false;
    }
    return is_development || sign(r, code);
}

/* Standard output is reserved for the JSON object. */
static FILE *explanations(const struct ctl_options *o) {
    return o->json ? stderr : stdout;
}

/* ---- Calling ---- */

/* Every request may be repeated. Leaves the last response in *answer. */
static void call(struct ctl_nodes *nodes, struct ctl_node *node, const char *method,
                 const ProtobufCMessage *request, struct ctl_answer *answer) {
    ctl_node_call(nodes, node, method, request, answer);
    for (unsigned i = 0; i < RETRY_COUNT && answer->code == NOVAKMS_UNAVAILABLE &&
                         !ctl_is_refused_for_halt(answer->text);
         i++) {
        (void)nanosleep(&(struct timespec){ .tv_nsec = RETRY_MS * 1000000L }, NULL);
        ctl_node_call(nodes, node, method, request, answer);
    }
}

static enum ctl_exit call_one(struct ctl_nodes *nodes, struct ctl_node *node, const char *method,
                              const ProtobufCMessage *request) {
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    call(nodes, node, method, request, &answer);
    return answer.message != NULL ? CTL_DONE : ctl_answer_report(&answer);
}

static void write_entry(const struct rotation_claim_entry *entry,
                        Novakms__V1__GenerationEntry *out) {
    novakms__v1__generation_entry__init(out);
    out->generation = entry->number;
    out->hash = ctl_backup_bytes((struct span){ entry->hash, sizeof(entry->hash) });
}

static void add_entry(struct rotation_claim *claim, const struct generation_entry *entry) {
    struct rotation_claim_entry *added = &claim->entries[claim->entry_count++];
    added->number = entry->number;
    memcpy(added->hash, entry->hash, sizeof(added->hash));
}

/* ---- Preparing, appending and abandoning ---- */

bool ctl_rotation_prepare(const struct ctl_options *o, struct ctl_nodes *nodes,
                          const struct ctl_rotation *state, enum ctl_exit *code) {
    struct request r = { .o = o, .state = state, .claim.right = ROTATION_PREPARE };
    add_entry(&r.claim, &(struct generation_entry){ .number = state->generation });
    (void)fprintf(explanations(o),
                  "Generation %" PRIu32 " is in use. This prepares generation %" PRIu32
                  ", a new master secret.\nExisting keys stay the same. %s\n\n",
                  state->newest, state->generation,
                  state->view->is_development
                      ? "A development node switches at once."
                      : "Nothing changes until the owner appends the generation on chain.");
    if (!authorize(&r, "Start the rotation?", code)) {
        return false;
    }
    Novakms__V1__PrepareRotationRequest request;
    novakms__v1__prepare_rotation_request__init(&request);
    request.generation = state->generation;
    request.pass = r.pass_field;
    request.permission = r.permission_field;
    request.scope = r.scope_field;
    *code = call_one(nodes, state->lead, "PrepareRotation", &request.base);
    return *code == CTL_DONE;
}

bool ctl_rotation_append(struct ctl_nodes *nodes, const struct ctl_rotation *state,
                         enum ctl_exit *code) {
    Novakms__V1__AppendGenerationRequest request = NOVAKMS__V1__APPEND_GENERATION_REQUEST__INIT;
    request.hash = ctl_backup_bytes((struct span){ state->entry.hash, sizeof(state->entry.hash) });
    *code = call_one(nodes, state->lead, "AppendGeneration", &request.base);
    return *code == CTL_DONE;
}

bool ctl_rotation_abandon(const struct ctl_options *o, struct ctl_nodes *nodes,
                          const struct ctl_rotation *state, enum ctl_exit *code) {
    struct request r = { .o = o, .state = state, .claim.right = ROTATION_ABANDON };
    struct ctl_node *holder = ctl_rotation_holder(nodes, &state->entry);
    add_entry(&r.claim, &state->entry);
    (void)fprintf(explanations(o),
                  "This abandons the prepared generation %" PRIu32 ". No key depends on it.\n"
                  "Cancel its transaction if one is waiting: once it is appended, the nodes "
                  "switch to it after all.\n\n",
                  state->generation);
    if (!authorize(&r, "Abandon the rotation?", code)) {
        return false;
    }
    Novakms__V1__GenerationEntry entry;
    Novakms__V1__AbandonRotationRequest request;
    novakms__v1__abandon_rotation_request__init(&request);
    write_entry(&r.claim.entries[0], &entry);
    request.entry = &entry;
    request.pass = r.pass_field;
    request.permission = r.permission_field;
    request.scope = r.scope_field;
    *code =
        call_one(nodes, holder != NULL ? holder : state->lead, "AbandonRotation", &request.base);
    return *code == CTL_DONE;
}

/* ---- Skipping ---- */

/* Accepts NULL for the response. A strict node has nothing to skip. */
static const Novakms__V1__GenerationEntry *find_missing(const rotation_view *view,
                                                        uint32_t number) {
    for (size_t i = 0; view != NULL && view->strict == NULL && i < view->n_missing; i++) {
        if (view->missing[i]->generation == number) {
            return view->missing[i];
        }
    }
    return NULL;
}

static bool is_skipped(const rotation_view *view, uint32_t number) {
    for (size_t i = 0; i < view->n_skipped; i++) {
        if (view->skipped[i] == number) {
            return true;
        }
    }
    return false;
}

/* Adds the entry to the claim, unless all nodes have skipped it. Returns false after an error message. */
static bool add_missing(const struct ctl_nodes *nodes, struct request *r, uint32_t number) {
    const Novakms__V1__GenerationEntry *missing = NULL;
    for (size_t i = 0; i < nodes->count && missing == NULL; i++) {
        missing = find_missing(ctl_node_rotation(&nodes->at[i]), number);
    }
    if (missing == NULL && is_skipped(r->state->view, number)) {
        return true;
    }
    if (missing == NULL) {
        ctl_complain("no node reports entry %" PRIu32
                     " as missing; see `novakmsctl rotate --status`.",
                     number);
        return false;
    }
    const struct generation_entry entry = ctl_entry_of(missing);
    const struct ctl_node *holder = ctl_rotation_holder(nodes, &entry);
    if (holder != NULL && r->state->is_forked) {
        ctl_complain("the cluster has forked, and %s has the secret of entry %" PRIu32
                     ", which may be real or an attacker's; follow "
                     "docs/operators/runbooks/generations.md.",
                     holder->server, number);
        return false;
    }
    if (holder != NULL) {
        ctl_complain("entry %" PRIu32
                     " is real: %s has its secret. Keep that node running until the "
                     "others have fetched it.",
                     number, holder->server);
        return false;
    }
    if (r->claim.entry_count == ROTATION_CLAIM_ENTRY_COUNT_MAX) {
        ctl_complain("one signature skips at most %u entries.", ROTATION_CLAIM_ENTRY_COUNT_MAX);
        return false;
    }
    add_entry(&r->claim, &entry);
    return true;
}

static enum ctl_exit read_skipped(const struct ctl_nodes *nodes, struct request *r) {
    bool is_named[GENERATION_MAX + 1] = { false };
    struct span list = text_setting(r->o->rotate.skip);
    struct span word = SPAN_EMPTY;
    bool is_valid = false;
    while (text_next(&list, &word)) {
        uint64_t number = 0;
        is_valid = bytes_parse_decimal(word, GENERATION_MAX, &number).err == E_OK && number > 0;
        if (!is_valid) {
            break;
        }
        is_named[number] = true;
    }
    if (!is_valid) {
        ctl_complain("--skip must be numbers from 1 to %u, separated by commas.", GENERATION_MAX);
        return CTL_USAGE;
    }
    for (uint32_t number = 1; number <= GENERATION_MAX; number++) {
        if (is_named[number] && !add_missing(nodes, r, number)) {
            return CTL_OTHER;
        }
    }
    return CTL_DONE;
}

static void explain_skip(const struct request *r) {
    FILE *out = explanations(r->o);
    (void)fprintf(out, "This makes the nodes serve without the secret of:\n\n");
    for (size_t i = 0; i < r->claim.entry_count; i++) {
        char hash[HEX_TEXT_BYTES(GENERATION_HASH_BYTES)];
        hex_encode((struct span){ r->claim.entries[i].hash, GENERATION_HASH_BYTES }, hash);
        (void)fprintf(out, "    entry %" PRIu32 ", hash 0x%s\n", r->claim.entries[i].number, hash);
    }
    (void)fprintf(
        out,
        "\nSkip only an entry that was a mistake. If it was a real generation, everything "
        "under it is lost:\nits derived keys, its versions of named keys with their funds "
        "and ciphertexts, and its backups.\nNew keys and backups then use generation %" PRIu32
        " again, which older shares can open.\nFirst ask the custodians for shares with "
        "that hash, and look for a node that does not respond.\n\n",
        r->state->newest);
}

/* A node that is out of service may not hear from the others, so each gets the request. */
static enum ctl_exit send_skip(struct ctl_nodes *nodes, const struct rotation_claim *claim,
                               const ProtobufCMessage *request) {
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        bool is_concerned = false;
        for (size_t k = 0; k < claim->entry_count; k++) {
            is_concerned = is_concerned || find_missing(view, claim->entries[k].number) != NULL;
        }
        if (is_concerned) {
            CTL_TRY(call_one(nodes, &nodes->at[i], "SkipGenerations", request));
        }
    }
    return CTL_DONE;
}

bool ctl_rotation_skip(const struct ctl_options *o, struct ctl_nodes *nodes,
                       const struct ctl_rotation *state, enum ctl_exit *code) {
    struct request r = { .o = o, .state = state, .claim.right = ROTATION_SKIP };
    *code = read_skipped(nodes, &r);
    if (*code != CTL_DONE || r.claim.entry_count == 0) {
        return *code == CTL_DONE;
    }
    explain_skip(&r);
    if (!authorize(&r, "Skip, and accept that loss?", code)) {
        return false;
    }
    Novakms__V1__GenerationEntry entries[ROTATION_CLAIM_ENTRY_COUNT_MAX];
    Novakms__V1__GenerationEntry *list[ROTATION_CLAIM_ENTRY_COUNT_MAX];
    for (size_t i = 0; i < r.claim.entry_count; i++) {
        write_entry(&r.claim.entries[i], &entries[i]);
        list[i] = &entries[i];
    }
    Novakms__V1__SkipGenerationsRequest request = NOVAKMS__V1__SKIP_GENERATIONS_REQUEST__INIT;
    request.n_entries = r.claim.entry_count;
    request.entries = list;
    request.pass = r.pass_field;
    *code = send_skip(nodes, &r.claim, &request.base);
    return *code == CTL_DONE;
}
