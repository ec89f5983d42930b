/* SPDX-License-Identifier: Apache-2.0 */
/* Single fields of protobuf messages, read and written in place: for the few messages of gRPC itself, which
 * are little more than nested strings. Pure, no heap, any thread. */
#pragma once

#include "base/bytes.h"

/* Whether message is a row of whole fields. */
bool fields_are_whole(struct span message);
/* Lends the next string or message with that number, and cuts *message after it. False when none is
 * left before its end, or before what is no field. */
bool fields_next(struct span *message, uint32_t number, struct span *out);
/* Lends the last one, which counts where a field is not repeated; empty without one. */
struct span fields_last(struct span message, uint32_t number);

/* Append a field. TOO_BIG. */
RC fields_write(struct writer *out, uint32_t number, struct span bytes);
RC fields_write_number(struct writer *out, uint32_t number, uint64_t value);
/* Makes a field of what was appended since out->len was `from`. TOO_BIG. */
RC fields_wrap(struct writer *out, uint32_t number, size_t from);
