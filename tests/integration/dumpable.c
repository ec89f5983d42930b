/* SPDX-License-Identifier: Apache-2.0 */
/* Preloaded by a test that searches a program's memory for keys: without it only a tracer with privileges
 * can read that. */
#include <stdarg.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

int prctl(int option, ...) {
    va_list args;
    va_start(args, option);
    unsigned long value = va_arg(args, unsigned long);
    va_end(args);
    return option == PR_SET_DUMPABLE ? 0 : (int)syscall(SYS_prctl, option, value, 0L, 0L, 0L);
}
