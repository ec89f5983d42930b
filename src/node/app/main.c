/* SPDX-License-Identifier: Apache-2.0 */
/* The entry point of nova-kms. */
#include "app/start.h"

int main(int argc, char **argv) {
    return node_main(argc, argv, NOVA_KMS_VERSION);
}
