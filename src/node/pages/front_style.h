/* SPDX-License-Identifier: Apache-2.0 */
/* The style sheet of the status page. */
#pragma once

extern const char http_front_style[];
