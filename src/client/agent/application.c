/* SPDX-License-Identifier: Apache-2.0 */
/* Executes the application, with the agent's socket and the owner's secrets in its environment. */
#define _GNU_SOURCE /* environ, execvpe */
#include "agent/application.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/listeners.h"
#include "base/secret.h"

#define EXIT_CANNOT_RUN 126
#define EXIT_NOT_FOUND 127

/* Returns our environment without the agent's settings, with `socket_entry`, and with the entries in
 * `secrets` instead of the variables of the same names. Returns NULL if memory is exhausted. */
static char **make_environment(const struct agent_options *o, char *socket_entry, char *secrets,
                               size_t secrets_len) {
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **entries = calloc(count + AGENT_SECRET_COUNT_MAX + 2, sizeof(*entries));
    if (entries == NULL) {
        return NULL;
    }
    size_t kept_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!agent_is_setting(environ[i]) && !agent_is_secret(o, environ[i])) {
            entries[kept_count++] = environ[i];
        }
    }
    for (size_t at = 0; at < secrets_len; at += strlen(secrets + at) + 1) {
        entries[kept_count++] = secrets + at;
    }
    entries[kept_count] = socket_entry;
    return entries;
}

/* Moves the secrets out of the shared pages, which outlive the exec. Returns NULL without memory. */
static char *take_secrets(struct agent_secrets *secrets, size_t len) {
    char *copy = malloc(len + 1);
    if (copy == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < len; i++) {
        copy[i] = secrets->entries[i];
    }
    if (len > 0) {
        secret_wipe(secrets->entries, len);
    }
    return copy;
}

_Noreturn void agent_application_exec(const struct agent_options *o, const char *socket_path,
                                      struct agent_secrets *secrets) {
    char entry[sizeof(AGENT_SOCKET_VARIABLE) + AGENT_PATH_BYTES];
    (void)snprintf(entry, sizeof(entry), AGENT_SOCKET_VARIABLE "=%s", socket_path);
    const size_t secrets_len = secrets == NULL ? 0 : secrets->len;
    char *copy = take_secrets(secrets, secrets_len);
    char **entries = copy == NULL ? NULL : make_environment(o, entry, copy, secrets_len);
    if (entries != NULL) {
        (void)execvpe(o->command[0], o->command, entries);
    }
    int cause = errno;
    free(entries);
    secret_wipe(copy, copy == NULL ? 0 : secrets_len);
    free(copy);
    (void)fprintf(stderr, "novakms-agent: %s cannot be started: %s.\n", o->command[0],
                  strerror(cause));
    _exit(cause == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}
