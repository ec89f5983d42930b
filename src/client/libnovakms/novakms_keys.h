/* SPDX-License-Identifier: Apache-2.0 */
/* The calls of libnovakms for named keys and secrets. A named key is used inside the node and never
 * leaves it. A secret is a value that the application's owner has stored for the application.
 * docs/developers/named-keys.md is the guide.
 *
 * What novakms.h says about threads, ownership, timeouts, results and asynchronous calls applies here
 * too. novakms_free wipes plaintexts, data keys and secrets, and the client wipes its copy of a request.
 *
 * A name has 1 to 128 characters from A-Z a-z 0-9 . _ - / and starts with a letter, a digit or _. A
 * key has versions 1, 2, ... In arguments, version 0 means the newest.
 *
 * To sign, decrypt, rewrap, use a MAC or get a public key with a version whose generation the key's
 * record has lost, pass NAME@GENERATION or NAME@0xPUBLIC_KEY as the name (docs/reference/manual-keys.md).
 *
 * Errors, besides those of any call:
 *   NOT_FOUND            there is no such key, version or secret.
 *   FAILED_PRECONDITION  the version is disabled, or the key's type does not have the operation.
 *   UNAVAILABLE          no node could confirm with a majority that the key's record is current, or
 *                        none uses the version's generation of the master secret.
 *   UNIMPLEMENTED        the nodes that responded are of an older release. */
#pragma once

#include "novakms.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Buffer size for a name, including the NUL. */
#define NOVAKMS_NAME_BYTES 129
#define NOVAKMS_PUBLIC_KEY_BYTES_MAX 65
/* Buffer size for novakms_statement_format. */
#define NOVAKMS_STATEMENT_TEXT_BYTES 2048
#define NOVAKMS_PLAINTEXT_BYTES_MAX 1048576
/* A ciphertext is this much longer than its plaintext. */
#define NOVAKMS_CIPHERTEXT_OVERHEAD_BYTES 49
/* A MAC is the byte 1, the key's version in 4 bytes (big-endian), and the bare HMAC-SHA-256. */
#define NOVAKMS_MAC_BYTES 37
#define NOVAKMS_BARE_MAC_BYTES 32
#define NOVAKMS_SCHNORR_SIGNATURE_BYTES 64
#define NOVAKMS_X_ONLY_KEY_BYTES 32
/* Buffer size for a Taproot address of any network, including the NUL. */
#define NOVAKMS_TAPROOT_ADDRESS_BYTES 65

#if defined(__GNUC__)
#define NOVAKMS_MUST_CHECK __attribute__((warn_unused_result))
#else
#define NOVAKMS_MUST_CHECK
#endif

enum novakms_key_type {
    NOVAKMS_KEY_TYPE_UNSPECIFIED = 0,
    NOVAKMS_KEY_TYPE_XAES_256_GCM = 1, /* Encrypts and decrypts. */
    NOVAKMS_KEY_TYPE_SECP256K1 = 2,    /* Signs, as in Ethereum and Bitcoin. */
    NOVAKMS_KEY_TYPE_ED25519 = 3,      /* Signs, as in RFC 8032. */
    NOVAKMS_KEY_TYPE_P256 = 4,         /* Signs, as in JWT's ES256 and X.509. */
    NOVAKMS_KEY_TYPE_AGE = 5,          /* Decrypts age files. */
    NOVAKMS_KEY_TYPE_HMAC_SHA256 = 6   /* Computes and verifies MACs. */
};

enum novakms_bitcoin_network {
    NOVAKMS_BITCOIN_MAINNET = 0, /* bc1p... */
    NOVAKMS_BITCOIN_TESTNET = 1, /* tb1p..., for testnet3 and testnet4. */
    NOVAKMS_BITCOIN_SIGNET = 2,  /* tb1p... */
    NOVAKMS_BITCOIN_REGTEST = 3  /* bcrt1p... */
};

/* ---- Parts of results ---- */

