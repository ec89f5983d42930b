/* SPDX-License-Identifier: Apache-2.0 */
/* DEFAULT assigns a default value to a configuration field that was left at 0 or NULL. */
#pragma once

#define DEFAULT(field, value)  \
    do {                       \
        if ((field) == 0) {    \
            (field) = (value); \
        }                      \
    } while (0)
