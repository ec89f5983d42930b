/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the node's TLS credential, and renews it in the background. */

#include "app/internal.h"
#include "base/clock.h"
#include "base/log.h"
#include "features/attestation/feature.h"
#include "identity/credential.h"

/* Without backdating, a client that pins the certificate, allows no skew and has a slightly slow
 * clock would find it not yet valid. */
#define BACKDATE_S 60u
/* The first retry delay. It doubles up to RETRY_MAX_MS. */
#define RETRY_MIN_MS 500u
#define RETRY_MAX_MS 30000u

static uint64_t verify_now_unix_s(void *ctx) {
    const struct node *node = ctx;
    return node_unix_ms(&node->env) / 1000;
}

/* Returns a second time at which a peer's certificate may be valid, or 0. While a clock step
 * awaits confirmation, a peer may have the new time already. *why gets the reason why this node
 * is out of service, for the peer. */
static uint64_t verify_other_unix_s(void *ctx, struct status *why) {
    struct node *node = ctx;
    int64_t step_ms = state_clock_step_ms(&node->clock);
    if (step_ms == 0 || state_readiness_reason(&node->env.readiness, why)) {
        return 0;
    }
    bool is_dated = atomic_load(&node->is_step_dated);
    return is_dated ? (uint64_t)((int64_t)node_unix_ms(&node->env) + step_ms) / 1000 : 0;
}

static RC make_with(struct node *node, const struct identity_signer *signer,
                    struct tls_config **out, struct status *why) {
    const struct node_config *config = node->env.cfg->config;
    const struct identity_credential_cfg cfg = {
        .signer = signer,
        .chain_id = config->chain_id,
        .host = node->renewed_host,
        .not_before_unix_s = node_unix_ms(&node->env) / 1000 - BACKDATE_S,
        .lifetime_s = (uint32_t)config->tls_lifetime_s,
        .offer = config->requires_tee_key ? IDENTITY_OFFER_REQUIRED : IDENTITY_OFFER_OPTIONAL,
        .offer_key_init = envelope_key_init,
    };
    AUTO(identity_credential_close) struct identity_credential *credential = NULL;
    TRY(identity_credential_make(&credential, &cfg, why));
    const struct tls_server_cfg server = {
        .credential = credential,
        .verify = { .chain_id = config->chain_id,
                    .skew_s = (config->clock_skew_max_ms + 999) / 1000,
                    .now_unix_s = verify_now_unix_s,
                    .other_unix_s = verify_other_unix_s,
                    .ctx = node },
        .alpn = rpc_server_alpn,
        .tee_verify = identity_tee_verify,
        .ticket_verify = identity_ticket_verify,
        .ticket_key = attest_tickets_key(attest_tickets_of(&node->env)),
    };
    struct rc rc = tls_config_server(out, &server);
    if (rc.err != E_OK) {
        status_set(why, STATUS_INTERNAL, "the TLS configuration cannot be created: %s",
                   err_text(rc.err));
    }
    return rc;
}

/* Creates the client configuration for connections to other members, with the server's
 * credential. */
static RC make_client(struct node *node, struct tls_config *server, struct tls_config **out) {
    const struct node_config *config = node->env.cfg->config;
    const struct tls_client_cfg client = {
        .credential = tls_config_credential(server),
        .verify = { .chain_id = config->chain_id,
                    .skew_s = (config->clock_skew_max_ms + 999) / 1000,
                    .now_unix_s = verify_now_unix_s,
                    .other_unix_s = verify_other_unix_s,
                    .ctx = node },
        .alpn = TLS_ALPN_NOVAKMS,
        .needs_tls13 = config_build_needs_tls13(),
    };
    return tls_config_client(out, &client);
}

static RC make_by_odyn(struct node *node, struct odyn *odyn, struct tls_config **out,
                       struct status *why) {
    struct identity_signer signer;
    TRY(odyn_signer(odyn, &signer, why));
    struct rc rc = make_with(node, &signer, out, why);
    if (rc.err != E_OK && odyn_signer_why(odyn)->text[0] != '\0') {
        *why = *odyn_signer_why(odyn);
    }
    return rc;
}

/* On chain, each credential is signed through a new Odyn client. It signs with Odyn's current
 * wallet, and the driver's client belongs to another thread. */
RC node_tls_make(struct node *node, struct tls_config **out, struct status *why) {
    if (!node->env.cfg->is_on_chain) {
        return make_with(node, &node->env.cfg->signer, out, why);
    }
    TRY(odyn_lease_open(&node->signer_odyn, why));
    struct rc rc = make_by_odyn(node, node->signer_odyn.client, out, why);
    odyn_lease_end(&node->signer_odyn);
    return rc;
}

static void renew_cb(uv_timer_t *timer);

static void set_renew_timer(struct node *node, uint64_t delay_ms) {
    ASSERT(uv_timer_start(&node->renew_timer, renew_cb, delay_ms, 0) == 0);
}

/* On a thread of libuv's pool: the signer may be across a network. */
static void work_cb(uv_work_t *work) {
    struct node *node = work->data;
    node->renewed = NULL;
    struct rc rc = node_tls_make(node, &node->renewed, &node->renew_why);
    ASSERT((rc.err == E_OK) == (node->renewed != NULL));
}

