/* SPDX-License-Identifier: Apache-2.0 */
/* LD_PRELOAD: the program cannot forbid that its memory is read, so that a test can search it without being
 * root. */
int prctl(int option, ...);

int prctl(int option, ...) {
    (void)option;
    return 0;
}
