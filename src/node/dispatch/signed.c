/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the signatures of owners and their delegates (signed.h). */
#include "dispatch/signed.h"

#include <inttypes.h>
#include <stdio.h>

#include "audit/audit.h"
#include "auth_base/rules.h"
#include "dispatch/checks.h"
#include "state/owner.h"

/* How far a text's time of issue may be ahead of the node's clock. */
#define OWNER_ISSUED_AHEAD_MS_MAX 60000u

/* ---- Claims ---- */

static struct pass_signed signed_of(const Novakms__V1__SignedUntil *in) {
    struct pass_signed out = { 0 };
    if (in != NULL) {
        out.until_unix_s = in->until;
        out.signature = dispatch_span(in->signature);
    }
    return out;
}

RC method_claim(struct method_call *m, const char *text, struct method_signatures given) {
    const struct span original = span_str(text);
    uint8_t *copy = arena_take(m->arena, original.len);
    ENSURE(copy != NULL, NOMEM);
    m->claim = (struct method_claim){
        .text = { copy, original.len },
        .pass = { .own = signed_of(given.pass), .permission = signed_of(given.permission) },
        .scope = span_str(given.scope == NULL ? "" : given.scope),
    };
    return span_copy(original, copy, original.len);
}

/* A text from the future would block later changes. One that outlived the record of a delete could
 * resurrect the secret. */
static RC check_issued(const struct owner_claim *claim, uint64_t now_unix_ms, struct status *why) {
    if (claim->issued_unix_ms > now_unix_ms + OWNER_ISSUED_AHEAD_MS_MAX) {
        return FAIL(why, DENIED,
                    "issued_unix_ms: is more than a minute ahead of this node's clock; correct the "
                    "signer's clock");
    }
    if (claim->until_unix_s > claim->issued_unix_ms / 1000 + PASS_S_MAX) {
        return FAIL(why, DENIED, "signature: must expire within 2 days of issued_unix_ms");
    }
    return OK;
}

RC method_claim_app(struct method_call *m, const Novakms__V1__OwnerAuthorization *given,
                    struct owner_claim claim) {
    const struct state_shared *shared = &m->env->shared;
    char text[OWNER_CLAIM_BYTES];
    if (given == NULL || given->pass == NULL) {
        return FAIL(&m->why, DENIED,
                    "authorization: needs the signature of the owner or a delegate");
    }
    claim.chain_id = shared->chain_id;
    claim.kms_registry = shared->kms_registry;
    claim.app_id = given->app_id;
    claim.issued_unix_ms = given->issued_unix_ms;
    claim.until_unix_s = given->pass->until;
    TRY(owner_claim_text(&claim, text, &m->why));
    TRY(check_issued(&claim, state_clock_unix_ms(shared->clock, m->now_ms), &m->why));
    m->caller.app_id = claim.app_id;
    m->caller.issued_unix_ms = claim.issued_unix_ms;
    return method_claim(m, text,
                        (struct method_signatures){ given->pass, given->permission, given->scope });
}

/* ---- Owners ---- */

RC method_find_owner(struct method_call *m, uint64_t app_id, struct registry_signer *out) {
    struct registry_app app = { 0 };
    if (auth_app_is_reserved(app_id)) {
        return FAIL(&m->why, INVALID, "app_id: is %" PRIu64 ", which no app can use", app_id);
    }
    TRY(registry_service_app(m->env->registry, app_id, &app, &m->why));
    if (!app.is_found) {
        return FAIL(&m->why, NOT_FOUND, "app_id: the registry has no app %" PRIu64, app_id);
    }
    if (app.is_revoked) {
        return FAIL(&m->why, DENIED,
                    "app_id: app %" PRIu64 " is revoked or, on AppRegistry, not served, so even "
                    "its owner cannot read its audit log, which nodes keep, or manage its keys "
                    "and secrets; on AppRegistry the operator runs `novakmsctl app serve %" PRIu64
                    "`",
                    app_id, app_id);
    }
    *out = app.owner;
    /* A development node's wallet owns the apps for which its registry file names no owner. */
    if (wallet_is_zero(&out->wallet) && !m->env->shared.is_on_chain) {
        out->wallet = state_status_wallet(m->env->status);
    }
    return OK;
}

/* Whose signature a call needs. */
struct owner {
    const struct method_call *m;
    bool is_of_app;
    struct registry_signer of_app;
};

