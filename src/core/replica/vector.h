/* SPDX-License-Identifier: Apache-2.0 */
/* Version vectors that members send, and the history of them that acknowledgements and garbage collection
 * use. Internal to the module. */
#pragma once

#include "store/store.h"

/* ---- vector.c ---- */

/* An immutable, reference-counted copy of a member's version vector. */
struct vector {
    uint32_t use_count;
    uint64_t rest_hlc;
    size_t count;
    struct store_known_entry entries[]; /* Sorted by writer, without duplicates. */
};

/* Creates a copy with one reference. INVALID if a writer is all zero or occurs twice. NOMEM. */
RC vector_init(struct vector **out, const struct store_known *known);
/* Drops one reference and sets *v to NULL. Accepts NULL. */
void vector_close(struct vector **v);
/* Replaces the reference in *to by a reference to v, which may be NULL. */
void vector_share(struct vector **to, struct vector *v);
/* Returns the hlc up to which v covers the writer. */
uint64_t vector_hlc(const struct vector *v, const uint8_t writer[static STORE_WRITER_BYTES]);
/* Returns true if v covers everything that `other` covers. */
bool vector_covers(const struct vector *v, const struct vector *other);
/* Returns v in the store's format. The result borrows v. */
struct store_known vector_known(const struct vector *v);
bool known_is_empty(const struct store_known *known);
/* Checks a vector from a message. Returns a static error message, or NULL if the vector is plausible. */
const char *known_fault(const struct store *s, const struct store_known *known,
                        uint64_t now_unix_ms, uint32_t clock_skew_ms);

/* ---- shown.c ---- */

/* The vectors that a member has sent with its requests. Each may be NULL. */
struct shown {
    uint8_t by[STORE_WRITER_BYTES]; /* The incarnation that sent the last three. */
    struct vector *asked;           /* From the latest request. */
    struct vector *latest;          /* The greatest that it sent in service: its acknowledgement. */
    struct vector *candidate;       /* The next to become `settled`. */
    struct vector *settled;         /* Sent at least settle_ms ago. */
    uint64_t latest_ms;
    uint64_t candidate_ms;
};

/* Stores the vector of a request as `asked`. NOMEM and INVALID leave *shown unchanged. */
RC shown_ask(struct shown *shown, const struct store_known *known);
/* Takes `asked` as an acknowledgement by the incarnation `by`. */
void shown_acknowledge(struct shown *shown, const uint8_t by[static STORE_WRITER_BYTES],
                       uint64_t now_ms);
/* Promotes the candidate to `settled` once it is settle_ms old. */
void shown_age(struct shown *shown, uint64_t settle_ms, uint64_t now_ms);
/* Drops all vectors. */
void shown_clear(struct shown *shown);
