/* SPDX-License-Identifier: Apache-2.0 */
/* The values of --format, --key-format and --input-format. */
#pragma once

/* How bytes are written as text. */
enum ctl_format {
    CTL_FORMAT_DEFAULT,
    CTL_FORMAT_HEX,
    CTL_FORMAT_BASE64,
    CTL_FORMAT_RAW,
    /* Only for public keys. */
    CTL_FORMAT_PEM,
    CTL_FORMAT_JWK,
    CTL_FORMAT_ADDRESS
};