/* A named key's record. */
struct novakms_key_info {
    const char *name;
    enum novakms_key_type type;
    bool is_public; /* Anybody may read the key's public keys. */
    uint32_t newest_version;
    /* Lower versions are disabled. Greater than newest_version if all are. */
    uint32_t lowest_enabled_version;
    uint32_t generation; /* Of the master secret from which the newest version is derived. */
    uint64_t created_unix_ms;
    uint64_t changed_unix_ms; /* The last rotation, or change of lowest_enabled_version. */
};

/* The cluster's signed statement that a public key belongs to an application. It has no pointers, so
 * it can be copied. docs/reference/named-keys.md defines the signature. */
struct novakms_statement {
    uint64_t chain_id;
    uint8_t kms_registry[NOVAKMS_WALLET_BYTES];
    uint32_t generation;
    uint64_t app_id;
    char name[NOVAKMS_NAME_BYTES];
    enum novakms_key_type type;
    uint32_t version;
    /* SECP256K1 and P256: an uncompressed SEC 1 point, 65 bytes. ED25519 and AGE: 32 bytes. */
    uint8_t public_key[NOVAKMS_PUBLIC_KEY_BYTES_MAX];
    size_t public_key_len;
    uint8_t signature[NOVAKMS_SIGNATURE_BYTES];
};

/* The address that signs the statements of one generation. novakms_status returns them in `signers`. */
struct novakms_signer {
    uint32_t generation;
    uint8_t address[NOVAKMS_WALLET_BYTES];
};

/* A public key of BIP 340. It has no pointers, so it can be copied. */
struct novakms_schnorr_key {
    /* Verifies the signatures. With is_taproot, this is the output key. */
    uint8_t x_only_key[NOVAKMS_X_ONLY_KEY_BYTES];
    /* Only novakms_get_schnorr_key sets these two. */
    bool has_odd_y;                              /* For the control block of a script path. */
    char address[NOVAKMS_TAPROOT_ADDRESS_BYTES]; /* Empty without is_taproot. */
};

/* A secret without its value. */
struct novakms_secret_info {
    const char *name;
    uint64_t value_bytes;
    uint8_t set_by[NOVAKMS_WALLET_BYTES]; /* Who stored it: the owner or a delegate. */
    uint8_t owner[NOVAKMS_WALLET_BYTES];  /* The application's owner at that time. */
    uint64_t set_unix_ms;
};

/* ---- Arguments ---- */

struct novakms_create_key_args {
    const char *name;
    enum novakms_key_type type;
    bool is_public; /* Not for XAES_256_GCM and HMAC_SHA256, which have no public key. */
    /* Optional. FAILED_PRECONDITION, and nothing is created, if version 1 has another public key.
     * Without a generation, the node finds the generation that yields this public key. */
    struct novakms_span expected_public_key;
    /* Optional: the generation of version 1. By default a new key uses the newest. In a cluster that has
     * rotated and has lost data, a key without a record needs this or expected_public_key. */
    bool has_generation; /* Needed only to name generation 0. */
    uint32_t generation;
    uint32_t timeout_ms;
};

/* For calls that need only the name of a key or secret. */
struct novakms_name_args {
    const char *name;
    uint32_t timeout_ms;
};

/* One page of keys or secrets. */
struct novakms_page_args {
    const char *after; /* The last name of the previous page; NULL for the first page. */
    uint32_t limit;    /* Names per page, 1 to 1000. 0 means 100. */
    uint32_t timeout_ms;
};

struct novakms_rotate_key_args {
    const char *name;
    /* If not 0: FAILED_PRECONDITION unless this is the newest version. Set it, so that neither a retry
     * nor another instance rotates a second time. */
    uint32_t from_version;
    /* Optional, to bring back a version that was lost with the key's record: its generation. */
    bool has_generation; /* Needed only to name generation 0. */
    uint32_t generation;
    uint32_t timeout_ms;
};

struct novakms_key_version_args {
    const char *name;
    uint32_t version;
    uint32_t timeout_ms;
};

struct novakms_encrypt_args {
    const char *name;
    struct novakms_span plaintext; /* At most NOVAKMS_PLAINTEXT_BYTES_MAX. */
    /* Authenticated, but not part of the ciphertext: decryption needs the same bytes. At most 64 KiB. */
    struct novakms_span associated_data;
    uint32_t timeout_ms;
};

