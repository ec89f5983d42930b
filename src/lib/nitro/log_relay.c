/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that forwards the log. See log_relay.h. */
#define _GNU_SOURCE /* pipe2, memrchr, F_SETPIPE_SZ */
#include "nitro/log_relay.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/threads.h"
#include "nitro/vsock.h"

#define LINE_BYTES 4096 /* A longer line is split. */
#define NOTE_BYTES 128
#define PIPE_BYTES (1024 * 1024)
#define RETRY_MS 250

static struct {
    uint32_t port;
    pthread_t thread;
    atomic_uint_least64_t finish_at_ms; /* 0 until log_relay_finish. The rest is the thread's. */
    int pipe_fd;                        /* -1 after its end. */
    int copy_fd;                        /* Or -1. */
    uint32_t finish_ms;                 /* How long to go on after the pipe's end. */
    int fd;                             /* The connection, or -1. */
    bool is_connecting;
    uint64_t connect_at_ms;
    uint64_t lost_count;
    size_t line_len;
    uint8_t line[LINE_BYTES + 1]; /* With its line end. */
    /* Whole lines. The first sent_len bytes are the part of a line that this connection has taken. */
    size_t queue_len;
    size_t sent_len;
    uint8_t queue[LOG_RELAY_BYTES];
} self;

/* ---- The queue ---- */

static void enqueue(const void *bytes, size_t len) {
    memcpy(self.queue + self.queue_len, bytes, len);
    self.queue_len += len;
}

/* Waits for half of the queue, so that a slow host does not get a note after every line. */
static void note_lost(void) {
    char now[CLOCK_TEXT_BYTES];
    char note[NOTE_BYTES];
    if (self.lost_count == 0 || self.queue_len > LOG_RELAY_BYTES / 2) {
        return;
    }
    const int len = snprintf(note, sizeof(note),
                             "%s [WARNING] nova-kms.runtime: runtime.log_lost lines=%" PRIu64 "\n",
                             clock_text(clock_unix_ms() / 1000, now), self.lost_count);
    ASSERT(len > 0 && len < NOTE_BYTES);
    enqueue(note, (size_t)len);
    self.lost_count = 0;
}

static void end_line(void) {
    struct pollfd copy = { .fd = self.copy_fd, .events = POLLOUT };
    self.line[self.line_len++] = '\n';
    if (self.copy_fd >= 0 && poll(&copy, 1, 0) == 1 &&
        write(self.copy_fd, self.line, self.line_len) < 0 && errno != EAGAIN) {
        self.copy_fd = -1;
    }
    if (self.lost_count > 0 || self.line_len > LOG_RELAY_BYTES - self.queue_len) {
        self.lost_count++;
    } else {
        enqueue(self.line, self.line_len);
    }
    self.line_len = 0;
}

/* Returns false if the pipe is empty. */
static bool read_pipe(void) {
    uint8_t bytes[2 * LINE_BYTES];
    const ssize_t len = self.pipe_fd < 0 ? -1 : read(self.pipe_fd, bytes, sizeof(bytes));
    if (len == 0) {
        self.pipe_fd = -1;
        atomic_store(&self.finish_at_ms, clock_mono_ms() + self.finish_ms);
    }
    for (ssize_t i = 0; i < len; i++) {
        if (bytes[i] == '\n' || self.line_len == LINE_BYTES) {
            end_line();
        }
        if (bytes[i] != '\n') {
            self.line[self.line_len++] = bytes[i];
        }
    }
    return len > 0;
}

/* ---- The connection ---- */

static void disconnect(void) {
    (void)close(self.fd);
    self.fd = -1;
    self.sent_len = 0; /* The next connection gets the whole line. */
}

static void connect_if_due(void) {
    struct status why; /* The log is the only place for it. */
    const uint64_t now_ms = clock_mono_ms();
    if (self.fd < 0 && now_ms >= self.connect_at_ms) {
        self.connect_at_ms = now_ms + RETRY_MS;
        self.is_connecting = vsock_connect(self.port, &self.fd, &why).err == E_OK;
    }
}

