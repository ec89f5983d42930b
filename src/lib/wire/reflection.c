/* SPDX-License-Identifier: Apache-2.0 */
/* Looks up files, symbols and services in the embedded descriptors. See reflection.h. */
#include "wire/reflection.h"

#include "wire/fields.h"
#include "wire/grpc.h"

/* Field numbers in descriptor.proto. */
enum { SET_FILE = 1, NAME = 1 };
enum { FILE_PACKAGE = 2, FILE_IMPORT = 3, FILE_MESSAGE = 4, FILE_SERVICE = 6 }; /* Enums: 5. */
enum { PART_FIELD_OR_METHOD = 2, PART_ENUM = 4 };                               /* Messages: 3. */
/* Field numbers in reflection.proto. */
enum {
    REQUEST_HOST = 1,
    REQUEST_FILE = 3,
    REQUEST_SYMBOL,
    REQUEST_EXTENSION,
    REQUEST_EXTENSIONS,
    REQUEST_SERVICES
};
enum {
    RESPONSE_HOST = 1,
    RESPONSE_REQUEST,
    RESPONSE_FILES = 4,
    RESPONSE_EXTENSIONS,
    RESPONSE_SERVICES,
    RESPONSE_ERROR
};

/* ---- Looking up ---- */

/* Removes the prefix "scope." from *symbol. Returns false if it has no such prefix. */
static bool enter(struct span *symbol, struct span scope) {
    if (symbol->len <= scope.len || !span_has_prefix(*symbol, scope) ||
        symbol->ptr[scope.len] != '.') {
        return false;
    }
    *symbol = (struct span){ symbol->ptr + scope.len + 1, symbol->len - scope.len - 1 };
    return true;
}

/* Returns the descriptor with that name among the fields numbered first to last; empty if there is
 * none. */
static struct span find(struct span within, uint32_t first, uint32_t last, struct span name) {
    for (uint32_t number = first; number <= last; number++) {
        struct span part = SPAN_EMPTY;
        for (struct span rest = within; fields_next(&rest, number, &part);) {
            if (span_equal(fields_last(part, NAME), name)) {
                return part;
            }
        }
    }
    return SPAN_EMPTY;
}

static struct span file_named(struct span name) {
    return find(reflection_files, SET_FILE, SET_FILE, name);
}

/* Handles "package.Outer" and "package.Outer.inner". The schemas nest no deeper. */
static bool defines(struct span file, struct span symbol) {
    if (!enter(&symbol, fields_last(file, FILE_PACKAGE))) {
        return false;
    }
    struct span name = { symbol.ptr, 0 };
    while (name.len < symbol.len && symbol.ptr[name.len] != '.') {
        name.len++;
    }
    struct span outer = find(file, FILE_MESSAGE, FILE_SERVICE, name);
    bool has_inner = enter(&symbol, name);
    return (has_inner ? find(outer, PART_FIELD_OR_METHOD, PART_ENUM, symbol) : outer).len > 0;
}

static bool serves(struct span file, struct span symbol) {
    return enter(&symbol, fields_last(file, FILE_PACKAGE)) &&
           find(file, FILE_SERVICE, FILE_SERVICE, symbol).len > 0;
}

static struct span file_that(bool (*has)(struct span file, struct span symbol),
                             struct span symbol) {
    struct span file = SPAN_EMPTY;
    for (struct span rest = reflection_files; fields_next(&rest, SET_FILE, &file);) {
        if (has(file, symbol)) {
            return file;
        }
    }
    return SPAN_EMPTY;
}

/* ---- Responses ---- */

static RC write_not_found(struct writer *out) {
    size_t from = out->len;
    TRY(fields_write_number(out, 1, STATUS_NOT_FOUND));
    TRY(fields_write(out, 2, SPAN_LIT("no file or symbol has that name; list the services")));
    return fields_wrap(out, RESPONSE_ERROR, from);
}

/* Writes the file and its direct imports. A client asks for theirs by name. */
static RC write_file(struct span file, struct writer *out) {
    if (file.len == 0) {
        return write_not_found(out);
    }
    size_t from = out->len;
    TRY(fields_write(out, 1, file));
    for (struct span name = SPAN_EMPTY; fields_next(&file, FILE_IMPORT, &name);) {
        TRY(fields_write(out, 1, file_named(name)));
    }
    return fields_wrap(out, RESPONSE_FILES, from);
}

/* No message has extensions, so the list is always empty. */
static RC write_extensions(struct span type, struct writer *out) {
    if (file_that(defines, type).len == 0) {
        return write_not_found(out);
    }
    size_t from = out->len;
    TRY(fields_write(out, 1, type));
    return fields_wrap(out, RESPONSE_EXTENSIONS, from);
}

static RC write_service(struct span file, struct span service, struct writer *out) {
    size_t from = out->len;
    TRY(write_span(out, fields_last(file, FILE_PACKAGE)));
    TRY(write_u8(out, '.'));
    TRY(write_span(out, fields_last(service, NAME)));
    TRY(fields_wrap(out, NAME, from));
    return fields_wrap(out, 1, from);
}

static RC write_services(struct writer *out) {
    size_t from = out->len;
    struct span file = SPAN_EMPTY;
    struct span service = SPAN_EMPTY;
    for (struct span files = reflection_files; fields_next(&files, SET_FILE, &file);) {
        for (struct span rest = file; fields_next(&rest, FILE_SERVICE, &service);) {
            TRY(write_service(file, service, out));
        }
    }
    return fields_wrap(out, RESPONSE_SERVICES, from);
}

static bool has_field(struct span request, uint32_t number, struct span *name) {
    return fields_next(&request, number, name);
}

RC reflection_answer(struct span request, struct writer *out) {
    struct span name = SPAN_EMPTY;
    ENSURE(fields_are_whole(request), MALFORMED);
    TRY(fields_write(out, RESPONSE_HOST, fields_last(request, REQUEST_HOST)));
    TRY(fields_write(out, RESPONSE_REQUEST, request));
    if (has_field(request, REQUEST_FILE, &name)) {
        return write_file(file_named(name), out);
    }
    if (has_field(request, REQUEST_SYMBOL, &name)) {
        return write_file(file_that(defines, name), out);
    }
    if (has_field(request, REQUEST_EXTENSIONS, &name)) {
        return write_extensions(name, out);
    }
    if (has_field(request, REQUEST_SERVICES, &name)) {
        return write_services(out);
    }
    ENSURE(has_field(request, REQUEST_EXTENSION, &name), MALFORMED);
    return write_not_found(out);
}

enum health reflection_health(struct span request, bool has_keys) {
    struct span service = fields_last(request, 1);
    if (service.len == 0 || span_equal(service, SPAN_LIT(GRPC_KMS_SERVICE)) ||
        span_equal(service, SPAN_LIT("novakms.v1.KeyService")) ||
        span_equal(service, SPAN_LIT("novakms.v1.PublicKeyService"))) {
        return has_keys ? HEALTH_SERVING : HEALTH_NOT_SERVING;
    }
    return file_that(serves, service).len > 0 ? HEALTH_SERVING : HEALTH_SERVICE_UNKNOWN;
}
