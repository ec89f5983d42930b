/* SPDX-License-Identifier: Apache-2.0 */
/* Hashes an enclave image file as the hypervisor does (eif.h). The file's metadata only serves warnings.
 *
 * The format describes each section twice: in the file's table and in the section's own header. Parsers differ in
 * which they follow, and the hypervisor's is not public. Like tools/release/eif.py, this one accepts only files in
 * which both agree, and in which every byte belongs to exactly one section. */
#include "novakmsctl/commands/app/eif.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <nettle/sha2.h>

#include "novakmsctl/commands/app/entry_point.h"

#define MAGIC_BYTES (sizeof(CTL_EIF_MAGIC) - 1)
#define HEADER_BYTES 548u
#define RESOURCES_BYTES 18u /* The suggested memory and CPUs, and a reserved field. */
#define SECTION_HEADER_BYTES 12u
#define SECTION_COUNT_MAX 32u
#define FLAG_AARCH64 1u
#define CHUNK_BYTES 4096u
#define METADATA_BYTES_MAX 262144u /* Larger metadata is ignored. */

enum kind { KERNEL = 1, CMDLINE, RAMDISK, SIGNATURE, METADATA };

struct header {
    uint16_t count;
    uint64_t offsets[SECTION_COUNT_MAX];
    uint64_t sizes[SECTION_COUNT_MAX];
    uint32_t crc;
};

struct eif {
    FILE *in;
    uint64_t offset;
    uint32_t crc; /* Inverted. */
    uint32_t crc_table[256];
    size_t measured_count; /* The kernel, the command line and the ramdisks so far. */
    struct sha384_ctx contents[CTL_IMAGE_PCR_COUNT];
    struct ctl_entry_point entry;
};

/* ---- Reading ---- */

static void start_crc(struct eif *e) {
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t value = i;
        for (unsigned bit = 0; bit < 8; bit++) {
            value = (value >> 1) ^ ((value & 1) != 0 ? 0xedb88320u : 0);
        }
        e->crc_table[i] = value;
    }
    e->crc = UINT32_MAX;
}

static void add_to_crc(struct eif *e, struct span bytes) {
    uint32_t crc = e->crc;
    for (size_t i = 0; i < bytes.len; i++) {
        crc = e->crc_table[(crc ^ bytes.ptr[i]) & 0xff] ^ (crc >> 8);
    }
    e->crc = crc;
}

static RC take(struct eif *e, uint8_t *out, size_t len, struct status *why) {
    if (fread(out, 1, len, e->in) != len) {
        return ferror(e->in) != 0 ? FAIL(why, IO, "%s", strerror(errno))
                                  : FAIL(why, MALFORMED, "the image is truncated; copy it again");
    }
    e->offset += len;
    return OK;
}

static RC read_table(struct reader *r, struct header *out) {
    struct span unused = SPAN_EMPTY;
    TRY(read_span(r, RESOURCES_BYTES, &unused));
    TRY(read_u16(r, &out->count));
    for (size_t i = 0; i < SECTION_COUNT_MAX; i++) {
        TRY(read_u64(r, &out->offsets[i]));
    }
    for (size_t i = 0; i < SECTION_COUNT_MAX; i++) {
        TRY(read_u64(r, &out->sizes[i]));
    }
    TRY(read_span(r, sizeof(uint32_t), &unused));
    return read_u32(r, &out->crc);
}

static RC read_header(struct eif *e, struct header *out, struct status *why) {
    uint8_t bytes[HEADER_BYTES - MAGIC_BYTES];
    struct reader r = { bytes, sizeof(bytes) };
    uint16_t version = 0;
    uint16_t flags = 0;
    TRY(take(e, bytes, sizeof(bytes), why));
    add_to_crc(e, SPAN_LIT(CTL_EIF_MAGIC));
    add_to_crc(e, (struct span){ bytes, sizeof(bytes) - sizeof(out->crc) });
    TRY(read_u16(&r, &version));
    TRY(read_u16(&r, &flags));
    TRY(read_table(&r, out));
    if (version < 2 || version > 4 || flags > FLAG_AARCH64) {
        return FAIL(why, MALFORMED,
                    "the image has an unknown version or flag; use the output of nitro-cli "
                    "describe-eif instead");
    }
    bool fits = out->count <= SECTION_COUNT_MAX;
    for (size_t i = out->count; i < SECTION_COUNT_MAX; i++) {
        fits = fits && out->offsets[i] == 0 && out->sizes[i] == 0;
    }
    return fits ? OK : FAIL(why, MALFORMED, "the image's table has another number of sections");
}

/* ---- Hashing ---- */

