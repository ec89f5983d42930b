/* SPDX-License-Identifier: Apache-2.0 */
/* Quotes the words of the commands that novakmsctl prints. Any thread. */
#pragma once

#include <stdio.h>

/* Writes text as one word for a shell. Control characters are escaped within $'...', so the word stays on its line
 * and cannot act on a terminal. */
void ctl_print_word(FILE *out, const char *text);
