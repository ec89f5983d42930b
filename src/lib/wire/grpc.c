/* SPDX-License-Identifier: Apache-2.0 */
/* The header fields and trailers of gRPC. See grpc.h. */
#include "wire/grpc.h"

#include <stdio.h>

#include <pb_encode.h>

#include "base/text.h"
#include "wire/fields.h"

#define TIMEOUT_DIGITS_MAX 8u

/* ---- Requests ---- */

static enum grpc_kind kind_of(struct span path) {
    static const struct {
        const char *path;
        enum grpc_kind kind;
    } rows[] = {
        { "/grpc.health.v1.Health/Check", GRPC_HEALTH_CHECK },
        { "/grpc.health.v1.Health/Watch", GRPC_HEALTH_WATCH },
        { "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", GRPC_REFLECTION },
        { "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", GRPC_REFLECTION },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (span_equal(path, span_str(rows[i].path))) {
            return rows[i].kind;
        }
    }
    return GRPC_UNKNOWN;
}

static void read_path(struct grpc_request *request, const struct method_table *methods,
                      struct span path) {
    if (span_has_prefix(path, SPAN_LIT("/" GRPC_KMS_SERVICE "/")) ||
        span_has_prefix(path, SPAN_LIT("/novakms.v1.KeyService/")) ||
        span_has_prefix(path, SPAN_LIT("/novakms.v1.PublicKeyService/")) ||
        span_has_prefix(path, SPAN_LIT("/novakms.v1.AgentService/")) ||
        span_has_prefix(path, SPAN_LIT("/novakms.v1.NodeService/"))) {
        request->method = method_table_find(methods, (struct span){ path.ptr + 1, path.len - 1 });
    }
    request->kind = request->method != NULL ? GRPC_CALL : kind_of(path);
    if (request->kind == GRPC_UNKNOWN && path.len > 0) {
        size_t len = path.len < sizeof(request->path) ? path.len : sizeof(request->path);
        memcpy(request->path, path.ptr, len);
        request->path_len = (uint8_t)len;
    }
}

static RC read_timeout(struct span text, uint32_t *timeout_ms) {
    static const struct {
        uint8_t letter;
        uint32_t times;
        uint32_t over;
    } units[] = { { 'm', 1, 1 },    { 'u', 1, 1000 },  { 'n', 1, 1000000 },
                  { 'S', 1000, 1 }, { 'M', 60000, 1 }, { 'H', 3600000, 1 } };
    uint64_t count = 0;
    ENSURE(text.len > 1 && text.len <= TIMEOUT_DIGITS_MAX + 1, MALFORMED);
    TRY(bytes_parse_decimal((struct span){ text.ptr, text.len - 1 }, UINT32_MAX, &count));
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (units[i].letter == text.ptr[text.len - 1]) {
            uint64_t ms = count == 0 ? 1 : (count * units[i].times - 1) / units[i].over + 1;
            *timeout_ms = ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
            return OK;
        }
    }
    return ERR(MALFORMED);
}

static bool is_protobuf(struct span type) {
    return span_equal(type, SPAN_LIT("application/grpc")) ||
           span_equal(type, SPAN_LIT("application/grpc+proto")) ||
           span_has_prefix(type, SPAN_LIT("application/grpc;"));
}

bool grpc_is_loopback(struct span host) {
    size_t len = host.len;
    while (len > 0 && host.ptr[len - 1] >= '0' && host.ptr[len - 1] <= '9') {
        len--;
    }
    if (len > 0 && host.ptr[len - 1] == ':') {
        host.len = len - 1;
    }
    return span_equal(host, SPAN_LIT("127.0.0.1")) || span_equal(host, SPAN_LIT("[::1]")) ||
           text_is(host, "localhost");
}

/* Compares the length first, which rules out most names. */
#define IS(name, literal) ((name).len == sizeof(literal) - 1 && span_equal(name, SPAN_LIT(literal)))

void grpc_read_field(struct grpc_request *request, const struct method_table *methods,
                     struct span name, struct span value) {
    if (IS(name, ":path")) {
        read_path(request, methods, value);
    } else if (IS(name, ":method")) {
        request->is_post = IS(value, "POST");
    } else if (IS(name, "content-type")) {
        request->is_protobuf = is_protobuf(value);
    } else if (IS(name, "grpc-timeout")) {
        request->is_timeout_bad = read_timeout(value, &request->timeout_ms).err != E_OK;
    } else if (IS(name, "grpc-encoding")) {
        request->has_encoding = !IS(value, "identity");
    } else if (IS(name, ":authority") || IS(name, "host")) {
        request->is_foreign = request->is_foreign || !grpc_is_loopback(value);
    } else if (IS(name, "origin")) {
        request->is_foreign = true;
    }
}

/* ---- Failures ---- */

/* Percent-encodes text; out must hold three times its length. HTTP/2 forbids a space at either end
 * of a value. */
static void write_escaped(struct span text, char *out) {
    static const char digits[] = "0123456789ABCDEF";
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.ptr[i];
        bool is_inner_blank = c == ' ' && i > 0 && i + 1 < text.len;
        if (is_inner_blank || (c > ' ' && c <= '~' && c != '%')) {
            *out++ = (char)c;
        } else {
            *out++ = '%';
            *out++ = digits[c >> 4];
            *out++ = digits[c & 15];
        }
    }
    *out = '\0';
}

/* google.rpc.Status { code = 1, message = 2, details = 3: Any { type_url = 1, value = 2 } } */
static RC write_status(const struct status *why, const novakms_v1_ErrorDetails *details,
                       struct writer *out) {
    uint8_t packed[novakms_v1_ErrorDetails_size];
    pb_ostream_t stream = pb_ostream_from_buffer(packed, sizeof(packed));
    ENSURE(pb_encode(&stream, novakms_v1_ErrorDetails_fields, details), TOO_BIG);
    TRY(fields_write_number(out, 1, (uint64_t)why->code));
    TRY(fields_write(out, 2, span_str(why->text)));
    size_t from = out->len;
    TRY(fields_write(out, 1, SPAN_LIT("type.googleapis.com/novakms.v1.ErrorDetails")));
    TRY(fields_write(out, 2, (struct span){ packed, stream.bytes_written }));
    return fields_wrap(out, 3, from);
}

void grpc_write_failure(const struct status *why, const novakms_v1_ErrorDetails *details,
                        struct grpc_failure *out) {
    (void)snprintf(out->status, sizeof(out->status), "%hhu", (unsigned char)why->code);
    write_escaped(span_str(why->text), out->message);
    out->details[0] = '\0';
    if (details != NULL) {
        uint8_t buf[GRPC_STATUS_BYTES_MAX];
        struct writer status = { buf, 0, sizeof(buf) };
        struct rc rc = write_status(why, details, &status);
        ASSERT(rc.err == E_OK);
        base64_encode(writer_span(&status), out->details);
    }
}
