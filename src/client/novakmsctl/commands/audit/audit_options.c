/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and checks the options of the audit command (audit.h). */
#include "base/clock.h"
#include "base/text.h"
#include "formats/audit_log.h"
#include "novakmsctl/commands/audit/audit.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/authorize.h"
#include "novakmsctl/trust/verify_input.h"

bool ctl_parse_reader(const char *text, void *field) {
    static const char *const names[] = {
        [CTL_READER_CLUSTER] = "cluster", [CTL_READER_OWNER] = "owner", [CTL_READER_APP] = "app"
    };
    for (unsigned i = CTL_READER_CLUSTER; i <= CTL_READER_APP; i++) {
        if (text_is(text_setting(text), names[i])) {
            *(enum ctl_reader *)field = i;
            return true;
        }
    }
    return false;
}

bool ctl_parse_audit_time(const char *text, void *field) {
    const struct span time = text_setting(text);
    uint8_t midnight[sizeof("2026-01-15T00:00:00Z") - 1];
    struct writer w = { midnight, 0, sizeof(midnight) };
    uint64_t *unix_ms = field;
    uint64_t age_ms = 0;
    if (cli_parse_duration(text, CTL_TTL_MS_MAX, &age_ms)) {
        *unix_ms = clock_unix_ms() - age_ms;
        return true;
    }
    const bool is_date =
        write_span(&w, time).err == E_OK && write_span(&w, SPAN_LIT("T00:00:00Z")).err == E_OK;
    struct rc rc = ctl_time_read(is_date ? writer_span(&w) : time, unix_ms);
    *unix_ms += *unix_ms == 0 ? 1 : 0; /* 0 means no limit. */
    return rc.err == E_OK;
}

/* Appends to the kinds of any earlier --kind. *kinds then points to static memory. */
static bool add_kinds(const char *text, const char **kinds) {
    static char all[AUDIT_KINDS_BYTES_MAX + 1];
    struct writer w = { (uint8_t *)all, *kinds == NULL ? 0 : strlen(all), AUDIT_KINDS_BYTES_MAX };
    const bool fits =
        (w.len == 0 || write_u8(&w, ',').err == E_OK) && write_span(&w, span_str(text)).err == E_OK;
    all[w.len] = '\0';
    *kinds = all;
    return fits;
}

bool ctl_parse_audit_kinds(const char *text, void *field) {
    for (const char *word = text;; word++) {
        const struct span name = { (const uint8_t *)word, strcspn(word, ",") };
        bool is_known = false;
        for (unsigned i = 0; i < AUDIT_KIND_COUNT && name.len > 0; i++) {
            is_known = is_known || audit_kinds_match(name, span_str(audit_kind_info(i)->name));
        }
        word += name.len;
        if (!is_known || *word == '\0') {
            return is_known && add_kinds(text, field);
        }
    }
}

bool ctl_check_audit_options(const struct ctl_options *o) {
    const bool signs = ctl_has_signing_option(o);
    if (o->file != NULL &&
        (o->audit.follow || o->out != NULL || signs || o->audit.reader != CTL_READER_DEFAULT)) {
        ctl_complain("--file takes only --signer, --json and the filters.");
    } else if (o->file != NULL && o->signer == NULL) {
        ctl_complain(
            "--file needs --signer, the cluster's statement signer from a source that you trust.");
    } else if (o->audit.follow && (o->out != NULL || o->audit.before_unix_ms != 0)) {
        ctl_complain("--follow excludes --out and --before.");
    } else if (o->audit.before_unix_ms != 0 && o->audit.before_unix_ms <= o->audit.since_unix_ms) {
        ctl_complain("--before must be later than --since.");
    } else if (o->audit.reader == CTL_READER_APP && signs) {
        ctl_complain("--as app needs no signature and no permission, only --identity.");
    } else {
        return true;
    }
    return false;
}
