/* SPDX-License-Identifier: Apache-2.0 */
/* Judges a list of chain sources, and collects their CA certificates (sources.h). */
#include "novakmsctl/commands/cluster/sources.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include <mbedtls/pem.h>
#include <mbedtls/x509_crt.h>

#include "base/file.h"
#include "base/text.h"
#include "crypto/mbed.h"
#include "novakmsctl/common/output.h"

#define PEM_BEGIN "-----BEGIN CERTIFICATE-----"
#define PEM_END "-----END CERTIFICATE-----"
#define HEADING                                                                               \
    "# The only certificate authorities that a node trusts for its chain sources. The build " \
    "embeds this file.\n"                                                                     \
    "# novakmsctl cluster init --chain-sources writes it.\n"

/* ---- The URLs ---- */

static bool is_address(const char *host) {
    return host[strspn(host, "0123456789.")] == '\0';
}

static const char *last_labels(const char *host, unsigned count) {
    for (size_t i = strlen(host); i > 0; i--) {
        if (host[i - 1] == '.' && --count == 0) {
            return host + i;
        }
    }
    return host;
}

/* Returns the domain that a provider has registered. Customers of one hosting domain count as one provider. */
static const char *domain_of(const char *host) {
    static const char *const generic[] = { "ac.", "co.", "com.", "ne.", "net.", "or.", "org." };
    const char *domain = last_labels(host, 2);
    const bool is_country = strlen(last_labels(host, 1)) == 2;
    for (size_t i = 0; is_country && i < sizeof(generic) / sizeof(generic[0]); i++) {
        if (span_has_prefix(span_str(domain), span_str(generic[i]))) {
            return last_labels(host, 3);
        }
    }
    return is_address(host) ? host : domain;
}

static RC judge_source(const struct sources_list *list, size_t idx, struct status *why) {
    const char *host = list->at[idx].host;
    struct url_parts parts;
    for (size_t i = 0; i < idx; i++) {
        if (strcmp(domain_of(list->at[i].host), domain_of(host)) == 0) {
            return FAIL(why, INVALID,
                        "chain sources %zu and %zu are both on %s, whose owner would have two "
                        "votes; use another provider",
                        i + 1, idx + 1, domain_of(host));
        }
    }
    if (is_address(host)) {
        ctl_warn(
            "warning: %s is an address, so whoever verifies the image cannot tell its provider.",
            host);
    }
    if (url_parse(list->at[idx].url, &parts).err == E_OK && !parts.is_origin) {
        ctl_warn("warning: the whole URL of %s will be readable in the configuration and in the "
                 "image. If it has an API key, restrict that key to your hosts' addresses.",
                 host);
    }
    return OK;
}

RC ctl_sources_choose(const char *urls, struct ctl_sources *out, struct status *why) {
    *out = (struct ctl_sources){ 0 };
    TRY(sources_list_parse(urls, &out->list, why));
    for (size_t i = 0; i < out->list.count; i++) {
        TRY(judge_source(&out->list, i, why));
    }
    return text_write_list(urls,
                           &(struct writer){ (uint8_t *)out->urls, 0, sizeof(out->urls) - 1 });
}

/* ---- The certificate authorities ---- */

/* Appends a file's certificates, and skips all else, such as a private key. NOT_FOUND if there is none. */
static RC read_certificates(const char *path, mbedtls_x509_crt *chain, struct status *why) {
    static uint8_t bytes[SOURCES_CA_BYTES_MAX + 1];
    struct writer buffer = { bytes, 0, SOURCES_CA_BYTES_MAX };
    struct span text = SPAN_EMPTY;
    char shown[FILE_SHOWN_BYTES];
    struct rc rc = file_read_text(path, &buffer, &text, why);
    bytes[buffer.len] = '\0';
    if (rc.err == E_OK && text_find(text, PEM_BEGIN).len == 0) {
        rc = FAIL(why, NOT_FOUND, "has no certificate in PEM");
    } else if (rc.err == E_OK && mbedtls_x509_crt_parse(chain, bytes, buffer.len + 1) != 0) {
        rc = FAIL(why, MALFORMED,
                  "has a certificate that is damaged, or of a kind that nodes cannot use");
    }
    if (rc.err != E_OK) {
        status_lead(why, "%s ", file_shown(path, shown));
    }
    return rc;
}

