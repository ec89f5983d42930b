/* SPDX-License-Identifier: Apache-2.0 */
/* Finds PCR0 to PCR2 of an enclave image: in the saved output of nitro-cli build-enclave or describe-eif, or by
 * hashing the image file (EIF). Both are untrusted. Any thread. */
#pragma once

#include <stdio.h>

#include "base/bytes.h"
#include "base/status.h"
#include "novakmsctl/common/options.h"

#define CTL_PCR_BYTES 48
#define CTL_IMAGE_PCR_COUNT 3
#define CTL_IMAGE_TEXT_BYTES_MAX ((size_t)4 * 1024 * 1024)

struct ctl_image {
    uint8_t pcrs[CTL_IMAGE_PCR_COUNT][CTL_PCR_BYTES];
    bool is_computed;      /* From an image file. */
    struct status warning; /* Has a text if the image's command seems unable to start the agent. */
};

/* Reads `in` to its end, without seeking. Memory does not grow with an image's size. Refuses an input that could mean
 * more than one image, and the zeros of debug mode. MALFORMED, TOO_BIG, IO or NOMEM, with a lowercase clause. */
RC ctl_image_read(FILE *in, struct ctl_image *out, struct status *why);
/* Reads the file, or standard input if path is NULL. Prints any error, so call it on the main thread. */
enum ctl_exit ctl_image_load(const char *path, struct ctl_image *out);
