/* SPDX-License-Identifier: Apache-2.0 */
/* Protects the descriptors of standard input, output and error. */
#pragma once

/* Opens /dev/null on each of the three descriptors that is closed. Otherwise the next file or
 * socket would get that number and receive the program's output, and libuv would abort when it
 * closes such a descriptor. Call it at the start of main. */
void fds_fill_standard(void);
