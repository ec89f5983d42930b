/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers for the configuration structs of modules: default values and range checks. Any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Returns true if value is between 1 and max, inclusive. */
static inline bool in_range(uint32_t value, uint32_t max) {
    return value >= 1 && value <= max;
}

/* Assigns value to a field that was left at 0 or NULL. */
#define DEFAULT(field, value)  \
    do {                       \
        if ((field) == 0) {    \
            (field) = (value); \
        }                      \
    } while (0)