static void send_queue(void) {
    const size_t len = self.queue_len - self.sent_len;
    const ssize_t sent =
        send(self.fd, self.queue + self.sent_len,
             len < VSOCK_WRITE_BYTES_MAX ? len : VSOCK_WRITE_BYTES_MAX, MSG_NOSIGNAL);
    if (sent < 0) {
        if (errno != EAGAIN && errno != EINTR) {
            disconnect();
        }
        return;
    }
    self.sent_len += (size_t)sent;
    const uint8_t *last = memrchr(self.queue, '\n', self.sent_len);
    const size_t done_len = last == NULL ? 0 : (size_t)(last - self.queue) + 1;
    self.queue_len -= done_len;
    self.sent_len -= done_len;
    memmove(self.queue, self.queue + done_len, self.queue_len);
    note_lost();
}

/* ---- The thread ---- */

/* Waits for the pipe or the connection, and serves both. Returns true if nothing is left to send. */
static bool step(bool is_finishing) {
    connect_if_due();
    const bool has_output = self.is_connecting || self.queue_len > 0;
    struct pollfd fds[] = { { .fd = self.pipe_fd, .events = POLLIN },
                            { .fd = self.fd, .events = has_output ? POLLOUT : 0 } };
    (void)poll(fds, 2, is_finishing && !has_output ? 0 : RETRY_MS);
    const bool has_read = read_pipe();
    if (is_finishing && !has_read && self.line_len > 0) {
        end_line();
    }
    if ((fds[1].revents & (POLLERR | POLLHUP)) != 0) {
        disconnect();
    } else if (fds[1].revents != 0) {
        self.is_connecting = false;
    }
    if (self.fd >= 0 && !self.is_connecting && self.queue_len > 0) {
        send_queue();
    }
    return !has_read && self.queue_len == 0;
}

static void *run(void *arg) {
    uint64_t finish_at_ms = 0;
    bool is_done = false;
    (void)arg;
    while (finish_at_ms == 0 || (!is_done && clock_mono_ms() < finish_at_ms)) {
        finish_at_ms = atomic_load(&self.finish_at_ms);
        is_done = step(finish_at_ms != 0);
    }
    /* The enclave ends with this process, and bytes in transit are then lost. */
    const uint64_t now_ms = clock_mono_ms();
    struct pollfd closed = { .fd = self.fd, .events = POLLRDHUP };
    if (self.fd >= 0 && now_ms < finish_at_ms && shutdown(self.fd, SHUT_WR) == 0) {
        (void)poll(&closed, 1, (int)(finish_at_ms - now_ms));
    }
    return NULL;
}

RC log_relay_open_pipe(int ends[static 2], struct status *why) {
    /* The writing end stays blocking, as programs expect of their standard output. */
    if (pipe2(ends, O_CLOEXEC) != 0 || fcntl(ends[0], F_SETFL, O_NONBLOCK) != 0) {
        return FAIL(why, IO, "cannot create the pipe for the log: %s", strerror(errno));
    }
    (void)fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES); /* For bursts; the default works too. */
    return OK;
}

static void init(uint32_t vsock_port, int pipe_fd, int copy_fd) {
    self.port = vsock_port;
    self.pipe_fd = pipe_fd;
    self.copy_fd = copy_fd;
    self.fd = -1;
}

void log_relay_run(uint32_t vsock_port, int pipe_fd, int copy_fd, uint32_t timeout_ms) {
    init(vsock_port, pipe_fd, copy_fd);
    self.finish_ms = timeout_ms;
    (void)run(NULL);
}

RC log_relay_start(uint32_t vsock_port, struct status *why) {
    int ends[2] = { -1, -1 };
    sigset_t before;
    TRY(log_relay_open_pipe(ends, why));
    if (dup2(ends[1], STDOUT_FILENO) < 0 || dup2(ends[1], STDERR_FILENO) < 0) {
        return FAIL(why, IO, "cannot redirect the log: %s", strerror(errno));
    }
    (void)close(ends[1]);
    init(vsock_port, ends[0], -1);
    threads_begin(&before);
    const int error = pthread_create(&self.thread, NULL, run, NULL);
    threads_end(&before);
    return error == 0 ? OK : FAIL(why, NOMEM, "cannot start a thread: %s", strerror(error));
}

void log_relay_finish(uint32_t timeout_ms) {
    atomic_store(&self.finish_at_ms, clock_mono_ms() + timeout_ms);
    (void)pthread_join(self.thread, NULL);
}
