/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the command of an enclave image, and the mistakes that keep AWS's init from starting the agent with it. It reads
 * uncompressed ramdisks, and otherwise the Docker settings that nitro-cli puts into the metadata. No PCR covers those, so
 * the result is only advice. Input that it cannot read is no error. Any thread. */
#pragma once

#include <jansson.h>

#include "base/bytes.h"
#include "base/status.h"

#define CTL_ENTRY_TEXT_BYTES 2048

/* Zero it before its first use. It owns no memory. */
struct ctl_entry_point {
    char command[CTL_ENTRY_TEXT_BYTES]; /* One word on each line. Longer commands are cut off. */
    /* The paths of agents and application files, each on a line and without the leading slash. */
    char paths[CTL_ENTRY_TEXT_BYTES];
    bool is_from_ramdisk;
    bool lacks_paths; /* A ramdisk could not be read, or `paths` is full. */
    bool drops_agent; /* Its ENTRYPOINT has the agent, but it has a CMD too. */
    bool has_workdir; /* Other than /. */

    /* The position in the current ramdisk. */
    uint8_t header[CTL_ENTRY_TEXT_BYTES]; /* With the file's name. */
    size_t header_len;
    size_t header_bytes;    /* 0: the rest of the ramdisk is ignored. */
    uint64_t content_bytes; /* What remains of the current file, with its padding. */
    bool is_in_command;
};

/* Call the first before each ramdisk, and the second with its bytes, in pieces of any size. */
void ctl_entry_point_begin_ramdisk(struct ctl_entry_point *e);
void ctl_entry_point_read_ramdisk(struct ctl_entry_point *e, struct span bytes);
/* Reads the image's metadata, which may be NULL. */
void ctl_entry_point_read_metadata(struct ctl_entry_point *e, const json_t *metadata);
/* Sets *warning to printable sentences, or leaves it unchanged if it finds no mistake. */
void ctl_entry_point_check(const struct ctl_entry_point *e, struct status *warning);
