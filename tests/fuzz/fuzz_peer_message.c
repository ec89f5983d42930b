/* SPDX-License-Identifier: Apache-2.0 */
/* What a member may send, unpacked as the node does and taken in: the first byte says which
 * message. */
#include "cluster/message_vote.h"
#include "features/rotation/report.h"
#include "fuzz.h"

#define MEMORY_BYTES_MAX ((size_t)1 << 20)

static const struct peer_limits limits = { 8, 8 };

static void *take(void *arena, size_t size) {
    return arena_take(arena, size);
}

static void give_back(void *arena, void *ptr) {
    (void)arena;
    (void)ptr;
}

static void check_known(const struct store_known *known) {
    ASSERT(known->count <= limits.known_count_max);
    for (size_t i = 1; i < known->count; i++) {
        const struct span a = { known->entries[i - 1].writer, STORE_WRITER_BYTES };
        const struct span b = { known->entries[i].writer, STORE_WRITER_BYTES };
        ASSERT(span_compare(a, b) < 0);
    }
}

/* A request that was taken in can be sent, and is the same when it arrives. */
static void check_request(const Novakms__V1__PullRequest *in, struct arena *arena) {
    struct replica_request request;
    struct status why = { 0 };
    if (!peer_pull_request_in(in, &limits, arena, &request, &why)) {
        ASSERT(why.code != STATUS_OK && why.text[0] != '\0');
        return;
    }
    check_known(&request.known);
    ASSERT(request.heard_count <= REPLICA_HEARD_COUNT_MAX);
    Novakms__V1__PullRequest *out = NULL;
    struct replica_request again;
    if (peer_pull_request_out(&request, arena, &out).err != E_OK) {
        return;
    }
    if (peer_pull_request_in(out, &limits, arena, &again, &why)) {
        ASSERT(again.known.count == request.known.count && again.since == request.since);
        ASSERT(again.heard_count == request.heard_count);
    } else {
        ASSERT(why.code == STATUS_RESOURCE_EXHAUSTED);
    }
}

static void check_page(const Novakms__V1__PullResponse *in, struct arena *arena) {
    struct peer_page page;
    struct status why = { 0 };
    if (!peer_page_in(in, &limits, arena, &page, &why)) {
        ASSERT(why.code != STATUS_OK && why.text[0] != '\0');
        return;
    }
    check_known(&page.page.known);
    check_known(&page.page.floor);
    ASSERT(page.count <= limits.record_count_max);
    for (size_t i = 0; i < page.count; i++) {
        const struct store_remote *record = &page.records[i].remote;
        volatile uint8_t last = 0; /* What it lends can be read. */
        last = record->key.len > 0 ? record->key.ptr[record->key.len - 1] : last;
        last =
            record->ciphertext.len > 0 ? record->ciphertext.ptr[record->ciphertext.len - 1] : last;
    }
}

static void check_digests(const Novakms__V1__GetDigestResponse *in, struct arena *arena) {
    struct peer_digests digests;
    struct status why = { 0 };
    if (!peer_digests_in(in, &limits, arena, &digests, &why)) {
        ASSERT(why.code != STATUS_OK && why.text[0] != '\0');
        return;
    }
    check_known(&digests.known);
    ASSERT(digests.count <= REPLICA_DIGEST_APP_COUNT_MAX);
    for (size_t i = 1; i < digests.count; i++) {
        ASSERT(digests.digests[i - 1].app_id < digests.digests[i].app_id);
    }
}

static bool is_genuine_cb(void *ctx, const struct store_remote *record, struct arena *arena) {
    (void)ctx, (void)arena;
    return record->ciphertext.ptr[record->ciphertext.len - 1] != 0;
}

static void check_proposal(const struct consensus_proposal *p) {
    ASSERT(p->key.len > 0 && p->key.len <= STORE_KEY_BYTES_MAX);
    ASSERT(p->parent_hlc < p->version.hlc && p->version.hlc <= p->ballot);
}

/* The same bytes are read as a request and as a response. */
static void check_vote(struct span bytes, ProtobufCAllocator *allocator, struct arena *arena) {
    static const struct peer_vote_check check = { 64, is_genuine_cb, NULL };
    struct consensus_request request;
    struct consensus_response response;
    struct status why = { 0 };
    const Novakms__V1__VoteRequest *asked =
        novakms__v1__vote_request__unpack(allocator, bytes.len, bytes.ptr);
    bool is_good = asked != NULL && peer_vote_request_in(asked, &check, arena, &request, &why);
    for (size_t i = 0; is_good && i < request.ask_count; i++) {
        if (request.asks[i].phase == CONSENSUS_ACCEPT) {
            check_proposal(&request.asks[i].proposal);
        }
    }
    const Novakms__V1__VoteResponse *told =
        novakms__v1__vote_response__unpack(allocator, bytes.len, bytes.ptr);
    is_good = told != NULL && peer_vote_response_in(told, &check, arena, &response, &why);
    for (size_t i = 0; is_good && i < response.handover.count; i++) {
        check_proposal(&response.handover.proposals[i]);
    }
}

static void check_report(struct span bytes, ProtobufCAllocator *allocator) {
    static struct rotation_report report;
    struct status why = { 0 };
    const Novakms__V1__GetRotationResponse *in =
        novakms__v1__get_rotation_response__unpack(allocator, bytes.len, bytes.ptr);
    if (in == NULL || !rotator_report_in(in, &report, &why)) {
        ASSERT(in == NULL || why.text[0] != '\0');
        return;
    }
    ASSERT(report.held_count == in->n_held && !report.is_skipped[0]);
    for (size_t i = 0; i < report.held_count; i++) {
        const struct rotation_held *held = &report.held[i];
        ASSERT(held->entry.number >= 1 && held->entry.number <= GENERATION_MAX);
        ASSERT(rotation_report_holds(&report, held->entry.hash) == held);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) {
        return 0;
    }
    struct arena arena;
    arena_init(&arena, MEMORY_BYTES_MAX);
    ProtobufCAllocator allocator = { take, give_back, &arena };
    if (data[0] >= 0xc0) {
        check_report((struct span){ data + 1, size - 1 }, &allocator);
    } else if (data[0] >= 0x80) {
        check_vote((struct span){ data + 1, size - 1 }, &allocator, &arena);
    } else if (data[0] % 3 == 0) {
        const Novakms__V1__PullRequest *in =
            novakms__v1__pull_request__unpack(&allocator, size - 1, data + 1);
        if (in != NULL) {
            check_request(in, &arena);
        }
    } else if (data[0] % 3 == 1) {
        const Novakms__V1__PullResponse *in =
            novakms__v1__pull_response__unpack(&allocator, size - 1, data + 1);
        if (in != NULL) {
            check_page(in, &arena);
        }
    } else {
        const Novakms__V1__GetDigestResponse *in =
            novakms__v1__get_digest_response__unpack(&allocator, size - 1, data + 1);
        if (in != NULL) {
            check_digests(in, &arena);
        }
    }
    arena_close(&arena);
    return 0;
}
