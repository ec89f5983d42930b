/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a whole file or standard input, up to a limit. */
#include "novakmsctl/common/input.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "novakmsctl/common/output.h"

#define FIRST_BYTES ((size_t)2 * 1024 * 1024)

/* realloc would leave a copy of a secret behind. */
static bool grow(struct ctl_input *in, size_t *capacity, size_t capacity_max) {
    const size_t wanted = *capacity == 0 ? FIRST_BYTES : 2 * *capacity;
    *capacity = wanted < capacity_max ? wanted : capacity_max;
    uint8_t *grown = malloc(*capacity);
    if (grown == NULL) {
        ctl_complain("out of memory.");
        return false;
    }
    if (in->bytes != NULL) {
        memcpy(grown, in->bytes, in->len);
    }
    ctl_free(in->bytes);
    in->bytes = grown;
    return true;
}

static bool read_all(struct ctl_input *in, int fd, const char *purpose, size_t decoded_bytes_max,
                     bool is_encoded) {
    /* Leaves room for hex with spaces and line breaks. */
    const size_t bytes_max = decoded_bytes_max * (is_encoded ? 4 : 1);
    size_t capacity = 0;
    while (in->len <= bytes_max) {
        if (in->len == capacity && !grow(in, &capacity, bytes_max + 1)) {
            return false;
        }
        ssize_t n = read(fd, in->bytes + in->len, capacity - in->len);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0) {
            ctl_complain("%s could not be read: %s.", in->name,
                         errno == EBADF ? "it is closed" : strerror(errno));
            return false;
        }
        if (n == 0) {
            return true;
        }
        in->len += (size_t)n;
    }
    ctl_complain("%s is too large for %s; at most %zu bytes.", in->name, purpose,
                 decoded_bytes_max);
    return false;
}

bool ctl_input_init(struct ctl_input *in, const char *file, const char *purpose, size_t bytes_max) {
    return ctl_input_init_encoded(in, file, purpose, bytes_max, false);
}

bool ctl_input_init_encoded(struct ctl_input *in, const char *file, const char *purpose,
                            size_t bytes_max, bool is_encoded) {
    *in = (struct ctl_input){ .name = "standard input" };
    if (file == NULL || strcmp(file, "-") == 0) {
        return read_all(in, STDIN_FILENO, purpose, bytes_max, is_encoded);
    }
    in->name = ctl_path(file, in->path);
    int fd = open(in->name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        ctl_complain("%s could not be opened: %s.", in->name, strerror(errno));
        return false;
    }
    bool ok = read_all(in, fd, purpose, bytes_max, is_encoded);
    (void)close(fd);
    return ok;
}

void ctl_input_close(struct ctl_input *in) {
    ctl_free(in->bytes);
    in->bytes = NULL;
    in->len = 0;
}

bool ctl_input_confirm(const char *question, const char *refusal) {
    char line[16] = "";
    (void)fflush(stdout);
    if (isatty(STDIN_FILENO) == 0) {
        ctl_complain("%s: there is no terminal to confirm on; use --yes.", refusal);
        return false;
    }
    (void)fprintf(stderr, "%s Type yes: ", question);
    if (fgets(line, sizeof(line), stdin) == NULL || !text_is(text_setting(line), "yes")) {
        ctl_complain("%s.", refusal);
        return false;
    }
    return true;
}