struct novakms_decrypt_args {
    const char *name;
    struct novakms_span ciphertext;      /* For an AGE key: a binary or armored age file. */
    struct novakms_span associated_data; /* Empty for an AGE key. */
    uint32_t version; /* Only for an AGE key. 0 tries the 8 newest enabled versions. */
    uint32_t timeout_ms;
};

struct novakms_rewrap_args {
    const char *name;
    struct novakms_span ciphertext;
    struct novakms_span associated_data;
    uint32_t timeout_ms;
};

struct novakms_data_key_args {
    const char *name;
    uint32_t length; /* The data key's length in bytes, 16 to 1024. 0 means 32. */
    struct novakms_span associated_data;
    uint32_t timeout_ms;
};

struct novakms_cipher_entry {
    struct novakms_span input; /* A plaintext for novakms_batch_encrypt, otherwise a ciphertext. */
    struct novakms_span associated_data;
};

/* 1 to NOVAKMS_BATCH_COUNT_MAX entries for one XAES_256_GCM key. Their plaintexts and associated data
 * total at most NOVAKMS_PLAINTEXT_BYTES_MAX. */
struct novakms_batch_cipher_args {
    const char *name;
    const struct novakms_cipher_entry *entries;
    size_t entry_count;
    uint32_t timeout_ms;
};

struct novakms_sign_args {
    const char *name;
    uint32_t version;
    /* SECP256K1: a digest of 32 bytes. ED25519 and P256: a message of at most 64 KiB. */
    struct novakms_span input;
    /* P256: input is a SHA-256 digest. No effect for SECP256K1. INVALID_ARGUMENT for ED25519. */
    bool is_digest;
    uint32_t timeout_ms;
};

struct novakms_sign_schnorr_args {
    const char *name;
    uint32_t version;
    /* 32 bytes: a transaction's signature hash, or a Nostr event's id. */
    struct novakms_span digest;
    bool is_taproot; /* Signs with the output key of BIP 341, in place of the key itself. */
    /* With is_taproot: the Merkle root of the output's scripts, 32 bytes. Empty if it has none (BIP 86). */
    struct novakms_span script_root;
    uint32_t timeout_ms;
};

struct novakms_schnorr_key_args {
    const char *name;
    uint32_t version;
    bool is_taproot; /* These two must be the same as for signing. */
    struct novakms_span script_root;
    enum novakms_bitcoin_network network; /* Of the address. */
    uint32_t timeout_ms;
};

struct novakms_compute_mac_args {
    const char *name;
    uint32_t version;
    struct novakms_span message; /* At most NOVAKMS_PLAINTEXT_BYTES_MAX. */
    uint32_t timeout_ms;
};

struct novakms_verify_mac_args {
    const char *name;
    /* Required for a bare MAC. Otherwise 0, or the only version that is accepted. */
    uint32_t version;
    struct novakms_span message;
    struct novakms_span mac; /* NOVAKMS_MAC_BYTES, or NOVAKMS_BARE_MAC_BYTES. */
    uint32_t timeout_ms;
};

struct novakms_export_key_args {
    const char *name;
    uint32_t version;
    const char *recipient; /* "age1..." */
    uint32_t timeout_ms;
};

struct novakms_published_key_args {
    uint64_t app_id;
    const char *name;
    uint32_t version;
    uint32_t timeout_ms;
};

/* ---- Managing keys ----
 *
 * The three writes have the errors of novakms_put_if, and return the key's record in keys[0]. The
 * client retries them after an unknown outcome, except a rotation without from_version. If such a
 * retry fails too, the result has maybe_executed. */

/* Creates a key with version 1, and sets `created`. Also succeeds if the key exists with the same type
 * and is_public, so a program can call it at every start. Otherwise ALREADY_EXISTS. */
NOVAKMS_API enum novakms_code novakms_create_key(struct novakms *client,
                                                 const struct novakms_create_key_args *args,
                                                 struct novakms_result **out);
/* Adds a version, which becomes the newest and uses the newest generation. Older versions stay enabled. */
NOVAKMS_API enum novakms_code novakms_rotate_key(struct novakms *client,
                                                 const struct novakms_rotate_key_args *args,
                                                 struct novakms_result **out);
