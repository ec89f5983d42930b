/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the small subset of DER (X.690) that this project's certificates need. Any
 * thread. */
#pragma once

#include "base/bytes.h"

#define DER_BOOLEAN 0x01
#define DER_INTEGER 0x02
#define DER_BIT_STRING 0x03
#define DER_OCTET_STRING 0x04
#define DER_OID 0x06
#define DER_UTC_TIME 0x17
#define DER_GENERALIZED_TIME 0x18
#define DER_SEQUENCE 0x30
/* A certificate's extensions (RFC 5280, section 4.1). */
#define DER_EXTENSIONS 0xa3
/* GeneralName's choices (RFC 5280, section 4.2.1.6). */
#define DER_DNS_NAME 0x82
#define DER_IP_ADDRESS 0x87

/* Reads the next element, which must have this tag; *content points into the input. MALFORMED for
 * another tag, or for a length that is not minimal or takes more than two bytes; TRUNCATED. */
RC der_read(struct reader *r, uint8_t tag, struct span *content);
/* Appends an element. TOO_BIG if content is longer than 65535 bytes or does not fit. */
RC der_write(struct writer *w, uint8_t tag, struct span content);
