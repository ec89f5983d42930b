/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and reports a build's protections (protections.h). The spellings and defaults are those of
 * keys/custodians.c, config/config.c and legacy.cmake. */
#include "novakmsctl/commands/cluster/protections.h"

#include <string.h>
#include <strings.h>

#include "base/text.h"
#include "novakmsctl/commands/cluster/dockerfile.h"
#include "novakmsctl/common/output.h"

static const struct row {
    const char *name;
    const char *off; /* Lists of spellings. The first is printed. */
    const char *on;
    enum ctl_switch safe;
    const char *risk;
} rows[CTL_PROTECTION_COUNT] = {
    { "approval", "off", "on", CTL_SWITCH_ON,
      "whoever can enroll a version can take the master secret" },
    { "NODE_REQUIRE_TEE_KEY", "false 0", "true 1", CTL_SWITCH_ON,
      "an application with an open signing route exposes its keys" },
    { "NODE_HTTP_API", "false 0", "true 1", CTL_SWITCH_OFF,
      "unauthenticated clients reach more of the node's code" },
    { "NOVA_KMS_TAKEOVER", "OFF FALSE NO 0", "ON TRUE YES 1", CTL_SWITCH_OFF,
      "an instance can pose as a Python or Rust node" },
    { "NOVA_KMS_LEGACY", "OFF FALSE NO 0", "ON TRUE YES 1", CTL_SWITCH_OFF,
      "the image contains the code of the HTTP API" },
};

static bool is_among(struct span text, const char *spellings) {
    struct span rest = span_str(spellings);
    for (struct span word = SPAN_EMPTY; text_next(&rest, &word);) {
        if (word.len == text.len &&
            strncasecmp((const char *)word.ptr, (const char *)text.ptr, word.len) == 0) {
            return true;
        }
    }
    return false;
}

static enum ctl_switch parse(const struct row *row, struct span text) {
    if (is_among(text, row->on)) {
        return CTL_SWITCH_ON;
    }
    return is_among(text, row->off) ? CTL_SWITCH_OFF : CTL_SWITCH_UNKNOWN;
}

static enum ctl_switch read_approval(struct span custodians) {
    enum ctl_switch found = CTL_SWITCH_UNSET;
    struct span word = SPAN_EMPTY;
    for (struct span line = SPAN_EMPTY; text_next_line(&custodians, &line);) {
        if (text_next(&line, &word) && text_is(word, "approval")) {
            const enum ctl_switch value = parse(&rows[CTL_PROTECTION_APPROVAL], text_trim(line));
            found = found == CTL_SWITCH_UNSET || found == value ? value : CTL_SWITCH_UNKNOWN;
        }
    }
    return found;
}

struct ctl_protections ctl_protections_read(struct span dockerfile, struct span custodians) {
    struct ctl_protections p = { .at[CTL_PROTECTION_APPROVAL] = read_approval(custodians) };
    for (size_t i = CTL_PROTECTION_TEE_KEY; i < CTL_PROTECTION_COUNT; i++) {
        const struct ctl_docker_value value = i < CTL_PROTECTION_TAKEOVER
                                                  ? ctl_docker_variable(dockerfile, rows[i].name)
                                                  : ctl_docker_option(dockerfile, rows[i].name);
        if (value.kind != CTL_DOCKER_LITERAL) {
            p.at[i] = value.kind == CTL_DOCKER_ABSENT ? CTL_SWITCH_UNSET : CTL_SWITCH_UNKNOWN;
        } else if (value.text.len > 0) {
            p.at[i] = parse(&rows[i], value.text);
        } else { /* CMake reads an empty option() as OFF. */
            p.at[i] = i == CTL_PROTECTION_LEGACY ? CTL_SWITCH_OFF : CTL_SWITCH_UNSET;
        }
    }
    return p;
}

struct ctl_protections ctl_protections_of_folder(struct span custodians) {
    struct ctl_protections p = { .at[CTL_PROTECTION_APPROVAL] = read_approval(custodians) };
    for (size_t i = CTL_PROTECTION_TEE_KEY; i < CTL_PROTECTION_COUNT; i++) {
        p.at[i] = rows[i].safe;
    }
    return p;
}

static enum ctl_switch effective(const struct ctl_protections *p, size_t idx) {
    const enum ctl_switch legacy = p->at[CTL_PROTECTION_LEGACY];
    if (p->at[idx] != CTL_SWITCH_UNSET) {
        return p->at[idx];
    }
    if (idx < CTL_PROTECTION_HTTP_API) {
        return CTL_SWITCH_OFF;
    }
    return legacy == CTL_SWITCH_UNSET ? CTL_SWITCH_ON : legacy;
}

static struct span spell(const struct row *row, enum ctl_switch value) {
    const char *list = value == CTL_SWITCH_ON ? row->on : row->off;
    list = value == CTL_SWITCH_UNKNOWN ? "unknown" : list;
    return (struct span){ (const uint8_t *)list, strcspn(list, " ") };
}

void ctl_protections_warn(const struct ctl_protections *p) {
    for (size_t i = 0; i < CTL_PROTECTION_COUNT; i++) {
        const struct row *row = &rows[i];
        const enum ctl_switch value = effective(p, i);
        const struct span safe = spell(row, row->safe);
        if (value == CTL_SWITCH_UNKNOWN) {
            ctl_warn("warning: %s is invalid, or cannot be worked out from the build's files. Set "
                     "it once, to a literal value such as %.*s.",
                     row->name, (int)safe.len, (const char *)safe.ptr);
        } else if (value == CTL_SWITCH_ON && i >= CTL_PROTECTION_HTTP_API &&
                   p->at[CTL_PROTECTION_LEGACY] == CTL_SWITCH_OFF) {
            ctl_warn("warning: %s needs ARG NOVA_KMS_LEGACY=ON, or no node will start.", row->name);
        } else if (value != row->safe) {
            ctl_warn("warning: %s is not %.*s, so %s.", row->name, (int)safe.len,
                     (const char *)safe.ptr, row->risk);
        }
    }
}

bool ctl_protections_are_complete(const struct ctl_protections *p) {
    size_t i = 0;
    while (i < CTL_PROTECTION_COUNT && effective(p, i) == rows[i].safe) {
        i++;
    }
    return i == CTL_PROTECTION_COUNT;
}

void ctl_protections_print(const struct ctl_protections *p) {
    printf("\nThe build's effective settings:\n");
    for (size_t i = 0; i < CTL_PROTECTION_COUNT; i++) {
        const struct span value = spell(&rows[i], effective(p, i));
        printf("  %-21s %.*s\n", rows[i].name, (int)value.len, (const char *)value.ptr);
    }
}

json_t *ctl_protections_json(const struct ctl_protections *p) {
    json_t *object = json_object();
    for (size_t i = 0; i < CTL_PROTECTION_COUNT; i++) {
        const enum ctl_switch value = effective(p, i);
        json_t *known = json_boolean(value == CTL_SWITCH_ON);
        if (json_object_set_new(object, rows[i].name,
                                value == CTL_SWITCH_UNKNOWN ? json_null() : known) != 0) {
            json_decref(object);
            return NULL;
        }
    }
    return object;
}
