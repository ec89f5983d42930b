/* SPDX-License-Identifier: Apache-2.0 */
/* novakmsctl certificate: the files with which stock TLS stacks call a node. One thread. */
#pragma once

#include "novakmsctl/options.h"

enum ctl_exit ctl_certificate(const struct ctl_options *o, struct novakms *client);