static RC read_authorities(const char *ca_path, const char *earlier_path, mbedtls_x509_crt *chain,
                           struct ctl_sources *out, struct status *why) {
    char path[PATH_MAX];
    struct stat info;
    if (ca_path != NULL) {
        out->ca_origin = "of --chain-ca";
        return read_certificates(ctl_path(ca_path, path), chain, why);
    }
    if (stat(earlier_path, &info) == 0 && !S_ISREG(info.st_mode)) {
        return FAIL(why, INVALID, "chain-sources.pem is not a regular file");
    }
    /* Replacing a source must not widen an earlier choice. */
    out->ca_origin = "that the build already had";
    const struct rc rc = read_certificates(earlier_path, chain, why);
    if (rc.err != E_NOT_FOUND) {
        return rc;
    }
    *why = (struct status){ 0 };
    out->ca_origin = "of Amazon, DigiCert, GlobalSign, Google, Let's Encrypt, Sectigo and SSL.com";
    out->has_default_cas = true;
    ENSURE(mbedtls_x509_crt_parse(chain, ctl_default_roots.ptr, ctl_default_roots.len + 1) == 0,
           CRYPTO);
    return OK;
}

static RC write_certificate(struct writer *pem, const mbedtls_x509_crt *crt) {
    char subject[256] = "";
    char escaped[sizeof(subject)];
    size_t len = 0;
    (void)mbedtls_x509_dn_gets(subject, sizeof(subject) - 1, &crt->subject); /* May truncate. */
    TRY(write_span(pem, SPAN_LIT("\n# ")));
    TRY(write_span(pem, span_str(text_escape(span_str(subject), escaped, sizeof(escaped)))));
    TRY(write_u8(pem, '\n'));
    ENSURE(mbedtls_pem_write_buffer(PEM_BEGIN "\n", PEM_END "\n", crt->raw.p, crt->raw.len,
                                    pem->ptr + pem->len, pem->bytes - pem->len, &len) == 0,
           TOO_BIG);
    pem->len += len - 1; /* Without the NUL. */
    return OK;
}

RC ctl_sources_choose_cas(const char *ca_path, const char *earlier_path, struct ctl_sources *out,
                          struct status *why) {
    static uint8_t bytes[SOURCES_CA_BYTES_MAX];
    struct writer pem = { bytes, 0, sizeof(bytes) };
    AUTO(mbedtls_x509_crt_free) mbedtls_x509_crt chain;
    mbedtls_x509_crt_init(&chain);
    TRY(mbed_init());
    TRY(read_authorities(ca_path, earlier_path, &chain, out, why));
    TRY(write_span(&pem, SPAN_LIT(HEADING)));
    for (const mbedtls_x509_crt *crt = &chain; crt != NULL; crt = crt->next) {
        out->ca_count++;
        if (write_certificate(&pem, crt).err != E_OK) {
            return FAIL(why, TOO_BIG, "the CA certificates must fit into %zu bytes", sizeof(bytes));
        }
        if (!span_equal((struct span){ crt->subject_raw.p, crt->subject_raw.len },
                        (struct span){ crt->issuer_raw.p, crt->issuer_raw.len })) {
            ctl_warn("warning: certificate %zu is not a root, so a provider's next renewal may not "
                     "match it.",
                     out->ca_count);
        }
    }
    out->ca_pem = writer_span(&pem);
    return OK;
}

bool ctl_sources_save_cas(const struct ctl_sources *sources, const char *path) {
    if (file_replace(path, sources->ca_pem).err != E_OK) {
        ctl_complain("%s could not be written: %s. Correct that, and repeat this command.", path,
                     strerror(errno));
        return false;
    }
    ctl_warn("wrote the %zu CA certificate%s %s to %s.", sources->ca_count,
             sources->ca_count == 1 ? "" : "s", sources->ca_origin, path);
    return true;
}
