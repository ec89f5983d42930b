/* SPDX-License-Identifier: Apache-2.0 */
/* URLs in messages, logs and pages. Those of chain servers, proxies and Odyn hold passwords in front of
 * the host and API keys in the path; only members' URLs, which stand in the registry, are public. */
#pragma once

/* Room for "https://(hidden)@", the longest host and port, "/(hidden)" and NUL. */
#define URL_SHOWN_BYTES 300

/* Writes what of url everybody may see: scheme, host and port, and "(hidden)" for the rest. For what is
 * no URL, or may have its host elsewhere, it writes only that. Gives shown. Any thread. */
const char *url_show(const char *url, char shown[static URL_SHOWN_BYTES]);