/* PCR0 covers all measured sections, PCR1 those up to the first ramdisk, and PCR2 the other ramdisks. */
static RC read_content(struct eif *e, uint64_t len, uint16_t kind, struct status *why) {
    const bool is_measured = kind <= RAMDISK;
    uint8_t chunk[CHUNK_BYTES];
    struct sha384_ctx *part = &e->contents[e->measured_count < RAMDISK ? 1 : 2];
    ctl_entry_point_begin_ramdisk(&e->entry);
    while (len > 0) {
        const size_t chunk_len = len < sizeof(chunk) ? (size_t)len : sizeof(chunk);
        TRY(take(e, chunk, chunk_len, why));
        add_to_crc(e, (struct span){ chunk, chunk_len });
        if (is_measured) {
            sha384_update(&e->contents[0], chunk_len, chunk);
            sha384_update(part, chunk_len, chunk);
        }
        if (kind == RAMDISK) {
            ctl_entry_point_read_ramdisk(&e->entry, (struct span){ chunk, chunk_len });
        }
        len -= chunk_len;
    }
    e->measured_count += is_measured ? 1 : 0;
    return OK;
}

static RC read_metadata(struct eif *e, size_t len, struct status *why) {
    uint8_t *bytes = malloc(len + 1);
    if (bytes == NULL) {
        return FAIL(why, NOMEM, "out of memory");
    }
    const struct rc rc = take(e, bytes, len, why);
    if (rc.err == E_OK) {
        json_auto_t *metadata = json_loadb((const char *)bytes, len, 0, NULL);
        add_to_crc(e, (struct span){ bytes, len });
        ctl_entry_point_read_metadata(&e->entry, metadata);
    }
    free(bytes);
    return rc;
}

static RC read_section(struct eif *e, const struct header *header, size_t idx, struct status *why) {
    uint8_t bytes[SECTION_HEADER_BYTES];
    struct reader r = { bytes, sizeof(bytes) };
    uint16_t kind = 0;
    uint16_t flags = 0;
    uint64_t len = 0;
    if (header->offsets[idx] != e->offset) {
        return FAIL(why, MALFORMED, "the image has a gap or an overlap before section %zu", idx);
    }
    TRY(take(e, bytes, sizeof(bytes), why));
    add_to_crc(e, (struct span){ bytes, sizeof(bytes) });
    TRY(read_u16(&r, &kind));
    TRY(read_u16(&r, &flags));
    TRY(read_u64(&r, &len));
    if (len != header->sizes[idx]) {
        return FAIL(why, MALFORMED, "section %zu of the image has two different sizes", idx);
    }
    if (kind < KERNEL || kind > METADATA || flags != 0) {
        return FAIL(why, MALFORMED, "section %zu of the image has an unknown type or flag", idx);
    }
    const size_t expected = e->measured_count < RAMDISK ? e->measured_count + 1 : RAMDISK;
    if (kind <= RAMDISK && kind != expected) {
        return FAIL(why, MALFORMED,
                    "the image must have a kernel, a command line and ramdisks, in that order");
    }
    return kind == METADATA && len <= METADATA_BYTES_MAX ? read_metadata(e, (size_t)len, why)
                                                         : read_content(e, len, kind, why);
}

static RC read_sections(struct eif *e, struct status *why) {
    struct header header = { 0 };
    TRY(read_header(e, &header, why));
    for (size_t i = 0; i < header.count; i++) {
        TRY(read_section(e, &header, i, why));
    }
    if (e->measured_count < RAMDISK) {
        return FAIL(why, MALFORMED, "the image has no ramdisk");
    }
    if (fgetc(e->in) != EOF) {
        return FAIL(why, MALFORMED, "other bytes follow the image's last section");
    }
    return ~e->crc == header.crc
               ? OK
               : FAIL(why, MALFORMED, "the image's CRC is wrong; copy or build it again");
}

RC ctl_eif_measure(FILE *in, struct ctl_image *out, struct status *why) {
    struct eif e = { .in = in, .offset = MAGIC_BYTES };
    start_crc(&e);
    for (size_t i = 0; i < CTL_IMAGE_PCR_COUNT; i++) {
        sha384_init(&e.contents[i]);
    }
    TRY(read_sections(&e, why));
    for (size_t i = 0; i < CTL_IMAGE_PCR_COUNT; i++) {
        /* A register starts as zeros, and is extended with the hash. A digest resets its context. */
        uint8_t extended[2 * CTL_PCR_BYTES] = { 0 };
        sha384_digest(&e.contents[i], CTL_PCR_BYTES, extended + CTL_PCR_BYTES);
        sha384_update(&e.contents[i], sizeof(extended), extended);
        sha384_digest(&e.contents[i], CTL_PCR_BYTES, out->pcrs[i]);
    }
    ctl_entry_point_check(&e.entry, &out->warning);
    out->is_computed = true;
    return OK;
}
