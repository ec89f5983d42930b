/* SPDX-License-Identifier: Apache-2.0 */
/* Tells an image file from nitro-cli's output, and reads the latter (image.h). */
#include "novakmsctl/commands/app/image.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "base/text.h"
#include "novakmsctl/commands/app/eif.h"
#include "novakmsctl/commands/app/entry_point.h"
#include "novakmsctl/common/output.h"

static void free_bytes(struct writer *w) {
    free(w->ptr);
}

/* PowerShell's > writes UTF-16. All that matters here is ASCII, so other characters become '?'. */
static void narrow_utf16(struct writer *w) {
    const bool is_little = span_has_prefix(writer_span(w), SPAN_LIT("\xff\xfe"));
    if (!is_little && !span_has_prefix(writer_span(w), SPAN_LIT("\xfe\xff"))) {
        return;
    }
    size_t len = 0;
    for (size_t i = 2; i + 1 < w->len; i += 2) {
        const uint8_t low = w->ptr[is_little ? i : i + 1];
        const uint8_t high = w->ptr[is_little ? i + 1 : i];
        w->ptr[len++] = high == 0 && low < 0x80 ? low : '?';
    }
    w->len = len;
}

static RC read_pcrs(const json_t *measurements, struct ctl_image *out, struct status *why) {
    static const char *const names[CTL_IMAGE_PCR_COUNT] = { "PCR0", "PCR1", "PCR2" };
    for (size_t i = 0; i < CTL_IMAGE_PCR_COUNT; i++) {
        const char *hex = json_string_value(json_object_get(measurements, names[i]));
        struct writer pcr = { out->pcrs[i], 0, CTL_PCR_BYTES };
        const char *fault = NULL;
        if (hex == NULL || text_read_hex(text_trim(span_str(hex)), &pcr, &fault).err != E_OK ||
            pcr.len != CTL_PCR_BYTES) {
            return FAIL(why, MALFORMED, "%s is missing, or does not have 96 hex digits", names[i]);
        }
        if (span_is_zero(writer_span(&pcr))) {
            return FAIL(why, MALFORMED,
                        "%s is zero, as in debug mode, in which the host can read the enclave; use "
                        "the output of nitro-cli build-enclave",
                        names[i]);
        }
    }
    return OK;
}

/* Takes the PCRs of one JSON object, if it has any. `jq .Measurements` leaves them at the top. */
static RC take_object(const json_t *object, struct ctl_image *out, bool *is_found,
                      struct status *why) {
    const json_t *nested = json_object_get(object, "Measurements");
    struct ctl_image image = { 0 };
    if (nested == NULL && json_object_get(object, "PCR0") == NULL) {
        return OK;
    }
    if (json_object_get(object, "EnclaveID") != NULL) {
        return FAIL(why, MALFORMED,
                    "it describes whatever a host runs; use your own image, or the output of its "
                    "nitro-cli build-enclave");
    }
    if (json_is_false(json_object_get(object, "CheckCRC")) ||
        json_is_false(json_object_get(object, "SignatureCheck"))) {
        return FAIL(why, MALFORMED,
                    "nitro-cli found the image's CRC or signature wrong; build it again");
    }
    TRY(read_pcrs(nested != NULL ? nested : object, &image, why));
    if (*is_found && !span_equal((struct span){ (const uint8_t *)image.pcrs, sizeof(image.pcrs) },
                                 (struct span){ (const uint8_t *)out->pcrs, sizeof(out->pcrs) })) {
        return FAIL(why, MALFORMED, "it has the PCRs of several images; keep only one build's");
    }
    struct ctl_entry_point entry = { 0 };
    ctl_entry_point_read_metadata(&entry, json_object_get(object, "Metadata"));
    ctl_entry_point_check(&entry, &image.warning);
    *out = image;
    *is_found = true;
    return OK;
}

/* Skips the lines around the JSON, such as progress messages and prompts. */
static RC parse_text(struct span bytes, struct ctl_image *out, struct status *why) {
    struct span rest = SPAN_EMPTY;
    struct span line = SPAN_EMPTY;
    const char *fault = NULL;
    bool is_found = false;
    if (text_read_document(bytes, &rest, &fault).err != E_OK) {
        return FAIL(why, MALFORMED, "it %s", fault);
    }
    const uint8_t *end = rest.ptr + rest.len;
    while (text_next_line(&rest, &line)) {
        if (!span_has_prefix(line, SPAN_LIT("{"))) {
            continue;
        }
        json_error_t error;
        json_auto_t *object = json_loadb((const char *)line.ptr, (size_t)(end - line.ptr),
                                         JSON_DISABLE_EOF_CHECK | JSON_REJECT_DUPLICATES, &error);
        if (object == NULL) {
            return FAIL(why, MALFORMED,
                        "its JSON is cut off, or invalid in its line %d; save nitro-cli's whole "
                        "output, or give the image file",
                        error.line);
        }
        TRY(take_object(object, out, &is_found, why));
        rest.ptr = line.ptr + error.position;
        rest.len = (size_t)(end - rest.ptr);
    }
    return is_found ? OK
                    : FAIL(why, MALFORMED,
                           "it is neither an enclave image file, nor the JSON of a successful "
                           "nitro-cli build-enclave or describe-eif");
}

RC ctl_image_read(FILE *in, struct ctl_image *out, struct status *why) {
    const size_t capacity = CTL_IMAGE_TEXT_BYTES_MAX + 1;
    AUTO(free_bytes) struct writer w = { malloc(capacity), 0, capacity };
    *out = (struct ctl_image){ 0 };
    if (w.ptr == NULL) {
        return FAIL(why, NOMEM, "out of memory");
    }
    w.len = fread(w.ptr, 1, strlen(CTL_EIF_MAGIC), in);
    if (span_equal(writer_span(&w), SPAN_LIT(CTL_EIF_MAGIC))) {
        return ctl_eif_measure(in, out, why);
    }
    w.len += ferror(in) == 0 && feof(in) == 0 ? fread(w.ptr + w.len, 1, capacity - w.len, in) : 0;
    if (ferror(in) != 0) {
        return FAIL(why, IO, "%s", strerror(errno));
    }
    if (w.len == capacity) {
        return FAIL(why, TOO_BIG,
                    "it is no enclave image file, and too large for nitro-cli's output");
    }
    narrow_utf16(&w);
    return parse_text(writer_span(&w), out, why);
}

enum ctl_exit ctl_image_load(const char *path, struct ctl_image *out) {
    struct status why = { 0 };
    const char *name = path == NULL ? "standard input" : path;
    FILE *in = path == NULL ? stdin : fopen(path, "rbe");
    if (in == NULL) {
        ctl_complain("%s could not be opened: %s.", name, strerror(errno));
        return CTL_USAGE;
    }
    const struct rc rc = ctl_image_read(in, out, &why);
    if (path != NULL) {
        (void)fclose(in);
    }
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("%s cannot be used: %s.", name, why.text);
        return CTL_USAGE;
    }
    return CTL_DONE;
}
