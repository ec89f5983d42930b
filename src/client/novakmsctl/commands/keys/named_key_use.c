/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that pass standard input through a named key: sign, encrypt, decrypt, rewrap, mac and verify-mac. */
#include <ctype.h>
#include <inttypes.h>
#include <unistd.h>

#include "aws_kms/blob.h"
#include "base/text.h"
#include "crypto/named_key_id.h"
#include "formats/signature.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/verify_input.h"

#define MESSAGE_BYTES_MAX ((size_t)64 * 1024)
#define ASSOCIATED_DATA_BYTES_MAX ((size_t)64 * 1024)

/* ---- Input ---- */

/* A zeroed struct is closed. */
struct inputs {
    struct novakms_span data; /* Decoded, and owned. */
    enum ctl_format format;   /* From which data was decoded. */
    enum ctl_content content; /* Of the result. */
    struct novakms_span associated_data;
    struct ctl_input associated_file;
};

static void inputs_close(struct inputs *in) {
    ctl_free((void *)(uintptr_t)in->data.ptr);
    ctl_input_close(&in->associated_file);
}

/* The first bytes are unambiguous. A ciphertext starts with the byte 1 ("01" in hex, "AQ" in base64), and
 * an age file with "age-" ("61", "YW") or with the hyphens of its armor ("2d", "LS"). */
enum ctl_format ctl_ciphertext_format(struct span input) {
    const struct span text = text_trim(input);
    if (text.len == 0 || iscntrl(text.ptr[0]) || span_has_prefix(text, SPAN_LIT("age-")) ||
        span_has_prefix(text, SPAN_LIT("-----"))) {
        return CTL_FORMAT_RAW;
    }
    const bool is_hex = text.len >= 2 && isxdigit(text.ptr[0]) && isxdigit(text.ptr[1]);
    return is_hex || text_has_0x(text) ? CTL_FORMAT_HEX : CTL_FORMAT_BASE64;
}

static bool refuse_aws_blob(struct span bytes) {
    struct aws_blob blob = { 0 };
    if (aws_blob_read(bytes, &blob).err != E_OK || blob.ciphertext.len == 0 ||
        blob.ciphertext.ptr[0] != NAMED_KEY_CIPHERTEXT_FORMAT) {
        return false;
    }
    ctl_complain("the input is a blob of the agent's AWS KMS port, whose format differs. Decrypt "
                 "it through that port.");
    return true;
}

static bool decode_ciphertext(struct ctl_input *input, struct inputs *in) {
    const struct span file = { input->bytes, input->len };
    const struct span text = ctl_text_unwrap(file, "ciphertext");
    in->format = ctl_format_or(in->format, ctl_ciphertext_format(text));
    if (in->format != CTL_FORMAT_BASE64) {
        const struct span used = in->format == CTL_FORMAT_RAW ? file : text;
        return ctl_read_text("the ciphertext", (struct novakms_span){ used.ptr, used.len },
                             in->format, &in->data);
    }
    struct writer decoded = { input->bytes, 0, input->len }; /* In place. */
    const char *why = "";
    if (ctl_base64_decode(text, &decoded, &why).err != E_OK) {
        ctl_complain("the ciphertext %s.", why);
        return false;
    }
    in->data = (struct novakms_span){ decoded.ptr, decoded.len };
    input->bytes = NULL;
    return true;
}

static bool read_data(const struct ctl_options *o, const char *purpose, struct inputs *in) {
    const bool is_ciphertext = o->command->id == CTL_DECRYPT || o->command->id == CTL_REWRAP;
    in->format =
        ctl_format_or(o->keys.input_format, is_ciphertext ? CTL_FORMAT_DEFAULT : CTL_FORMAT_RAW);
    const size_t bytes_max =
        o->command->id == CTL_SIGN ? MESSAGE_BYTES_MAX : NOVAKMS_PLAINTEXT_BYTES_MAX;
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    if (!ctl_input_init_encoded(&input, o->file, purpose, bytes_max,
                                is_ciphertext || in->format != CTL_FORMAT_RAW)) {
        return false;
    }
    if (o->command->id == CTL_REWRAP &&
        span_has_prefix(text_trim((struct span){ input.bytes, input.len }), SPAN_LIT("{"))) {
        ctl_complain("%s is JSON, and the output would lack its other members. Pass only the "
                     "ciphertext, for example with jq -r .ciphertext.",
                     input.name);
        return false;
    }
    if (is_ciphertext) {
        return !refuse_aws_blob((struct span){ input.bytes, input.len }) &&
               decode_ciphertext(&input, in) &&
               !refuse_aws_blob((struct span){ in->data.ptr, in->data.len });
    }
    if (!ctl_read_text(input.name, (struct novakms_span){ input.bytes, input.len }, in->format,
                       &in->data)) {
        return false;
    }
    if (in->data.len == 0) { /* Usually the command before the pipe has failed. */
        ctl_warn("warning: %s is empty.", input.name);
        in->content = CTL_CONTENT_OF_EMPTY_INPUT;
    }
    return true;
}

