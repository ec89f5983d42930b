/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and converts the voter set that members exchange (Council in peer.proto). */
#include "cluster/message.h"

_Static_assert(sizeof(struct voter) == WALLET_BYTES + STORE_WRITER_BYTES,
               "a voter is as it is on the wire");

/* Empty, or one voter. */
static bool voter_in(ProtobufCBinaryData in, struct voter *out) {
    if (in.len == sizeof(*out)) {
        memcpy(out, in.data, sizeof(*out));
    }
    return in.len == 0 || in.len == sizeof(*out);
}

bool peer_voter_set_in(const Novakms__V1__Council *in, struct voter_set *out, struct status *why) {
    *out = (struct voter_set){ 0 };
    if (in == NULL) {
        return true;
    }
    size_t count = in->seats.len / sizeof(out->voters[0]);
    if (count > VOTER_COUNT_MAX || in->seats.len % sizeof(out->voters[0]) != 0) {
        status_set(
            why, STATUS_INVALID_ARGUMENT,
            "state.council.seats: has %zu bytes; it must have 36 for each of at most %u voters",
            in->seats.len, VOTER_COUNT_MAX);
        return false;
    }
    if (!voter_in(in->changed, &out->changed) || !voter_in(in->next, &out->next) ||
        !voter_in(in->wanted, &out->wanted)) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "state.council: changed, next and wanted must have 36 bytes, or none");
        return false;
    }
    if (count > 0) {
        memcpy(out->voters, in->seats.data, in->seats.len);
    }
    out->is_told = true;
    out->count = (uint32_t)count;
    out->number = in->number;
    out->lineage = in->lineage;
    out->pulled = in->pulled;
    out->promised = in->promised;
    out->accepted = in->accepted;
    out->is_mixed = in->mixed;
    out->return_phase = in->return_phase;
    if (!voter_set_is_valid(out)) {
        status_set(
            why, STATUS_INVALID_ARGUMENT,
            "state.council: seats must be in ascending order, and leave space for the next change");
        return false;
    }
    return true;
}

static ProtobufCBinaryData voter_out(const struct voter *voter) {
    static const struct voter none;
    const struct span bytes = { (const uint8_t *)voter, sizeof(*voter) };
    bool is_none = span_equal(bytes, (struct span){ (const uint8_t *)&none, sizeof(none) });
    return (ProtobufCBinaryData){ is_none ? 0 : sizeof(*voter), (uint8_t *)(uintptr_t)voter };
}

void peer_voter_set_out(const struct voter_set *voter_set, Novakms__V1__Council *out) {
    novakms__v1__council__init(out);
    out->number = voter_set->number;
    out->lineage = voter_set->lineage;
    out->seats = (ProtobufCBinaryData){ voter_set->count * sizeof(voter_set->voters[0]),
                                        (uint8_t *)(uintptr_t)voter_set->voters };
    out->changed = voter_out(&voter_set->changed);
    out->pulled = voter_set->pulled;
    out->promised = voter_set->promised;
    out->accepted = voter_set->accepted;
    out->mixed = voter_set->is_mixed;
    out->return_phase = voter_set->return_phase;
    out->next = voter_out(&voter_set->next);
    out->wanted = voter_out(&voter_set->wanted);
}