static RC check_owner_cb(void *ctx, struct span text, struct span signature, struct status *why) {
    const struct owner *owner = ctx;
    const struct feature_env *env = owner->m->env;
    if (owner->is_of_app) {
        return registry_service_verify(env->registry, &owner->of_app, text, signature, why);
    }
    return owner->m->row->signing->takes_backups
               ? state_owner_check_taker(&env->shared, text, signature, why)
               : state_owner_check(env->shared.owner, text, signature, why);
}

/* ---- Verification ---- */

static RC verify_owner_alone(struct method_call *m, const struct pass_judge *judge) {
    const struct method_signing *rules = m->row->signing;
    const struct pass_signed *own = &m->claim.pass.own;
    TRY(rules->never_expires ? OK : pass_check_expiry(own, judge, &m->why));
    const struct rc rc = judge->check_owner(judge->ctx, m->claim.text, own->signature, &m->why);
    const bool is_of_app = judge->app_id != 0 && rules->app_mismatch != NULL;
    return rc.err != E_DENIED
               ? rc
               : FAIL(&m->why, DENIED, "%s", is_of_app ? rules->app_mismatch : rules->mismatch);
}

static RC accept_delegate(struct method_call *m, const struct wallet *delegate) {
    const struct method_signing *rules = m->row->signing;
    char detail[32] = "scope=backup";
    if (!rules->takes_backups) {
        if (rules->scope == 0) {
            return FAIL(&m->why, DENIED, "%s",
                        rules->undelegable != NULL
                            ? rules->undelegable
                            : "only the owner can sign this, never a delegate");
        }
        TRY(pass_check_scope(&m->claim.pass, delegate, rules->scope, &m->why));
        (void)snprintf(detail, sizeof(detail), "scope=%s", permission_scope_name(rules->scope));
    }
    m->caller.wallet = *delegate;
    const struct audit_event used = { .kind = AUDIT_PERMISSION_USED,
                                      .app_id = m->caller.app_id,
                                      .wallet = *delegate,
                                      .detail = span_str(detail) };
    audit_add(m->env->shared.audit, &used);
    return OK;
}

static RC verify_owner_or_delegate(struct method_call *m, const struct pass_judge *judge) {
    struct method_claim *claim = &m->claim;
    struct wallet delegate = { 0 };
    /* The permission for backups is the one without a scope. */
    TRY(m->row->signing->takes_backups ? OK : pass_read_scope(&claim->pass, claim->scope, &m->why));
    TRY(pass_check(&claim->pass, claim->text, judge, &delegate, &m->why));
    return wallet_is_zero(&delegate) || wallet_equal(&delegate, &m->caller.owner)
               ? OK
               : accept_delegate(m, &delegate);
}

/* A stranded node cannot compare its clock with the chain's, so it ignores steps of the host's clock. */
static uint64_t unix_ms_of(const struct method_call *m) {
    const struct state_clock *clock = m->env->shared.clock;
    return m->is_stranded && m->row->signing->takes_backups
               ? state_clock_steady_unix_ms(clock, m->now_ms)
               : state_clock_unix_ms(clock, m->now_ms);
}

RC method_verify(struct method_call *m) {
    const struct state_shared *shared = &m->env->shared;
    const struct method_signing *rules = m->row->signing;
    const enum method_caller by = m->row->caller;
    if (m->claim.text.len == 0) {
        return by == METHOD_BY_REGISTRY_OWNER_IF_CLAIMED ? OK : ERR(DENIED);
    }
    if (m->claim.was_verified || (rules->is_waived_in_development && !shared->is_on_chain)) {
        return OK;
    }
    if (rules->missing != NULL && m->claim.pass.own.until_unix_s == 0) {
        return FAIL(&m->why, DENIED, "%s", rules->missing);
    }
    struct owner owner = { .m = m };
    owner.is_of_app = by == METHOD_BY_APP_OWNER ||
                      (by == METHOD_BY_APP_OR_REGISTRY_OWNER && m->caller.app_id != 0);
    TRY(owner.is_of_app ? method_find_owner(m, m->caller.app_id, &owner.of_app) : OK);
    m->caller.owner = owner.of_app.wallet;
    m->caller.wallet = owner.of_app.wallet;
    const struct pass_judge judge = { .chain_id = shared->chain_id,
                                      .kms_registry = shared->kms_registry,
                                      .app_id = owner.is_of_app ? m->caller.app_id : 0,
                                      .now_unix_s = unix_ms_of(m) / 1000,
                                      .check_owner = check_owner_cb,
                                      .ctx = &owner };
    return rules->mismatch != NULL ? verify_owner_alone(m, &judge)
                                   : verify_owner_or_delegate(m, &judge);
}