/* Reads the data and the associated data. purpose names the data in messages. Returns the exit code. */
static enum ctl_exit read_inputs(const struct ctl_options *o, const char *purpose,
                                 struct inputs *in) {
    if (o->keys.associated_data != NULL) {
        in->associated_data = novakms_text(o->keys.associated_data);
    }
    if (o->keys.associated_data_file != NULL) {
        struct ctl_input *file = &in->associated_file;
        if (!ctl_input_init(file, o->keys.associated_data_file, "associated data",
                            ASSOCIATED_DATA_BYTES_MAX)) {
            return CTL_OTHER;
        }
        in->associated_data = (struct novakms_span){ file->bytes, file->len };
    }
    if (!read_data(o, purpose, in)) {
        return o->file == NULL ? CTL_USAGE : CTL_OTHER; /* As for put. */
    }
    return CTL_DONE;
}

/* ---- Output ---- */

struct output {
    const char *member; /* The name of the bytes in JSON. */
    struct novakms_span bytes;
    enum ctl_format format; /* Unless --format is given. */
};

static json_t *output_json(const struct ctl_options *o, const struct output *out,
                           const struct novakms_result *result) {
    enum ctl_format format = ctl_format_or(o->format, out->format);
    if (format == CTL_FORMAT_RAW && o->out == NULL) {
        format = CTL_FORMAT_BASE64;
    }
    const bool is_signature = o->command->id == CTL_SIGN;
    const enum ctl_format key_format = format == CTL_FORMAT_RAW ? CTL_FORMAT_HEX : format;
    json_t *x_only_key = NULL;
    if (result->schnorr_key != NULL) {
        const struct novakms_span key = { result->schnorr_key->x_only_key,
                                          NOVAKMS_X_ONLY_KEY_BYTES };
        x_only_key = ctl_json_bytes(key, key_format);
    }
    return json_pack(
        "{s:o,s:s,s:I,s:s*,s:o*,s:o*}", o->out == NULL ? out->member : "file",
        o->out == NULL ? ctl_json_bytes(out->bytes, format) : ctl_json_text(o->out), "format",
        format == CTL_FORMAT_RAW ? "raw" : ctl_format_name(format), "version",
        (json_int_t)result->key_version, "type",
        is_signature ? named_key_type_name((enum named_key_type)result->key_type) : NULL,
        "public_key", is_signature ? ctl_json_bytes(result->public_key, key_format) : NULL,
        "x_only_key", x_only_key);
}

static enum ctl_exit write_output(const struct ctl_options *o, const struct inputs *in,
                                  const struct output *out, const struct novakms_result *result) {
    const enum ctl_format format = ctl_format_or(o->format, out->format);
    if (o->out != NULL) {
        CTL_TRY(ctl_write_file_as(o, o->out, out->bytes, format, in->content));
    } else if (!o->json) {
        CTL_TRY(ctl_write_bytes(STDOUT_FILENO, out->bytes, format));
    }
    return o->json ? ctl_json_print(output_json(o, out, result)) : CTL_DONE;
}

/* ---- The commands ---- */

