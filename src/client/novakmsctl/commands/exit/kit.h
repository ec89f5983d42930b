/* SPDX-License-Identifier: Apache-2.0 */
/* A kit holds the roots of one application's keys and its decrypted records, encrypted to its owner.
 * docs/reference/exit.md specifies the file. One owner thread. */
#pragma once

#include "base/arena.h"
#include "crypto/age.h"
#include "crypto/eth.h"
#include "crypto/generation.h"
#include "crypto/kdf.h"
#include "formats/backup_hash.h"

#define KIT_BYTES_MAX ((size_t)2 * 1024 * 1024 * 1024)
#define KIT_GENERATION_COUNT (GENERATION_MAX + 1)

/* The first two are also the first byte of a key in an internal namespace. */
enum kit_kind { KIT_KEY = 'k', KIT_SECRET = 's', KIT_VALUE = 'v' };

/* The spans are borrowed, usually from the kit's arena. */
struct kit_record {
    uint8_t kind;
    struct span name;
    struct span value;
    uint64_t expires_unix_ms; /* 0: never. */
    size_t added_idx;         /* Set by kit_add. */
};

/* A zeroed kit is closed. */
struct kit {
    uint64_t app_id;
    uint64_t chain_id;
    struct wallet kms_registry;
    uint64_t backup_unix_ms; /* 0: made without a backup. */
    struct backup_hash backup_hash;
    /* By generation. NULL: missing. They point into the plaintext. */
    const struct kdf_roots *roots[KIT_GENERATION_COUNT];
    /* Recovered from the signatures, so meaningless until one is compared with a known signer. */
    struct wallet signers[KIT_GENERATION_COUNT];
    struct kit_record *records; /* Owned. In a finished kit, in the order of kit_record_compare. */
    size_t record_count;
    size_t record_count_max;
    struct arena arena; /* Wiped with the kit. */
};

/* The master secrets, borrowed, by generation. NULL: missing. */
struct kit_secrets {
    const uint8_t *at[KIT_GENERATION_COUNT];
};

/* The parts of a file, borrowed from it. */
struct kit_file {
    struct age_recipient recipient;
    struct span encrypted_key; /* An age file. */
    struct span header;
    struct span nonce;
    struct span ciphertext;
};

/* Makes an empty kit. */
void kit_init(struct kit *kit);
/* Wipes and frees. Accepts a closed kit. */
void kit_close(struct kit *kit);

/* Appends a record, and borrows its spans. NOMEM. */
RC kit_add(struct kit *kit, const struct kit_record *record);
/* Orders records by kind and name. Returns <0, 0 or >0. */
int kit_record_compare(const struct kit_record *a, const struct kit_record *b);
/* Returns a record of a finished kit, borrowed, or NULL. */
const struct kit_record *kit_find(const struct kit *kit, enum kit_kind kind, struct span name);
/* Returns the number of records of a kind. */
size_t kit_count(const struct kit *kit, enum kit_kind kind);

/* Computes the statement signer of a generation's secret. CRYPTO. */
RC kit_signer(const uint8_t *secret, uint32_t generation, struct wallet *out);
/* Encodes, signs and encrypts the kit into its arena, and sets its roots and signers. INVALID for an unusable recipient;
 * TOO_BIG, NOMEM, IO, CRYPTO. */
RC kit_encrypt(struct kit *kit, const struct kit_secrets *secrets,
               const struct age_recipient *recipient, struct span *out);

/* Splits a file. FUTURE: it has another version. MALFORMED: it is no kit. TRUNCATED. */
RC kit_file_read(struct span bytes, struct kit_file *out);
/* Fills an empty kit from a file and its decrypted key. BAD_AUTH, and the errors of kit_parse. */
RC kit_decrypt(struct kit *kit, const struct kit_file *file,
               const uint8_t key[static XAES_KEY_BYTES]);
/* Fills an empty kit from a plaintext, which it borrows. The names of keys and secrets, and the records of keys, are
 * valid afterwards. FUTURE: a record is of a later release. MALFORMED, TRUNCATED, BAD_AUTH, NOMEM, CRYPTO. */
RC kit_parse(struct kit *kit, struct span plain);
