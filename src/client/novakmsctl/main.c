/* SPDX-License-Identifier: Apache-2.0 */
/* The entry point of novakmsctl (novakmsctl.1). */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/fds.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"

/* Keys pass through this process, so core dumps are disabled. Best effort: it may not be
 * permitted. */
static void forbid_core_dumps(void) {
    const struct rlimit none = { 0, 0 };
    (void)setrlimit(RLIMIT_CORE, &none);
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
}

/* Using a closed stdin or stdout must be an error, not an empty value or lost output. The
 * replacement is therefore opened in the wrong direction. */
static void fill_closed(void) {
    static const int flags[] = { [STDIN_FILENO] = O_WRONLY, [STDOUT_FILENO] = O_RDONLY };
    for (int fd = STDIN_FILENO; fd <= STDOUT_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            (void)open("/dev/null", flags[fd]); /* Gets fd, the lowest free descriptor. */
        }
    }
    fds_fill_standard();
}

int main(int argc, char *argv[]) {
    fill_closed();
    forbid_core_dumps();
    (void)signal(SIGPIPE, SIG_IGN); /* A closed pipe becomes a write error with a message. */
    ctl_json_init();
    struct ctl_options options;
    enum ctl_exit code = CTL_DONE;
    if (ctl_options_parse(&options, argc, argv, &code)) {
        code = ctl_run(&options);
    }
    return (int)ctl_finish(code);
}