/* As novakms_rotate_key, which fails with INVALID_ARGUMENT if the new version's number may have named
 * another key before a loss of data. This call accepts that. It needs from_version and a generation. */
NOVAKMS_API enum novakms_code
novakms_rotate_key_confirm_reuse(struct novakms *client, const struct novakms_rotate_key_args *args,
                                 struct novakms_result **out);
/* Disables `version`, which must not be 0, and all older versions. Only the application's owner can
 * enable them again. */
NOVAKMS_API enum novakms_code novakms_disable_key(struct novakms *client,
                                                  const struct novakms_key_version_args *args,
                                                  struct novakms_result **out);
/* Returns the key's record in keys[0]. */
NOVAKMS_API enum novakms_code novakms_describe_key(struct novakms *client,
                                                   const struct novakms_name_args *args,
                                                   struct novakms_result **out);
/* Returns one page in `keys`, in the byte order of the names, and sets has_more. */
NOVAKMS_API enum novakms_code novakms_list_keys(struct novakms *client,
                                                const struct novakms_page_args *args,
                                                struct novakms_result **out);

/* ---- Using keys ----
 *
 * Each call returns its output in `bytes`, and the version that it used in key_version. */

/* Encrypts with the newest version of an XAES_256_GCM key. */
NOVAKMS_API enum novakms_code novakms_encrypt(struct novakms *client,
                                              const struct novakms_encrypt_args *args,
                                              struct novakms_result **out);
/* Decrypts with an XAES_256_GCM or AGE key. INVALID_ARGUMENT if the ciphertext is damaged, or belongs to
 * another key, application or associated data. */
NOVAKMS_API enum novakms_code novakms_decrypt(struct novakms *client,
                                              const struct novakms_decrypt_args *args,
                                              struct novakms_result **out);
/* Re-encrypts a ciphertext with the newest version, without returning the plaintext. */
NOVAKMS_API enum novakms_code novakms_rewrap(struct novakms *client,
                                             const struct novakms_rewrap_args *args,
                                             struct novakms_result **out);
/* Returns a random key in `bytes`, and the same key encrypted in `ciphertext`. */
NOVAKMS_API enum novakms_code novakms_generate_data_key(struct novakms *client,
                                                        const struct novakms_data_key_args *args,
                                                        struct novakms_result **out);
/* A batch returns OK if the node processed the entries. Check the code of each of `items`. An item's
 * output is in its `bytes`, and its version in item_key_versions. */
NOVAKMS_API enum novakms_code novakms_batch_encrypt(struct novakms *client,
                                                    const struct novakms_batch_cipher_args *args,
                                                    struct novakms_result **out);
NOVAKMS_API enum novakms_code novakms_batch_decrypt(struct novakms *client,
                                                    const struct novakms_batch_cipher_args *args,
                                                    struct novakms_result **out);
NOVAKMS_API enum novakms_code novakms_batch_rewrap(struct novakms *client,
                                                   const struct novakms_batch_cipher_args *args,
                                                   struct novakms_result **out);
/* Signs with a named key, and also sets key_type and public_key. (novakms_sign signs with the client's
 * wallet.) The signature is
 *   SECP256K1  r, s and a recovery id of 0 or 1: 65 bytes, deterministic, with a low s.
 *   ED25519    64 bytes.
 *   P256       r and s: 64 bytes, as in a JWT. */
NOVAKMS_API enum novakms_code novakms_sign_with_key(struct novakms *client,
                                                    const struct novakms_sign_args *args,
                                                    struct novakms_result **out);

/* ---- Schnorr signatures (BIP 340), for Taproot and Nostr ----
 *
 * Both calls need a SECP256K1 key. They set key_version, schnorr_key, and public_key: the untweaked key as an
 * uncompressed point, whose bytes 1 to 32 are a Taproot output's internal key. UNIMPLEMENTED if all nodes are of
 * release 0.3.0 or older. */

/* Returns the signature in `bytes`. The nonce is randomized, so two signatures of one digest differ. */
NOVAKMS_API enum novakms_code novakms_sign_schnorr(struct novakms *client,
                                                   const struct novakms_sign_schnorr_args *args,
                                                   struct novakms_result **out);
