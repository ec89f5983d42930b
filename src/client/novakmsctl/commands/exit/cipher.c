/* SPDX-License-Identifier: Apache-2.0 */
/* The items of `exit open` that pass an input through a key: decrypt, mac and verify-mac (open.h). */
#include <inttypes.h>

#include "aws_kms/blob.h"
#include "base/secret_json.h"
#include "base/text.h"
#include "crypto/hkdf.h"
#include "novakmsctl/commands/exit/open.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/trust/verify_input.h"

/* Holds the longest ciphertext in hex, with white space. */
#define INPUT_BYTES_MAX (4 * AGE_FILE_BYTES_MAX)

/* ---- Input, in the kit's arena ---- */

static enum ctl_exit allocate(struct exit_opened *x, size_t bytes, struct writer *out) {
    *out = (struct writer){ arena_take(&x->kit.arena, bytes + 1), 0, bytes };
    return out->ptr != NULL ? CTL_DONE : EXIT_FAIL(OTHER, "out of memory.");
}

static bool is_blob(struct span bytes, struct aws_blob *blob) {
    return aws_blob_read(bytes, blob).err == E_OK;
}

/* CTL_FORMAT_DEFAULT detects the format of a ciphertext. */
static enum ctl_exit read_input(struct exit_opened *x, const char *path, enum ctl_format format,
                                struct span *out) {
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    struct writer w = { 0 };
    const char *why = "";
    if (!ctl_input_init(&input, path, "this command", INPUT_BYTES_MAX)) {
        return CTL_OTHER;
    }
    if (input.len == 0) {
        ctl_warn("warning: %s is empty.", input.name);
    }
    const struct span file = { input.bytes, input.len };
    const struct span text = ctl_text_unwrap(file, "ciphertext");
    if (format == CTL_FORMAT_DEFAULT) {
        format =
            is_blob(file, &(struct aws_blob){ 0 }) ? CTL_FORMAT_RAW : ctl_ciphertext_format(text);
    }
    CTL_TRY(allocate(x, file.len, &w));
    if (format == CTL_FORMAT_RAW) {
        CTL_TRY(exit_must(write_span(&w, file)));
    } else if ((format == CTL_FORMAT_HEX ? text_read_hex : ctl_base64_decode)(text, &w, &why).err !=
               E_OK) {
        return EXIT_FAIL(USAGE, "%s %s.", input.name, why);
    }
    *out = writer_span(&w);
    return CTL_DONE;
}

static enum ctl_exit read_associated_data(struct exit_opened *x, struct span *out) {
    const struct ctl_options *o = x->o;
    if (o->keys.associated_data_file != NULL) {
        return read_input(x, o->keys.associated_data_file, CTL_FORMAT_RAW, out);
    }
    if (o->exit.encryption_context == NULL) {
        *out = o->keys.associated_data == NULL ? SPAN_EMPTY : span_str(o->keys.associated_data);
        return CTL_DONE;
    }
    const struct span object = text_trim(span_str(o->exit.encryption_context));
    if (secret_json_read_object(object, NULL, 0).err != E_OK ||
        aws_context_encode(object, &x->kit.arena, out).err != E_OK) {
        return EXIT_FAIL(USAGE, "--encryption-context must be a JSON object of strings.");
    }
    return CTL_DONE;
}

static enum ctl_exit derive_typed(struct exit_opened *x, struct named_key_id *id,
                                  enum named_key_type type, struct exit_key *key) {
    CTL_TRY(exit_resolve(x, id));
    if (id->type != type) {
        return EXIT_FAIL(USAGE, "this input needs a key of type %s, not %s.",
                         named_key_type_name(type), named_key_type_name(id->type));
    }
    CTL_TRY(exit_report(
        x, json_pack("{s:i,s:i}", "version", (int)id->version, "generation", (int)id->generation)));
    return exit_derive(x, id, key);
}

/* ---- Decrypting ---- */

/* As on a node, the ciphertext does not choose its generation: whoever knows a retired one could forge it. */
static enum ctl_exit decrypt_xaes(struct exit_opened *x, struct named_key_id *id,
                                  struct span ciphertext, struct span associated_data,
                                  struct writer *plain) {
    AUTO(exit_key_close) struct exit_key key = { 0 };
    struct named_key_id header = { 0 };
    struct writer scratch = { 0 };
    if (named_key_read_header(ciphertext, &header).err != E_OK) {
        return EXIT_FAIL(USAGE, "the input is not a ciphertext, an age file or an AWS blob.");
    }
    CTL_TRY(exit_set_version(id, header.version));
    enum ctl_exit code = derive_typed(x, id, NAMED_KEY_XAES_256_GCM, &key);
    if (code == CTL_DONE && id->generation != header.generation) {
        code = EXIT_FAIL(
            USAGE,
            "the key's version is of generation %" PRIu32
            ". If it was another key before a loss of data, give --type and --generation.",
            id->generation);
    }
    if (code != CTL_DONE) {
        ctl_warn("the ciphertext names version %" PRIu32 " and generation %" PRIu32 ".",
                 header.version, header.generation);
        return code;
    }
    CTL_TRY(allocate(x, NAMED_KEY_SCRATCH_BYTES + associated_data.len, &scratch));
    const struct named_key_cipher cipher = { &key.named, id, associated_data, scratch.ptr };
    if (named_key_decrypt(&cipher, ciphertext, plain->ptr).err != E_OK) {
        return EXIT_FAIL(
            USAGE, "the ciphertext is damaged, or is of another key, user or associated data.");
    }
    plain->len = ciphertext.len - NAMED_KEY_OVERHEAD_BYTES;
    return CTL_DONE;
}

