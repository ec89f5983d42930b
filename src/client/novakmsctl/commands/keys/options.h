/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "libnovakms/novakms_keys.h"
#include "novakmsctl/common/format.h"

struct ctl_raw_public_key {
    uint8_t bytes[NOVAKMS_PUBLIC_KEY_BYTES_MAX];
    size_t len; /* 0: not given. */
};

struct ctl_script_root {
    uint8_t bytes[32];
    size_t len; /* 0: not given. */
};

struct ctl_network {
    const char *name; /* Static. NULL: not given. */
    enum novakms_bitcoin_network id;
};

/* A version of 0 was not given. */
struct ctl_keys_options {
    enum ctl_format input_format;
    enum novakms_key_type key_type;
    bool is_public;
    struct ctl_raw_public_key expected_public_key;
    uint32_t key_version;
    uint32_t from_version;
    bool confirm_reuse;
    const char *associated_data;
    const char *associated_data_file;
    bool is_digest;
    bool der;
    bool is_schnorr;
    bool is_taproot;
    struct ctl_script_root script_root;
    struct ctl_network network;
    bool is_bare;
    bool is_listing;
    const char *name;
    const char *user;
};
