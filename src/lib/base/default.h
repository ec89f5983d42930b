/* SPDX-License-Identifier: Apache-2.0 */
/* Fields of a struct ..._cfg that were not given: 0, or NULL. */
#pragma once

#define DEFAULT(field, value)  \
    do {                       \
        if ((field) == 0) {    \
            (field) = (value); \
        }                      \
    } while (0)
