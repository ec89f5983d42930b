/* SPDX-License-Identifier: Apache-2.0 */
/* Executes the application, with the agent's socket and the owner's secrets in its environment. */
#define _GNU_SOURCE /* asprintf, environ, execvpe */
#include "agent/application.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/log_port.h"
#include "base/file.h"
#include "base/secret.h"
#include "base/text.h"

#define EXIT_CANNOT_RUN 126
#define EXIT_NOT_FOUND 127
#define EXPORT_COUNT_MAX 6
#define IGNORE_VARIABLE "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"
#define AWS_CONFIG_BYTES_MAX ((size_t)64 * 1024)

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

/* Adds the hosts in `suffix`, which begins with a comma, to the variable `name`. That defaults to the variable `other`. */
static RC exempt_loopback(struct exports *exports, const char *name, const char *other,
                          const char *suffix) {
    const char *hosts = text_variable(text_variable(name) != NULL ? name : other);
    const char *const own = suffix + 1;
    hosts = hosts == NULL ? own : hosts;
    /* Only commas separate entries for every SDK. */
    bool is_exempt = strcmp(hosts, "*") == 0;
    for (const char *at = strstr(hosts, own); at != NULL && !is_exempt; at = strstr(at + 1, own)) {
        is_exempt = (at == hosts || at[-1] == ',') && strcspn(at + strlen(own), ",") == 0;
    }
    return add_export(exports, name, hosts, is_exempt ? "" : suffix);
}

/* Returns true if a profile in AWS's configuration file has the setting of IGNORE_VARIABLE. */
static bool config_ignores_endpoint(void) {
    static uint8_t bytes[AWS_CONFIG_BYTES_MAX];
    struct writer buffer = { bytes, 0, sizeof(bytes) };
    struct span text = SPAN_EMPTY;
    struct status why = { 0 };
    struct stat info;
    char usual[PATH_MAX];
    const char *home = text_variable("HOME");
    const char *path = text_variable("AWS_CONFIG_FILE");
    (void)snprintf(usual, sizeof(usual), "%s/.aws/config", home == NULL ? "" : home);
    path = path == NULL ? usual : path;
    if (stat(path, &info) != 0 || !S_ISREG(info.st_mode) ||
        file_read_text(path, &buffer, &text, &why).err != E_OK) {
        return false;
    }
    for (struct span line = SPAN_EMPTY; text_next_line(&text, &line);) {
        if (text_find(line, "ignore_configured_endpoint_urls").len == line.len &&
            text_find(line, "true").len > 0) {
            return true;
        }
    }
    return false;
}

/* Only warns, because a program that passes the endpoint to its SDK is not affected. */
static void warn_if_endpoint_is_ignored(const struct agent_options *o) {
    const char *value = text_variable(IGNORE_VARIABLE);
    if (agent_is_secret(o, IGNORE_VARIABLE) ||
        (value != NULL ? !text_is(text_setting(value), "false") : config_ignores_endpoint())) {
        (void)fprintf(stderr,
                      "novakms-agent: warning: with " IGNORE_VARIABLE ", or that setting in AWS's "
                      "config file, SDKs ignore " AGENT_AWS_VARIABLE " and send plaintexts to AWS. "
                      "Remove the setting, or pass the endpoint to the SDK.\n");
    }
}

static RC export_url(struct exports *exports, const char *name, uint16_t port) {
    char text[sizeof("65535")];
    (void)snprintf(text, sizeof(text), "%u", (unsigned)port);
    return port == 0 ? OK : add_export(exports, name, "http://127.0.0.1:", text);
}

static RC make_exports(const struct agent_options *o, const struct agent_listeners *listeners,
                       struct exports *out) {
    TRY(add_export(out, AGENT_SOCKET_VARIABLE, listeners->path, ""));
    if (listeners->ports[AGENT_LISTENER_AWS] == 0 && o->egress_port == 0) {
        return OK;
    }
    TRY(export_url(out, AGENT_AWS_VARIABLE, listeners->ports[AGENT_LISTENER_AWS]));
    /* Not http_proxy: the host could redirect a plain request to one of the agent's ports. */
    TRY(export_url(out, "https_proxy", o->egress_port));
    TRY(export_url(out, "HTTPS_PROXY", o->egress_port));
    /* A client that obeys a proxy even for loopback would send it plaintexts. gRPC uses https_proxy without TLS too. */
    const char *loopback = o->egress_port != 0 ? ",127.0.0.1,localhost,::1" : ",127.0.0.1";
    TRY(exempt_loopback(out, "no_proxy", "NO_PROXY", loopback));
    return exempt_loopback(out, "NO_PROXY", "no_proxy", loopback);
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
    if (o->directory != NULL && chdir(o->directory) != 0) {
        (void)fprintf(stderr, "novakms-agent: --chdir %s: %s.\n", o->directory, strerror(errno));
        _exit(EXIT_CANNOT_RUN);
    }
    if (listeners->ports[AGENT_LISTENER_AWS] != 0) {
        warn_if_endpoint_is_ignored(o);
    }
    const size_t secrets_len = secrets == NULL ? 0 : secrets->len;
    char *copy = take_secrets(secrets, secrets_len);
    const bool is_prepared = copy != NULL && make_exports(o, listeners, &exports).err == E_OK;
    char **entries = is_prepared ? make_environment(o, &exports, copy, secrets_len) : NULL;
    const int log_fd = entries != NULL ? agent_log_port_leave(o->logs_output) : STDERR_FILENO;
    if (entries != NULL) {
        (void)execvpe(o->command[0], o->command, entries);
    }
    int cause = errno;
    free(entries);
    secret_wipe(copy, copy == NULL ? 0 : secrets_len);
    free(copy);
    (void)dprintf(log_fd, "novakms-agent: %s cannot be started: %s.\n", o->command[0],
                  strerror(cause));
    _exit(cause == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}
