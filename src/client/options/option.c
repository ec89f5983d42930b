/* SPDX-License-Identifier: Apache-2.0 */
/* Parses options and environment variables from a table. */
#include "options/option.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "crypto/eth.h"
#include "libnovakms/novakms.h"

bool cli_parse_text(const char *text, void *field) {
    size_t len = text_path(text).len;
    if (len < strlen(text)) {
        ((char *)(uintptr_t)text)[len] = '\0';
    }
    memcpy(field, &text, sizeof(text));
    return text[0] != '\0';
}

bool cli_parse_count(const char *text, uint64_t max, uint64_t *out) {
    return bytes_parse_decimal(text_setting(text), max, out).err == E_OK && *out > 0;
}

bool cli_parse_u64(const char *text, void *field) {
    return cli_parse_count(text, UINT64_MAX, field);
}

bool cli_parse_duration(const char *text, uint64_t max_ms, uint64_t *out_ms) {
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = { { "ms", 1 }, { "s", 1000 }, { "m", 60000 }, { "h", 3600000 }, { "d", 86400000 } };
    const struct span value = text_setting(text);
    struct span digits = { value.ptr, 0 };
    while (digits.len < value.len && value.ptr[digits.len] >= '0' && value.ptr[digits.len] <= '9') {
        digits.len++;
    }
    const struct span unit = { value.ptr + digits.len, value.len - digits.len };
    uint64_t number = 0;
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (!span_equal(unit, span_str(units[i].name))) {
            continue;
        }
        if (bytes_parse_decimal(digits, max_ms / units[i].ms, &number).err != E_OK) {
            return false;
        }
        *out_ms = number * units[i].ms;
        return true;
    }
    return false;
}

bool cli_parse_timeout(const char *text, void *field) {
    uint64_t value = 0;
    bool ok = cli_parse_duration(text, NOVAKMS_TIMEOUT_MAX_MS, &value) && value > 0;
    *(uint32_t *)field = (uint32_t)value;
    return ok;
}

void cli_print_option(const struct cli_option *o) {
    char left[48];
    (void)snprintf(left, sizeof(left), "--%s%s%s", o->name, o->operand == NULL ? "" : " ",
                   o->operand == NULL ? "" : o->operand);
    printf("  %-36s %s", left, o->help);
    if (o->env != NULL) {
        printf(" [%s]", o->env);
    }
    printf("\n");
}

static const struct cli_option *find(const struct cli_line *line, struct span name) {
    ASSERT(line->option_count <= CLI_OPTION_COUNT_MAX);
    for (size_t i = 0; i < line->option_count; i++) {
        if (span_equal(span_str(line->options[i].name), name)) {
            return &line->options[i];
        }
    }
    return NULL;
}

static bool is_mistyped(const struct cli_option *o, const char *value) {
    return value != NULL && o->operand != NULL && strstr(o->operand, "0x") != NULL &&
           eth_has_wrong_checksum(text_setting(value));
}

RC cli_read_option(struct cli_line *line, struct status *why) {
    ENSURE(strncmp(line->argv[line->at], "--", 2) == 0, NOT_FOUND);
    const char *name = line->argv[line->at] + 2;
    size_t len = strcspn(name, "=");
    const struct cli_option *o = find(line, (struct span){ (const uint8_t *)name, len });
    ENSURE(o != NULL, NOT_FOUND);
    line->is_repeated[o - line->options] = o->operand != NULL && line->is_given[o - line->options];
    line->is_given[o - line->options] = true;
    const char *value = name[len] == '=' ? name + len + 1 : NULL;
    if (o->operand == NULL && value != NULL) {
        return FAIL(why, INVALID, "--%s takes no value.", o->name);
    }
    if (o->operand != NULL && value == NULL) {
        if (line->at + 1 == line->argc) {
            return FAIL(why, INVALID, "--%s needs a value: %s.", o->name, o->operand);
        }
        line->at++;
        value = line->argv[line->at];
    }
    if (is_mistyped(o, value)) {
        return FAIL(why, INVALID, "--%s " ETH_WRONG_CHECKSUM ".", o->name);
    }
    if (!o->parse(value == NULL ? "" : value, (char *)line->out + o->field)) {
        return FAIL(why, INVALID, "--%s must be %s.", o->name, o->allowed);
    }
    return OK;
}

void cli_warn_if_repeated(const struct cli_line *line, size_t idx, const char *program) {
    if (line->is_repeated[idx]) {
        (void)fprintf(stderr, "%s: warning: --%s is repeated; only its last value counts.\n",
                      program, line->options[idx].name);
    }
}

void cli_warn_if_blank(const char *variable, const char *value, const char *program) {
    if (value == NULL && getenv(variable) != NULL && text_variable(variable) == NULL) {
        (void)fprintf(stderr, "%s: warning: %s is set but empty, so it protects nothing.\n",
                      program, variable);
    }
}

RC cli_read_variable(const struct cli_line *line, size_t idx, struct status *why) {
    const struct cli_option *o = &line->options[idx];
    const char *value = o->env == NULL || line->is_given[idx] ? NULL : text_variable(o->env);
    if (is_mistyped(o, value)) {
        return FAIL(why, INVALID, "%s " ETH_WRONG_CHECKSUM ".", o->env);
    }
    if (value != NULL && !o->parse(value, (char *)line->out + o->field)) {
        return FAIL(why, INVALID, "%s must be %s.", o->env, o->allowed);
    }
    return OK;
}
