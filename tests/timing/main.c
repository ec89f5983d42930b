/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the case that the argument names, under valgrind. Without an argument, lists the cases. */
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>
#include <valgrind/memcheck.h>

#include <nettle/version.h>
#include <sodium.h>

#include "crypto/eth.h"
#include "timing.h"

extern const char load_address[] __asm__("__executable_start"); /* From the linker. */
static bool is_running;

void timing_secret(void *out, size_t len) {
    static uint64_t state = 1;
    uint8_t *bytes = out;
    for (size_t i = 0; i < len; i++) {
        state = state * UINT64_C(6364136223846793005) + 1;
        bytes[i] = (uint8_t)(state >> 56);
    }
    if (is_running) {
        (void)VALGRIND_MAKE_MEM_UNDEFINED(out, len);
    }
}

/* Replaces the C library's function, so that generated keys and nonces are secret too. */
ssize_t getrandom(void *buffer, size_t length, unsigned flags) {
    (void)flags;
    timing_secret(buffer, length);
    return (ssize_t)length;
}

void timing_reveal(const void *result, size_t len) {
    uint8_t undefined[4096] = { 0 };
    ASSERT(len <= sizeof(undefined));
    (void)VALGRIND_GET_VBITS(result, undefined, len); /* Writes nothing outside valgrind. */
    ASSERT(!span_is_zero((struct span){ undefined, len }));
    (void)VALGRIND_MAKE_MEM_DEFINED(result, len);
}

void timing_ok(struct rc rc) {
    (void)VALGRIND_MAKE_MEM_DEFINED(&rc, sizeof(rc));
    if (rc.err != E_OK) {
        panic(rc.file, rc.line, err_name(rc.err));
    }
}

/* A static glibc causes reports as it starts and exits. The script ignores those before the message,
 * whose last two words select the rules of allowed.txt. */
static _Noreturn void run_case(const struct timing_case *c) {
    (void)VALGRIND_PRINTF("%p %s nettle-%d.%d\n", (const void *)load_address, c->name,
                          nettle_version_major(), nettle_version_minor());
    is_running = true;
    c->run();
    _exit(0);
}

int main(int argc, char **argv) {
    const struct secp256k1_context_struct *context = NULL;
    ASSERT(sodium_init() >= 0);
    timing_ok(eth_context(&context));
    for (const struct timing_case *c = timing_cases; c->name != NULL; c++) {
        if (argc == 1) {
            (void)puts(c->name);
        } else if (strcmp(argv[1], c->name) == 0) {
            run_case(c);
        }
    }
    return argc == 1 ? 0 : 2;
}