/* Returns the key that verifies the signatures and, with is_taproot, the output's address. */
NOVAKMS_API enum novakms_code novakms_get_schnorr_key(struct novakms *client,
                                                      const struct novakms_schnorr_key_args *args,
                                                      struct novakms_result **out);

/* ---- MACs ----
 *
 * Both calls need an HMAC_SHA256 key, and set key_version. They, and the calls that manage such a key, return
 * UNIMPLEMENTED if all nodes are of release 0.3.0 or older. */

/* Returns the MAC in `bytes`. It names its version, so it stays verifiable after a rotation. A program that keeps
 * only the last NOVAKMS_BARE_MAC_BYTES must keep key_version too. */
NOVAKMS_API enum novakms_code novakms_compute_mac(struct novakms *client,
                                                  const struct novakms_compute_mac_args *args,
                                                  struct novakms_result **out);
/* Returns NOVAKMS_OK only if the MAC is valid; reject the message after any other code. INVALID_ARGUMENT if the MAC
 * is damaged, or belongs to another message, key or application. The comparison takes constant time. */
NOVAKMS_API NOVAKMS_MUST_CHECK enum novakms_code
novakms_verify_mac(struct novakms *client, const struct novakms_verify_mac_args *args,
                   struct novakms_result **out);

/* ---- Export ---- */

/* Returns in `bytes` the private key of a name under ".export/", as the age file of ExportKeyResponse in keys.proto.
 * Sets public_key, key_type and key_version. The recipient gets the wallet for good, so authenticate it first.
 * FAILED_PRECONDITION for any other key. UNIMPLEMENTED if all nodes are of release 0.5.0 or older. */
NOVAKMS_API enum novakms_code novakms_export_key(struct novakms *client,
                                                 const struct novakms_export_key_args *args,
                                                 struct novakms_result **out);

/* ---- Public keys ----
 *
 * Both calls set `statement`, and copy three of its fields to public_key, key_type and key_version.
 * They do not verify the statement, because the client has authenticated the node. For an imported key, its
 * signature is zero and never verifies. */

/* Returns a public key of the caller's application. */
NOVAKMS_API enum novakms_code novakms_get_public_key(struct novakms *client,
                                                     const struct novakms_key_version_args *args,
                                                     struct novakms_result **out);
/* Returns a public key of any application. Needs no identity. NOT_FOUND also if the key was not
 * created with is_public. */
NOVAKMS_API enum novakms_code
novakms_get_published_key(struct novakms *client, const struct novakms_published_key_args *args,
                          struct novakms_result **out);

/* ---- Statements, offline ----
 *
 * These functions need no client, and are thread-safe. error may be NULL. */

/* What a verifier knows in advance. Never take these values from the statement. */
struct novakms_verify_args {
    /* The cluster's statement signer: "0x" and 40 hex digits. Or one signer for each generation that the
     * verifier accepts, as in "0=0x...,2=0x...". */
    const char *signer;
    uint64_t app_id;
    const char *name;
};

/* Returns OK if the signer has signed the statement, and the statement is about that app and name.
 * Otherwise INVALID_ARGUMENT. A statement does not prove that its version is still enabled. */
NOVAKMS_API enum novakms_code novakms_statement_verify(const struct novakms_statement *statement,
                                                       const struct novakms_verify_args *args,
                                                       char error[NOVAKMS_TEXT_BYTES]);
/* Parses a statement's JSON, and verifies it like novakms_statement_verify. *out is zero on failure. */
NOVAKMS_API enum novakms_code novakms_statement_read(struct novakms_span json,
                                                     const struct novakms_verify_args *args,
                                                     struct novakms_statement *out,
                                                     char error[NOVAKMS_TEXT_BYTES]);

enum novakms_key_form {
    NOVAKMS_KEY_FORM_PEM = 0, /* A SubjectPublicKeyInfo. It ends with a newline. */
    NOVAKMS_KEY_FORM_JWK = 1,
    /* SECP256K1: the Ethereum address. ED25519: the Solana address. AGE: the recipient. Otherwise
     * FAILED_PRECONDITION. */
    NOVAKMS_KEY_FORM_ADDRESS = 2,
    NOVAKMS_KEY_FORM_STATEMENT = 3 /* The JSON for novakms_statement_read, on one line. */
};

