/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes individual protobuf fields in place. It serves checks of requests, and the few messages of gRPC itself
 * (reflection, health, status), which are little more than nested strings. No I/O, no heap; any
 * thread. */
#pragma once

#include "base/bytes.h"

/* Returns true if message is a sequence of complete fields. */
bool fields_are_whole(struct span message);
/* Finds the next length-delimited field with that number, points *out at its value, and advances
 * *message past it. Returns false at the end of the message or at a malformed field. */
bool fields_next(struct span *message, uint32_t number, struct span *out);
/* Returns the last such field, which is the one that counts for a non-repeated field. Empty if
 * there is none. */
struct span fields_last(struct span message, uint32_t number);

/* These append one field. TOO_BIG. */
RC fields_write(struct writer *out, uint32_t number, struct span bytes);
RC fields_write_number(struct writer *out, uint32_t number, uint64_t value);
/* Turns the bytes from offset `from` to out->len into the value of a field. TOO_BIG. */
RC fields_wrap(struct writer *out, uint32_t number, size_t from);
