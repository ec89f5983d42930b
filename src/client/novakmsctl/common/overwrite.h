/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a command's output from destroying a file that cannot be recreated. A key file in use, an identity, a
 * share and a backup are never replaced. A file that may be a key, or may be an application's data, is copied
 * first. Files are recognized by their content, so the spelling of a path does not matter. One thread. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"
#include "novakmsctl/common/options.h"

/* What the caller knows about the new content. */
enum ctl_content {
    CTL_CONTENT_RESULT,
    CTL_CONTENT_OF_EMPTY_INPUT, /* Probably a mistake, so any old file is copied. */
    CTL_CONTENT_TLS_KEY,        /* A short-lived key, whose predecessor is not copied. */
};

/* Call this before `content` replaces whatever is at path. Copies the old file (keep.h) and warns, if it may be
 * needed. The file must not be replaced after an error, which sets *why. EXISTS: it is protected; IO: it could
 * not be copied. */
RC ctl_prepare_overwrite(const struct ctl_options *o, const char *path, struct span content,
                         enum ctl_content what, struct status *why);
