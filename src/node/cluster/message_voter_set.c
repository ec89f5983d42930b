/* SPDX-License-Identifier: Apache-2.0 */
/* Who counts, as members tell each other. */
#include "cluster/message.h"

_Static_assert(sizeof(struct replica_seat) == WALLET_BYTES + STORE_WRITER_BYTES,
               "a seat is as it is on the wire");

/* Empty, or one seat. */
static bool seat_in(ProtobufCBinaryData in, struct replica_seat *out) {
    if (in.len == sizeof(*out)) {
        memcpy(out, in.data, sizeof(*out));
    }
    return in.len == 0 || in.len == sizeof(*out);
}

bool peer_council_in(const Novakms__V1__Council *in, struct replica_council *out,
                     struct status *why) {
    *out = (struct replica_council){ 0 };
    if (in == NULL) {
        return true;
    }
    size_t count = in->seats.len / sizeof(out->seats[0]);
    if (count > REPLICA_SEAT_COUNT_MAX || in->seats.len % sizeof(out->seats[0]) != 0) {
        status_set(
            why, STATUS_INVALID_ARGUMENT,
            "state.council.seats: has %zu bytes; it must have 36 for each of at most %u seats",
            in->seats.len, REPLICA_SEAT_COUNT_MAX);
        return false;
    }
    if (!seat_in(in->changed, &out->changed) || !seat_in(in->next, &out->next) ||
        !seat_in(in->wanted, &out->wanted)) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "state.council: changed, next and wanted must have 36 bytes, or none");
        return false;
    }
    if (count > 0) {
        memcpy(out->seats, in->seats.data, in->seats.len);
    }
    out->is_told = true;
    out->count = (uint32_t)count;
    out->number = in->number;
    out->pulled = in->pulled;
    out->promised = in->promised;
    out->accepted = in->accepted;
    out->is_mixed = in->mixed;
    if (!replica_council_is_sane(out)) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "state.council: its seats must grow, and leave room for the next change");
        return false;
    }
    return true;
}

static ProtobufCBinaryData seat_out(const struct replica_seat *seat) {
    static const struct replica_seat none;
    const struct span bytes = { (const uint8_t *)seat, sizeof(*seat) };
    bool is_none = span_equal(bytes, (struct span){ (const uint8_t *)&none, sizeof(none) });
    return (ProtobufCBinaryData){ is_none ? 0 : sizeof(*seat), (uint8_t *)(uintptr_t)seat };
}

void peer_council_out(const struct replica_council *council, Novakms__V1__Council *out) {
    novakms__v1__council__init(out);
    out->number = council->number;
    out->seats = (ProtobufCBinaryData){ council->count * sizeof(council->seats[0]),
                                        (uint8_t *)(uintptr_t)council->seats };
    out->changed = seat_out(&council->changed);
    out->pulled = council->pulled;
    out->promised = council->promised;
    out->accepted = council->accepted;
    out->mixed = council->is_mixed;
    out->next = seat_out(&council->next);
    out->wanted = seat_out(&council->wanted);
}
