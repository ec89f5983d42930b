/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/reflection.h"

#include "wire/fields.h"
#include "wire/grpc.h"

/* Numbers of fields in descriptor.proto, */
enum { SET_FILE = 1, NAME = 1 };
enum { FILE_PACKAGE = 2, FILE_IMPORT = 3, FILE_MESSAGE = 4, FILE_SERVICE = 6 }; /* Enums: 5. */
enum { PART_FIELD_OR_METHOD = 2, PART_ENUM = 4 };                               /* Messages: 3. */
/* and in reflection.proto. */
enum { ASK_HOST = 1, ASK_FILE = 3, ASK_SYMBOL, ASK_EXTENSION, ASK_EXTENSIONS, ASK_SERVICES };
enum { TELL_HOST = 1, TELL_REQUEST, TELL_FILES = 4, TELL_EXTENSIONS, TELL_SERVICES, TELL_ERROR };

/* ---- Looking up ---- */

/* Cuts "scope." off *symbol, if it begins so. */
static bool enter(struct span *symbol, struct span scope) {
    if (symbol->len <= scope.len || !span_has_prefix(*symbol, scope) ||
        symbol->ptr[scope.len] != '.') {
        return false;
    }
    *symbol = (struct span){ symbol->ptr + scope.len + 1, symbol->len - scope.len - 1 };
    return true;
}

/* What has that name among the fields with numbers from first to last; empty: nothing. */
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

/* "package.Outer" or "package.Outer.inner": our schemas nest no deeper. */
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

/* ---- Answers ---- */

static RC tell_not_found(struct writer *out) {
    size_t from = out->len;
    TRY(fields_write_number(out, 1, STATUS_NOT_FOUND));
    TRY(fields_write(out, 2, SPAN_LIT("nothing has that name here; list the services")));
    return fields_wrap(out, TELL_ERROR, from);
}

/* With its imports, which have none themselves. */
static RC tell_file(struct span file, struct writer *out) {
    if (file.len == 0) {
        return tell_not_found(out);
    }
    size_t from = out->len;
    TRY(fields_write(out, 1, file));
    for (struct span name = SPAN_EMPTY; fields_next(&file, FILE_IMPORT, &name);) {
        TRY(fields_write(out, 1, file_named(name)));
    }
    return fields_wrap(out, TELL_FILES, from);
}

/* No message has any. */
static RC tell_extensions(struct span type, struct writer *out) {
    if (file_that(defines, type).len == 0) {
        return tell_not_found(out);
    }
    size_t from = out->len;
    TRY(fields_write(out, 1, type));
    return fields_wrap(out, TELL_EXTENSIONS, from);
}

static RC tell_service(struct span file, struct span service, struct writer *out) {
    size_t from = out->len;
    TRY(write_span(out, fields_last(file, FILE_PACKAGE)));
    TRY(write_u8(out, '.'));
    TRY(write_span(out, fields_last(service, NAME)));
    TRY(fields_wrap(out, NAME, from));
    return fields_wrap(out, 1, from);
}

static RC tell_services(struct writer *out) {
    size_t from = out->len;
    struct span file = SPAN_EMPTY;
    struct span service = SPAN_EMPTY;
    for (struct span files = reflection_files; fields_next(&files, SET_FILE, &file);) {
        for (struct span rest = file; fields_next(&rest, FILE_SERVICE, &service);) {
            TRY(tell_service(file, service, out));
        }
    }
    return fields_wrap(out, TELL_SERVICES, from);
}

static bool asks(struct span request, uint32_t number, struct span *name) {
    return fields_next(&request, number, name);
}

RC reflection_answer(struct span request, struct writer *out) {
    struct span name = SPAN_EMPTY;
    ENSURE(fields_are_whole(request), MALFORMED);
    TRY(fields_write(out, TELL_HOST, fields_last(request, ASK_HOST)));
    TRY(fields_write(out, TELL_REQUEST, request));
    if (asks(request, ASK_FILE, &name)) {
        return tell_file(file_named(name), out);
    }
    if (asks(request, ASK_SYMBOL, &name)) {
        return tell_file(file_that(defines, name), out);
    }
    if (asks(request, ASK_EXTENSIONS, &name)) {
        return tell_extensions(name, out);
    }
    if (asks(request, ASK_SERVICES, &name)) {
        return tell_services(out);
    }
    ENSURE(asks(request, ASK_EXTENSION, &name), MALFORMED);
    return tell_not_found(out);
}

enum health reflection_health(struct span request, bool has_keys) {
    struct span service = fields_last(request, 1);
    if (service.len == 0 || span_equal(service, SPAN_LIT(GRPC_KMS_SERVICE))) {
        return has_keys ? HEALTH_SERVING : HEALTH_NOT_SERVING;
    }
    return file_that(serves, service).len > 0 ? HEALTH_SERVING : HEALTH_SERVICE_UNKNOWN;
}
