/* SPDX-License-Identifier: Apache-2.0 */
/* The input of fuzz_methods is a text with one call or event on each line. Words that make no sense are ignored.
 *
 *   app KmsService_Put key=a value=0x00ff*100
 *   app KmsService_BatchGet keys=a keys=b wrote=$stamp seen{ hlc=1 writer=w*16 }
 *
 * A call names its caller, its method, and the fields of its request. A value is a decimal number, a text, 0x and hex,
 * or a variable. After a value, *N repeats or cuts it to N bytes, and ^N then changes byte N. The field `raw` adds
 * bytes without a tag. Each field of a response becomes a variable, such as $stamp and $stamp.hlc.
 *
 * fuzz_methods.c has the callers, the events and some more variables. One thread. */
#pragma once

#include "dispatch/table.h"

#define SCRIPT_LINE_COUNT_MAX 48
#define SCRIPT_DEPTH_MAX 6
#define SCRIPT_COUNT(array) (sizeof(array) / sizeof((array)[0]))

struct script_method {
    const char *name;
    const ProtobufCServiceDescriptor
        *service; /* NULL: the transport answers, and no handler exists. */
    const struct method_row *row;
};

/* Every method in proto/. */
extern const struct script_method script_methods[];
extern const size_t script_method_count;

/* Removes the next word from *line and returns it. It is empty at the end. */
struct span script_word(struct span *line);
/* Returns the number that the first digits of text form, modulo 2^64. */
uint64_t script_number(struct span text);
/* Returns the method, or NULL unless it has a handler. */
const struct script_method *script_find_method(struct span name);
/* Returns the type of the method's request. */
const ProtobufCMessageDescriptor *script_request_type(const struct script_method *method);
/* Returns the field that a word such as "key=a" or "seen{" names, or NULL. */
const ProtobufCFieldDescriptor *script_find_field(const ProtobufCMessageDescriptor *type,
                                                  struct span word);
/* Encodes the fields as protobuf. The result is borrowed until the next call. */
struct span script_encode(const ProtobufCMessageDescriptor *type, struct span fields);

/* Sets a variable to a copy of value. */
void script_set(const char *name, struct span value);
/* Returns a variable, which is empty if it is unset. Borrowed until script_forget. */
struct span script_get(struct span name);
/* Sets the variables for a packed response. */
void script_remember(const ProtobufCMessageDescriptor *type, struct span packed);
/* Unsets all variables. */
void script_forget(void);
