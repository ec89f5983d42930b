/* SPDX-License-Identifier: Apache-2.0 */
/* Standard input, output and error. */
#pragma once

/* Opens /dev/null in place of each of the three that is closed. Otherwise the next file or socket would
 * take its place, and get what is printed; and libuv ends the process when it is to close one there.
 * At the begin of main. */
void fds_fill_standard(void);