static enum ctl_exit sign_schnorr(const struct ctl_options *o, struct novakms *client) {
    AUTO(inputs_close) struct inputs in = { 0 };
    CTL_TRY(read_inputs(o, "a digest", &in));
    const struct novakms_sign_schnorr_args args = {
        .name = o->operands[0],
        .version = o->keys.key_version,
        .digest = in.data,
        .is_taproot = o->keys.is_taproot,
        .script_root = { o->keys.script_root.bytes, o->keys.script_root.len },
    };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_sign_schnorr(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    return write_output(o, &in, &(struct output){ "signature", result->bytes, CTL_FORMAT_HEX },
                        result);
}

enum ctl_exit ctl_sign(const struct ctl_options *o, struct novakms *client) {
    if (o->keys.is_schnorr || o->keys.is_taproot) {
        return sign_schnorr(o, client);
    }
    AUTO(inputs_close) struct inputs in = { 0 };
    CTL_TRY(read_inputs(o, "a message (sign its digest with --digest)", &in));
    const struct novakms_sign_args args = { .name = o->operands[0],
                                            .version = o->keys.key_version,
                                            .input = in.data,
                                            .is_digest = o->keys.is_digest };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_sign_with_key(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    struct output out = { "signature", result->bytes, CTL_FORMAT_HEX };
    uint8_t bytes[SIGNATURE_DER_BYTES_MAX] = { 0 };
    struct writer der = { bytes, 0, sizeof(bytes) };
    if (o->keys.der) {
        const struct span raw = { result->bytes.ptr, result->bytes.len };
        if (signature_write_der((enum named_key_type)result->key_type, raw, &der).err != E_OK) {
            ctl_complain("--der is only for signatures of p256 and secp256k1 keys.");
            return CTL_USAGE;
        }
        out.bytes = (struct novakms_span){ der.ptr, der.len };
    }
    return write_output(o, &in, &out, result);
}

enum ctl_exit ctl_encrypt(const struct ctl_options *o, struct novakms *client) {
    AUTO(inputs_close) struct inputs in = { 0 };
    CTL_TRY(read_inputs(o, "a plaintext", &in));
    const struct novakms_encrypt_args args = { .name = o->operands[0],
                                               .plaintext = in.data,
                                               .associated_data = in.associated_data };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_encrypt(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    return write_output(o, &in, &(struct output){ "ciphertext", result->bytes, CTL_FORMAT_BASE64 },
                        result);
}

enum ctl_exit ctl_decrypt(const struct ctl_options *o, struct novakms *client) {
    AUTO(inputs_close) struct inputs in = { 0 };
    CTL_TRY(read_inputs(o, "a ciphertext", &in));
    const struct novakms_decrypt_args args = { .name = o->operands[0],
                                               .ciphertext = in.data,
                                               .associated_data = in.associated_data,
                                               .version = o->keys.key_version };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_decrypt(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    return write_output(o, &in, &(struct output){ "plaintext", result->bytes, CTL_FORMAT_RAW },
                        result);
}

enum ctl_exit ctl_rewrap(const struct ctl_options *o, struct novakms *client) {
    AUTO(inputs_close) struct inputs in = { 0 };
    CTL_TRY(read_inputs(o, "a ciphertext", &in));
    const struct novakms_rewrap_args args = { .name = o->operands[0],
                                              .ciphertext = in.data,
                                              .associated_data = in.associated_data };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_rewrap(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    /* The same format, so that whatever read the old ciphertext reads the new one. */
    return write_output(o, &in, &(struct output){ "ciphertext", result->bytes, in.format }, result);
}

enum ctl_exit ctl_mac(const struct ctl_options *o, struct novakms *client) {
    AUTO(inputs_close) struct inputs in = { 0 };
    CTL_TRY(read_inputs(o, "a message", &in));
    const struct novakms_compute_mac_args args = { .name = o->operands[0],
                                                   .version = o->keys.key_version,
                                                   .message = in.data };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_compute_mac(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    const size_t len = o->keys.is_bare ? NOVAKMS_BARE_MAC_BYTES : NOVAKMS_MAC_BYTES;
    const struct novakms_span mac = { (const uint8_t *)result->bytes.ptr + NOVAKMS_MAC_BYTES - len,
                                      len };
    return write_output(o, &in, &(struct output){ "mac", mac, CTL_FORMAT_HEX }, result);
}

/* The length tells the encoding: a bare MAC in hex is longer than a full one in base64. */
bool ctl_decode_mac(const char *operand, struct writer *out) {
    const struct span text = text_trim(span_str(operand));
    const char *why = "";
    const struct rc rc = text.len >= 2 * (size_t)NOVAKMS_BARE_MAC_BYTES
                             ? text_read_hex(text, out, &why)
                             : ctl_base64_decode(text, out, &why);
    return rc.err == E_OK && (out->len == NOVAKMS_MAC_BYTES || out->len == NOVAKMS_BARE_MAC_BYTES);
}

enum ctl_exit ctl_verify_mac(const struct ctl_options *o, struct novakms *client) {
    uint8_t bytes[NOVAKMS_MAC_BYTES] = { 0 };
    struct writer mac = { bytes, 0, sizeof(bytes) };
    if (!ctl_decode_mac(o->operands[1], &mac)) {
        ctl_complain("the MAC must have 37 bytes, or 32 if it is bare, in hex or base64.");
        return CTL_USAGE;
    }
    AUTO(inputs_close) struct inputs in = { 0 };
    CTL_TRY(read_inputs(o, "a message", &in));
    const struct novakms_verify_mac_args args = { .name = o->operands[0],
                                                  .version = o->keys.key_version,
                                                  .message = in.data,
                                                  .mac = { mac.ptr, mac.len } };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_verify_mac(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    if (o->json) {
        return ctl_json_print(
            json_pack("{s:b,s:I}", "is_valid", 1, "version", (json_int_t)result->key_version));
    }
    printf("The MAC is valid, and is of version %" PRIu32 ".\n", result->key_version);
    return CTL_DONE;
}
