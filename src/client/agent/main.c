/* SPDX-License-Identifier: Apache-2.0 */
/* The entry point of novakms-agent (novakms-agent.1). */
#include <stdio.h>

#include "agent/parent.h"
#include "base/fds.h"

#define EXIT_USAGE 2

int main(int argc, char *argv[]) {
    fds_fill_standard();
    struct agent_options options;
    struct status why = { 0 };
    int code = EXIT_USAGE;
    struct rc rc = agent_options_parse(&options, argc, argv, &why);
    if (rc.err == E_OK && options.is_answered) {
        return fflush(stdout) == 0 ? 0 : 1;
    }
    if (rc.err == E_OK) {
        code = AGENT_EXIT_NOT_STARTED;
        rc = agent_parent_run(&options, &code, &why);
    }
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        (void)fprintf(stderr, "novakms-agent: %s\n", why.text);
    }
    return code;
}