/* Writes a form of the statement's public key as a C string, which is empty on failure. Does not verify
 * the statement. INVALID_ARGUMENT if the statement is malformed. */
NOVAKMS_API enum novakms_code novakms_statement_format(const struct novakms_statement *statement,
                                                       enum novakms_key_form form,
                                                       char text[NOVAKMS_STATEMENT_TEXT_BYTES],
                                                       char error[NOVAKMS_TEXT_BYTES]);

/* ---- Secrets ---- */

/* Returns a secret's value in `bytes`, and its origin in secrets[0]. */
NOVAKMS_API enum novakms_code novakms_get_secret(struct novakms *client,
                                                 const struct novakms_name_args *args,
                                                 struct novakms_result **out);
/* Returns one page in `secrets`, in the byte order of the names, and sets has_more. */
NOVAKMS_API enum novakms_code novakms_list_secrets(struct novakms *client,
                                                   const struct novakms_page_args *args,
                                                   struct novakms_result **out);

/* ---- The asynchronous forms ---- */

NOVAKMS_API uint64_t novakms_create_key_start(struct novakms *client,
                                              const struct novakms_create_key_args *args,
                                              void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_rotate_key_start(struct novakms *client,
                                              const struct novakms_rotate_key_args *args,
                                              void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_rotate_key_confirm_reuse_start(
    struct novakms *client, const struct novakms_rotate_key_args *args, void *data,
    novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_disable_key_start(struct novakms *client,
                                               const struct novakms_key_version_args *args,
                                               void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_describe_key_start(struct novakms *client,
                                                const struct novakms_name_args *args, void *data,
                                                novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_list_keys_start(struct novakms *client,
                                             const struct novakms_page_args *args, void *data,
                                             novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_encrypt_start(struct novakms *client,
                                           const struct novakms_encrypt_args *args, void *data,
                                           novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_decrypt_start(struct novakms *client,
                                           const struct novakms_decrypt_args *args, void *data,
                                           novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_rewrap_start(struct novakms *client,
                                          const struct novakms_rewrap_args *args, void *data,
                                          novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_generate_data_key_start(struct novakms *client,
                                                     const struct novakms_data_key_args *args,
                                                     void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_batch_encrypt_start(struct novakms *client,
                                                 const struct novakms_batch_cipher_args *args,
                                                 void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_batch_decrypt_start(struct novakms *client,
                                                 const struct novakms_batch_cipher_args *args,
                                                 void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_batch_rewrap_start(struct novakms *client,
                                                const struct novakms_batch_cipher_args *args,
                                                void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_sign_with_key_start(struct novakms *client,
                                                 const struct novakms_sign_args *args, void *data,
                                                 novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_sign_schnorr_start(struct novakms *client,
                                                const struct novakms_sign_schnorr_args *args,
                                                void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_get_schnorr_key_start(struct novakms *client,
                                                   const struct novakms_schnorr_key_args *args,
                                                   void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_compute_mac_start(struct novakms *client,
                                               const struct novakms_compute_mac_args *args,
                                               void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_verify_mac_start(struct novakms *client,
                                              const struct novakms_verify_mac_args *args,
                                              void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_export_key_start(struct novakms *client,
                                              const struct novakms_export_key_args *args,
                                              void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_get_public_key_start(struct novakms *client,
                                                  const struct novakms_key_version_args *args,
                                                  void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_get_published_key_start(struct novakms *client,
                                                     const struct novakms_published_key_args *args,
                                                     void *data, novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_get_secret_start(struct novakms *client,
                                              const struct novakms_name_args *args, void *data,
                                              novakms_result_cb result_cb);
NOVAKMS_API uint64_t novakms_list_secrets_start(struct novakms *client,
                                                const struct novakms_page_args *args, void *data,
                                                novakms_result_cb result_cb);

#ifdef __cplusplus
}
#endif
