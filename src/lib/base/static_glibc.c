/* SPDX-License-Identifier: Apache-2.0 */
/* Linked only into static programs. A static glibc still loads the shared NSS modules that
 * /etc/nsswitch.conf names, such as mdns4 or resolve. They belong to the machine's own glibc, and
 * can crash a program that contains another version. So host names are resolved only with the two
 * sources that are built in: /etc/hosts and DNS. */
#include <nss.h>

#include "base/err.h"

__attribute__((constructor)) static void use_built_in_resolvers(void) {
    int result = __nss_configure_lookup("hosts", "files dns");
    ASSERT(result == 0);
}
