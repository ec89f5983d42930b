/* SPDX-License-Identifier: Apache-2.0 */
/* Logging to stdout, one line per event:
 *     2024-01-15 10:30:00Z [INFO] nova-kms.sync: sync.pull peer=0x12.. records=3
 * A line has a fixed "area.event" name followed by key=value pairs. Log ids, lengths and codes,
 * never payloads or secrets, and pass text from peers through log_peer_text. A line of more than
 * about 1000 bytes is truncated with "...". Logging never blocks: lines that stdout does not
 * accept are dropped and counted in a later log.lost line. Pure modules do not log. Any thread. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR };

/* Lines below level are dropped. Call before threads start. Default LOG_INFO. */
void log_set_level(enum log_level level);
/* Parses "DEBUG", "INFO", "WARNING" (or "WARN") and "ERROR", in any letter case. BAD_CONFIG. */
RC log_parse_level(const char *name, enum log_level *out);

/* LOG(WARN, "rpc.conn", "conn=%u err=%s", id, err_name(rc.err)). The area (up to the dot) becomes
 * part of the logger's name. */
#define LOG(level, event, ...) log_line(LOG_##level, event, __VA_ARGS__)
/* Implements LOG. Use the macro instead. */
void log_line(enum log_level level, const char *event, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* LOG_LIMITED is LOG for events that a peer can trigger. Each call site writes at most
 * LOG_PER_SECOND_MAX lines per second, and its next line reports how many were dropped. */
#define LOG_PER_SECOND_MAX 10
struct log_limit {
    uint64_t second;
    uint32_t count;
    uint32_t dropped;
};
#define LOG_LIMITED(level, event, format, ...)                                         \
    do {                                                                               \
        static struct log_limit limit_;                                                \
        uint32_t dropped_ = 0;                                                         \
        if (log_limit_pass(&limit_, &dropped_)) {                                      \
            log_line(LOG_##level, event, format " dropped=%u", __VA_ARGS__, dropped_); \
        }                                                                              \
    } while (0)
/* Implements LOG_LIMITED. Returns true if the line may be written; *dropped then receives the
 * number of lines dropped before it. */
bool log_limit_pass(struct log_limit *limit, uint32_t *dropped);

/* Holds 64 escaped bytes, "..." and a NUL. */
#define LOG_PEER_TEXT_BYTES (64 * 4 + 4)
/* Escapes untrusted text for a log value: spaces, backslashes and non-printable bytes become
 * \xNN. Truncates after 64 bytes with "...". Returns buf. */
const char *log_peer_text(struct span text, char buf[static LOG_PEER_TEXT_BYTES]);