static void retry_later(struct node *node) {
    uint32_t doublings = node->renew_failure_count < 6 ? node->renew_failure_count : 6;
    uint32_t delay_ms = RETRY_MIN_MS << doublings;
    delay_ms = delay_ms < RETRY_MAX_MS ? delay_ms : RETRY_MAX_MS;
    node->renew_failure_count++;
    /* Event tls.renew: The node has a new TLS credential, or could not create one. */
    LOG(WARN, "tls.renew", "failed reason=\"%s\" retry_ms=%u", node->renew_why.text, delay_ms);
    set_renew_timer(node, delay_ms);
}

static void say_without(struct node *node) {
    bool has_none = node->not_after_unix_s == 0;
    if (has_none || node_unix_ms(&node->env) / 1000 >= node->not_after_unix_s) {
        struct status why = node->renew_why;
        status_lead(&why, "the TLS credential could not be %s: ", has_none ? "created" : "renewed");
        node_set_readiness(&node->env, READINESS_CHECK_IDENTITY, why.text);
    }
}

/* The first credential opens the port. */
static bool open_port(struct node *node) {
    if (rpc_server_port(node->env.server) != 0 || node->phase == NODE_DRAINING) {
        return true;
    }
    node->rc = rpc_server_listen(node->env.server, node->env.why);
    return node->rc.err == E_OK;
}

/* Updates the credential of the connections to other members. */
static RC renew_client(struct node *node) {
    if (!node->env.cfg->is_on_chain) {
        return OK;
    }
    struct tls_config *client = NULL;
    TRY(make_client(node, node->renewed, &client));
    cluster_set_tls(node->env.cluster, client);
    tls_config_close(&client);
    return OK;
}

static bool is_of_wallet(const struct node *node) {
    const struct identity_credential *credential = tls_config_credential(node->renewed);
    return wallet_equal(identity_credential_wallet(credential), &node->env.wallet);
}

static void finish_renewal(struct node *node) {
    if (!is_of_wallet(node)) {
        status_set(&node->renew_why, STATUS_FAILED_PRECONDITION,
                   "Odyn signed with a different wallet than it reported");
        retry_later(node);
        return;
    }
    struct rc rc = renew_client(node);
    if (rc.err != E_OK) {
        status_set(&node->renew_why, STATUS_RESOURCE_EXHAUSTED, "%s", err_text(rc.err));
        retry_later(node);
        return;
    }
    rpc_server_set_tls(node->env.server, node->renewed);
    if (!open_port(node)) {
        uv_stop(&node->env.loop);
        return;
    }
    node->renew_failure_count = 0;
    node_tls_watch(node, node->renewed);
    node_set_readiness(&node->env, READINESS_CHECK_IDENTITY, NULL);
    char not_after[CLOCK_TEXT_BYTES];
    LOG(INFO, "tls.renew", "done not_after=\"%s\" port=%u",
        clock_text(node->not_after_unix_s, not_after), (unsigned)rpc_server_port(node->env.server));
}

static void after_work_cb(uv_work_t *work, int uv_status) {
    struct node *node = work->data;
    node->renewing = false;
    if (node->phase == NODE_STOPPED) {
        tls_config_close(&node->renewed);
        return;
    }
    if (node->renew_again) {
        set_renew_timer(node, 0);
    } else if (uv_status != 0 || node->renewed == NULL) {
        say_without(node);
        retry_later(node);
    } else {
        finish_renewal(node);
    }
    tls_config_close(&node->renewed);
}

static void renew_cb(uv_timer_t *timer) {
    struct node *node = timer->data;
    node->renew_work.data = node;
    memcpy(node->renewed_host, node->host, sizeof(node->renewed_host));
    if (uv_queue_work(&node->env.loop, &node->renew_work, work_cb, after_work_cb) != 0) {
        set_renew_timer(node, RETRY_MAX_MS);
        return;
    }
    node->renew_again = false;
    node->renewing = true;
}

void node_tls_renew(struct node *node) {
    node_set_readiness(&node->env, READINESS_CHECK_IDENTITY,
                       "the wallet's TLS credential is being created");
    node->not_after_unix_s = 0; /* The credential in use is out of date. */
    state_status_set_tls(node->env.status, 0);
    if (node->renewing) {
        node->renew_again = true;
    } else {
        set_renew_timer(node, 0);
    }
}

void node_tls_redate(struct node *node) {
    if (node->renewing) {
        node->renew_again = true;
    } else if (node->not_after_unix_s != 0) {
        set_renew_timer(node, 0);
    }
}

void node_tls_watch(struct node *node, struct tls_config *in_use) {
    node->not_after_unix_s = identity_credential_not_after_unix_s(tls_config_credential(in_use));
    state_status_set_tls(node->env.status, node->not_after_unix_s);
    uint64_t ahead_s = node->env.cfg->config->tls_lifetime_s - BACKDATE_S;
    set_renew_timer(node, ahead_s * 1000 / 2);
}
