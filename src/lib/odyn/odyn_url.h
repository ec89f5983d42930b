/* SPDX-License-Identifier: Apache-2.0 */
/* Where Odyn is. Whoever answers there speaks for this process, so it is this machine. Any thread. */
#pragma once

#include <sys/socket.h>

#include "base/err.h"

#define ODYN_URL_RULE                                                                \
    "Odyn's URL must be http:// and 127.0.0.1, [::1] or localhost, with a port and " \
    "without a path."

struct odyn_url {
    struct sockaddr_storage address;
    char host[32]; /* "127.0.0.1:18000" */
};

/* BAD_CONFIG when text is not what ODYN_URL_RULE says. */
RC odyn_url_parse(const char *text, struct odyn_url *out);
