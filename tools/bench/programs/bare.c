/* SPDX-License-Identifier: Apache-2.0 */
/* Started by novakms-bench, which reads its standard output. Without an argument it is the echo; with a
 * number of bytes it transfers them, and writes the microseconds (u64, host order). */
#include "bare.h"

#include <stdio.h>
#include <unistd.h>

#include "tls_setup.h"

static RC run(const char *bytes_text) {
    AUTO(identity_keyfile_close) struct identity_keyfile wallet = { 0 };
    TRY(tls_setup_new_wallet(&wallet));
    const struct identity_signer signer = identity_keyfile_signer(&wallet);
    if (bytes_text == NULL) {
        return echo_serve(&signer, STDOUT_FILENO);
    }
    uint64_t bytes = 0;
    uint64_t took_us = 0;
    TRY(bytes_parse_decimal(span_str(bytes_text), UINT64_MAX, &bytes));
    TRY(bulk_transfer(&signer, bytes, &took_us));
    ENSURE(write(STDOUT_FILENO, &took_us, sizeof(took_us)) == (ssize_t)sizeof(took_us), IO);
    return OK;
}

int main(int argc, char **argv) {
    struct rc rc = run(argc > 1 ? argv[1] : NULL);
    if (rc.err != E_OK) {
        (void)fprintf(stderr, "novakms-bare: %s (%s:%d)\n", err_text(rc.err), rc.file, rc.line);
    }
    return rc.err == E_OK ? 0 : 1;
}
