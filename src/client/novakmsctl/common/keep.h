/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a copy of a file that is about to be replaced. One thread. */
#pragma once

#include <limits.h>

#include "base/err.h"

/* Copies the regular file at path, after resolving links, to FILE.kept-N with the lowest N that is free, and
 * flushes the copy to disk. The copy has the file's mode, and its owner and group if the caller may set them.
 * An earlier copy with the same content is used instead; no file is ever changed. kept receives the copy's
 * path. IO, with errno set; no new file remains then. */
RC ctl_keep_copy(const char *path, char kept[static PATH_MAX]);