/* An age file names no version, so each is tried. */
static enum ctl_exit decrypt_age(struct exit_opened *x, struct named_key_id *id, struct span file,
                                 struct writer *plain) {
    const uint32_t lowest = id->version != 0 ? id->version : 1;
    enum err err = E_OK;
    if (id->version == 0) {
        id->version = exit_look_up(x, id->name, 0).newest_version;
    }
    do {
        AUTO(exit_key_close) struct exit_key key = { 0 };
        CTL_TRY(derive_typed(x, id, NAMED_KEY_AGE, &key));
        err = age_open(key.bytes, file, plain->ptr, &plain->len).err;
        id->version--;
    } while (err == E_BAD_AUTH && id->version >= lowest);
    if (err == E_TOO_BIG) {
        return EXIT_FAIL(USAGE,
                         "the age file is too large. Export the key, and use the program age.");
    }
    return err == E_OK
               ? CTL_DONE
               : EXIT_FAIL(USAGE, "the age file is damaged, or is for another key or version.");
}

/* Removes a blob's name from *input. */
static enum ctl_exit select_cipher(struct exit_opened *x, struct span *input,
                                   struct exit_selection *out) {
    struct aws_blob blob = { 0 };
    if (!is_blob(*input, &blob)) {
        return exit_select_named(x, out);
    }
    *input = blob.ciphertext;
    if (x->name == NULL && x->o->keys.user == NULL) {
        out->id = (struct named_key_id){ .app_id = x->kit.app_id, .name = blob.name };
        return exit_set_version(&out->id, x->o->keys.key_version);
    }
    CTL_TRY(exit_select_named(x, out));
    return span_equal(out->id.name, blob.name) ? CTL_DONE
                                               : EXIT_FAIL(USAGE, "the blob is of another key.");
}

enum ctl_exit exit_item_decrypt(struct exit_opened *x) {
    struct exit_selection selected = { 0 };
    struct span input = SPAN_EMPTY;
    struct span associated_data = SPAN_EMPTY;
    struct writer plain = { 0 };
    CTL_TRY(read_associated_data(x, &associated_data));
    CTL_TRY(read_input(x, x->o->file, x->o->keys.input_format, &input));
    CTL_TRY(select_cipher(x, &input, &selected));
    CTL_TRY(allocate(x, input.len, &plain));
    const bool is_age = span_has_prefix(input, SPAN_LIT("age-")) ||
                        span_has_prefix(text_trim(input), SPAN_LIT("-----"));
    if (is_age && associated_data.len > 0) {
        return EXIT_FAIL(USAGE, "an age file has no associated data.");
    }
    CTL_TRY(is_age ? decrypt_age(x, &selected.id, input, &plain)
                   : decrypt_xaes(x, &selected.id, input, associated_data, &plain));
    return exit_put(x, writer_span(&plain), ctl_format_or(x->o->format, CTL_FORMAT_RAW));
}

/* ---- MACs ---- */

/* A version of 0 is the selected one. */
static enum ctl_exit compute_mac(struct exit_opened *x, uint32_t version, bool is_bare,
                                 struct writer *mac) {
    AUTO(exit_key_close) struct exit_key key = { 0 };
    struct exit_selection selected = { 0 };
    struct span message = SPAN_EMPTY;
    CTL_TRY(exit_select_named(x, &selected));
    CTL_TRY(exit_set_version(&selected.id, version));
    CTL_TRY(derive_typed(x, &selected.id, NAMED_KEY_HMAC_SHA256, &key));
    CTL_TRY(read_input(x, x->o->file, ctl_format_or(x->o->keys.input_format, CTL_FORMAT_RAW),
                       &message));
    CTL_TRY(allocate(x, NAMED_KEY_MAC_BYTES, mac));
    if (!is_bare) {
        CTL_TRY(exit_must(write_u8(mac, NAMED_KEY_MAC_FORMAT)));
        CTL_TRY(exit_must(write_u32(mac, selected.id.version)));
    }
    hmac_once((struct span){ key.bytes, sizeof(key.bytes) }, message, mac->ptr + mac->len);
    mac->len += NAMED_KEY_TAG_BYTES;
    return CTL_DONE;
}

enum ctl_exit exit_item_mac(struct exit_opened *x) {
    struct writer mac = { 0 };
    CTL_TRY(compute_mac(x, 0, x->o->keys.is_bare, &mac));
    return exit_put(x, writer_span(&mac), ctl_format_or(x->o->format, CTL_FORMAT_HEX));
}

enum ctl_exit exit_item_verify_mac(struct exit_opened *x) {
    uint8_t bytes[NAMED_KEY_MAC_BYTES] = { 0 };
    struct writer given = { bytes, 0, sizeof(bytes) };
    struct writer mac = { 0 };
    uint32_t version = 0;
    if (!ctl_decode_mac(x->o->operands[3], &given) ||
        (given.len == NAMED_KEY_MAC_BYTES &&
         named_key_read_mac(writer_span(&given), &version).err != E_OK)) {
        return EXIT_FAIL(
            USAGE, "MAC is neither a MAC of 37 bytes nor a bare one of 32, in hex or base64.");
    }
    CTL_TRY(compute_mac(x, version, given.len == NAMED_KEY_TAG_BYTES, &mac));
    if (!secret_equal(mac.ptr, given.ptr, given.len)) {
        return EXIT_FAIL(USAGE, "the MAC is not valid for this message, key and version.");
    }
    CTL_TRY(exit_report(x, json_pack("{s:b}", "is_valid", 1)));
    return exit_put_line(x, "The MAC is valid.");
}
