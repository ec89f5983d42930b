/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of RotationService, and the texts that are signed for it (dispatch/method.h). */
#include "dispatch/signed.h"
#include "features/rotation/feature.h"
#include "features/rotation/internal.h"
#include "features/rotation/service.h"
#include "formats/rotation_claim.h"

static RC needs_contract(struct method_call *m) {
    struct rotator *self = rotator_of(m->env);
    if (self->cfg.is_development || rotator_has_contract(self)) {
        return OK;
    }
    (void)pthread_mutex_lock(&self->mutex);
    (void)rotator_locked_may_rotate(self, &m->why);
    (void)pthread_mutex_unlock(&self->mutex);
    return ERR(INVALID);
}

static RC allows_skips(struct method_call *m) {
    if (rotator_of(m->env)->cfg.review == NULL) {
        return needs_contract(m);
    }
    status_set(&m->why, STATUS_FAILED_PRECONDITION,
               "a strict build skips no entry; custodians void a wrong one with `novakmsctl "
               "approve --final-generation`");
    return ERR(INVALID);
}

/* Completes a copy of the claim, which the handler finds in m->state. */
static RC submit(struct method_call *m, const struct rotation_claim *claim,
                 struct method_signatures given) {
    char text[ROTATION_CLAIM_BYTES];
    struct rotation_claim *copy = arena_take(m->arena, sizeof(*copy));
    ENSURE(copy != NULL, NOMEM);
    *copy = *claim;
    copy->chain_id = m->env->shared.chain_id;
    copy->kms_registry = m->env->shared.kms_registry;
    copy->until_unix_s = method_until(given.pass);
    m->state = copy;
    return method_claim(m, rotation_claim_text(copy, text), given);
}

static RC entry_in(struct method_call *m, const Novakms__V1__GenerationEntry *in,
                   struct rotation_claim_entry *out) {
    if (in == NULL || in->generation < 1 || in->generation > GENERATION_MAX ||
        in->hash.len != sizeof(out->hash)) {
        return FAIL(&m->why, INVALID,
                    "entry: needs a generation from 1 to %u, and a hash of 32 bytes",
                    GENERATION_MAX);
    }
    out->number = in->generation;
    memcpy(out->hash, in->hash.data, sizeof(out->hash));
    return OK;
}

static RC claim_prepare(struct method_call *m, const Novakms__V1__PrepareRotationRequest *in) {
    struct rotation_claim claim = { .right = ROTATION_PREPARE, .entry_count = 1 };
    if (in->generation < 1) {
        return FAIL(&m->why, INVALID, "generation: must be entry_count plus 1");
    }
    claim.entries[0].number = in->generation;
    return submit(m, &claim, (struct method_signatures){ in->pass, in->permission, in->scope });
}

static RC claim_abandon(struct method_call *m, const Novakms__V1__AbandonRotationRequest *in) {
    struct rotation_claim claim = { .right = ROTATION_ABANDON, .entry_count = 1 };
    TRY(entry_in(m, in->entry, &claim.entries[0]));
    return submit(m, &claim, (struct method_signatures){ in->pass, in->permission, in->scope });
}

static RC claim_skip(struct method_call *m, const Novakms__V1__SkipGenerationsRequest *in) {
    struct rotation_claim claim = { .right = ROTATION_SKIP, .entry_count = in->n_entries };
    if (in->n_entries < 1 || in->n_entries > ROTATION_CLAIM_ENTRY_COUNT_MAX) {
        return FAIL(&m->why, INVALID, "entries: must have 1 to %u entries",
                    ROTATION_CLAIM_ENTRY_COUNT_MAX);
    }
    for (size_t i = 0; i < in->n_entries; i++) {
        TRY(entry_in(m, in->entries[i], &claim.entries[i]));
        if (i > 0 && claim.entries[i].number <= claim.entries[i - 1].number) {
            return FAIL(&m->why, INVALID, "entries: must be in ascending order");
        }
    }
    return submit(m, &claim, (struct method_signatures){ .pass = in->pass });
}

static const char refusal[] = "no valid signature for a rotation";
static const char missing[] = "pass: is missing; KMSRegistry's owner must sign the request";
static const struct method_signing delegable = { .scope = PERMISSION_ROTATION,
                                                 .is_waived_in_development = true,
                                                 .refusal = refusal,
                                                 .missing = missing };
static const struct method_signing owner_only = { .is_waived_in_development = true,
                                                  .refusal = refusal,
                                                  .missing = missing };
static const struct status on_chain = {
    .code = STATUS_FAILED_PRECONDITION,
    .text = "only a development node appends; KMSRegistry's owner calls the contract"
};

METHOD(RotationService_GetRotation, ANYBODY, ALWAYS, NOTHING, DIRECT, rotator_get, "get_rotation");
METHOD_CHECKED(RotationService_PrepareRotation, REGISTRY_OWNER, SERVING, EFFECTS, claim_prepare,
               DIRECT, rotator_prepare, "prepare_rotation", .signing = &delegable,
               .admit = needs_contract);
METHOD_CHECKED(RotationService_AbandonRotation, REGISTRY_OWNER, ALWAYS, EFFECTS, claim_abandon,
               DIRECT, rotator_abandon, "abandon_rotation", .signing = &delegable,
               .admit = needs_contract);
/* A node that lacks a generation is out of service until that generation is skipped. */
METHOD_CHECKED(RotationService_SkipGenerations, REGISTRY_OWNER, ALWAYS, EFFECTS, claim_skip, DIRECT,
               rotator_skip, "skip_generations", .signing = &owner_only, .admit = allows_skips);
METHOD(RotationService_AppendGeneration, ANYBODY, DEVELOPMENT, EFFECTS, DIRECT, rotator_append,
       "append_generation", .wrong_state = &on_chain);
