/* SPDX-License-Identifier: Apache-2.0 */
/* The certificate command of novakmsctl: writes the key and certificates with which standard TLS
 * and gRPC tools can call a node. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

enum ctl_exit ctl_certificate(const struct ctl_options *o, struct novakms *client);
