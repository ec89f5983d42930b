/* SPDX-License-Identifier: Apache-2.0 */
/* The part of app check that compares who controls an application on AppRegistry, and which code has access to it,
 * with what its owner expects. One thread. */
#pragma once

#include "novakmsctl/commands/app/document.h"

struct ctl_access {
    /* The caller sets these. The callback borrows a message of whole sentences. */
    void *ctx;
    void (*problem_cb)(void *ctx, const char *message);

    struct wallet owner; /* On chain. Zero until it has been read. */
    uint64_t delay_s;
    bool may_be_stolen; /* A problem concerns the owner, the delay or a foreign grant. */
    size_t grant_count; /* Those in effect for the expected hosts. */
};

/* Reads the chain, and the images that are the command's operands. *o must name the document's cluster. Prints
 * warnings and errors. A problem is no error. */
enum ctl_exit ctl_access_check(const struct ctl_options *o, const struct ctl_document *doc,
                               struct ctl_access *access);
