/* SPDX-License-Identifier: Apache-2.0 */
/* Executes the application, with the agent's socket in its environment. */
#define _GNU_SOURCE /* environ, execvpe */
#include "agent/application.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/listeners.h"

#define EXIT_CANNOT_RUN 126
#define EXIT_NOT_FOUND 127

/* Returns our environment without the agent's settings and with `added`, or NULL if memory is
 * exhausted. */
static char **make_environment(char *added) {
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **entries = calloc(count + 2, sizeof(*entries));
    if (entries == NULL) {
        return NULL;
    }
    size_t kept_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!agent_is_setting(environ[i])) {
            entries[kept_count++] = environ[i];
        }
    }
    entries[kept_count] = added;
    return entries;
}

_Noreturn void agent_application_exec(char *const command[], const char *socket_path) {
    char entry[sizeof(AGENT_SOCKET_VARIABLE) + AGENT_PATH_BYTES];
    (void)snprintf(entry, sizeof(entry), AGENT_SOCKET_VARIABLE "=%s", socket_path);
    char **entries = make_environment(entry);
    if (entries != NULL) {
        (void)execvpe(command[0], command, entries);
    }
    int cause = errno;
    free(entries);
    (void)fprintf(stderr, "novakms-agent: %s cannot be started: %s.\n", command[0],
                  strerror(cause));
    _exit(cause == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}
