/* SPDX-License-Identifier: Apache-2.0 */
/* Executes the application, with the agent's socket and the owner's secrets in its environment. */
#define _GNU_SOURCE /* asprintf, environ, execvpe */
#include "agent/application.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/secret.h"
#include "base/text.h"

#define EXIT_CANNOT_RUN 126
#define EXIT_NOT_FOUND 127
#define EXPORT_COUNT_MAX 4

/* The variables that the agent sets, as "NAME=value". The entries are owned. */
struct exports {
    char *at[EXPORT_COUNT_MAX];
    size_t count;
};

static RC add_export(struct exports *exports, const char *name, const char *value,
                     const char *suffix) {
    ASSERT(exports->count < EXPORT_COUNT_MAX);
    ENSURE(asprintf(&exports->at[exports->count], "%s=%s%s", name, value, suffix) >= 0, NOMEM);
    exports->count++;
    return OK;
}

/* Adds 127.0.0.1 to the variable `name`, which defaults to the variable `other`. */
static RC exempt_loopback(struct exports *exports, const char *name, const char *other) {
    const char *hosts = text_variable(text_variable(name) != NULL ? name : other);
    hosts = hosts == NULL ? "127.0.0.1" : hosts;
    bool is_exempt = strcmp(hosts, "*") == 0;
    struct span list = span_str(hosts);
    for (struct span host = SPAN_EMPTY; !is_exempt && text_next(&list, &host);) {
        is_exempt = text_is(host, "127.0.0.1");
    }
    return add_export(exports, name, hosts, is_exempt ? "" : ",127.0.0.1");
}

static RC make_exports(const struct agent_listeners *listeners, struct exports *out) {
    TRY(add_export(out, AGENT_SOCKET_VARIABLE, listeners->path, ""));
    if (listeners->ports[AGENT_LISTENER_AWS] == 0) {
        return OK;
    }
    char port[sizeof("65535")];
    (void)snprintf(port, sizeof(port), "%u", (unsigned)listeners->ports[AGENT_LISTENER_AWS]);
    TRY(add_export(out, AGENT_AWS_VARIABLE, "http://127.0.0.1:", port));
    /* An SDK that obeys http_proxy even for loopback would send plaintexts to the proxy. */
    TRY(exempt_loopback(out, "no_proxy", "NO_PROXY"));
    return exempt_loopback(out, "NO_PROXY", "no_proxy");
}

static bool is_exported(const struct exports *exports, const char *entry) {
    for (size_t i = 0; i < exports->count; i++) {
        if (strncmp(entry, exports->at[i], strcspn(exports->at[i], "=") + 1) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns our environment without the agent's settings, and with the entries in `exports` and `secrets`
 * instead of the variables of the same names. Returns NULL if memory is exhausted. */
static char **make_environment(const struct agent_options *o, const struct exports *exports,
                               char *secrets, size_t secrets_len) {
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **entries =
        calloc(count + AGENT_SECRET_COUNT_MAX + EXPORT_COUNT_MAX + 1, sizeof(*entries));
    if (entries == NULL) {
        return NULL;
    }
    size_t kept_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!agent_is_setting(environ[i]) && !agent_is_secret(o, environ[i]) &&
            !is_exported(exports, environ[i])) {
            entries[kept_count++] = environ[i];
        }
    }
    for (size_t at = 0; at < secrets_len; at += strlen(secrets + at) + 1) {
        entries[kept_count++] = secrets + at;
    }
    for (size_t i = 0; i < exports->count; i++) {
        entries[kept_count++] = exports->at[i];
    }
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

_Noreturn void agent_application_exec(const struct agent_options *o,
                                      const struct agent_listeners *listeners,
                                      struct agent_secrets *secrets) {
    struct exports exports = { 0 };
    const size_t secrets_len = secrets == NULL ? 0 : secrets->len;
    char *copy = take_secrets(secrets, secrets_len);
    const bool is_prepared = copy != NULL && make_exports(listeners, &exports).err == E_OK;
    char **entries = is_prepared ? make_environment(o, &exports, copy, secrets_len) : NULL;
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
