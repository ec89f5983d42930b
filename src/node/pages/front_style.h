/* SPDX-License-Identifier: Apache-2.0 */
/* How the page for people looks. */
#pragma once

extern const char http_front_style[];
