/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the JSON responses of the AWS KMS API. They may hold plaintexts, so they are built in the request's
 * arena, which is wiped. No I/O. One thread, because of recipient.h. */
#pragma once

#include "aws_kms/request.h"

#define AWS_ERROR_BYTES (6 * STATUS_TEXT_BYTES + 128)

/* What the cluster has returned, as far as the operation needs it. The spans are borrowed. */
struct aws_result {
    enum named_key_type
        type;              /* aws_request_fit has accepted it, unless the request names no key. */
    struct span plaintext; /* Or the bytes of GenerateRandom. */
    struct span ciphertext;
    struct span signature; /* Or the MAC, as the node returns it. */
    struct span public_key;
    uint32_t mac_version; /* That has verified the MAC. */
    uint32_t newest_version;
    uint32_t lowest_enabled_version;
    uint64_t created_unix_ms;
};

/* Writes the response to any request but a list. For Verify, it verifies the signature first. INVALID with
 * *error; MALFORMED for a result that does not fit its type; NOMEM; CRYPTO. */
RC aws_response_write(const struct aws_request *request, const struct aws_result *result,
                      struct span *out, struct aws_error *error);
/* Writes the page of these valid names that ListKeys or ListAliases asks for. NOMEM. */
RC aws_response_list(const struct aws_request *request, const struct span *names, size_t name_count,
                     struct span *out);
/* Writes an error's body into buffer, and returns it. */
struct span aws_response_error(const struct aws_error *error,
                               uint8_t buffer[static AWS_ERROR_BYTES]);
