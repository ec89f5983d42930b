/* SPDX-License-Identifier: Apache-2.0 */
/* The methods that encrypt and decrypt with named keys. A single call runs as a batch of one entry. */
#include <inttypes.h>

#include "crypto/age.h"
#include "dispatch/audit_calls.h"
#include "dispatch/checks.h"
#include "features/named_keys/key_use.h"

#define PLAIN_BYTES_MAX ((size_t)1024 * 1024)
#define ASSOCIATED_BYTES_MAX ((size_t)64 * 1024)
#define DATA_KEY_BYTES_MIN 16u
#define DATA_KEY_BYTES_MAX 1024u
#define DATA_KEY_BYTES_DEFAULT 32u
/* A call with more than this takes a turn (dispatch/turns.h). An entry costs about as much as ENTRY_BYTES of input. */
#define QUICK_BYTES_MAX ((size_t)16 * 1024)
#define ENTRY_BYTES ((size_t)2048)
#define AGE_VERSION_COUNT_MAX 8u

enum operation { ENCRYPT, DECRYPT, REWRAP };

struct entry {
    struct span input;
    struct span associated_data;
    ProtobufCBinaryData output;
    uint32_t version;
};

struct job {
    struct key_use use;
    enum operation operation;
    const char *field; /* Of the input, for messages. */
    /* From the request. Version 0: the record's newest. No runs: the selector or the record decides. */
    uint32_t version;
    Novakms__V1__VersionRun *const *runs;
    size_t run_count;
    struct named_key_id target; /* Encrypts. */
    /* What the entries need: the versions and generations of their ciphertexts, and their sizes. */
    uint32_t lowest_version;
    uint32_t highest_version;
    uint32_t highest_generation;
    size_t bytes;
    size_t count;
    size_t associated_len_max;
    uint8_t *scratch;
};

static struct job job_of(struct dispatch_worker *worker, struct dispatch_call *call,
                         const char *name, enum operation operation) {
    return (struct job){ .use = { .worker = worker, .call = call, .name = span_str(name) },
                         .operation = operation,
                         .field = operation == ENCRYPT ? "plaintext" : "ciphertext" };
}

/* Without a version, new ciphertexts follow the record, so encryption accepts no selector. With one, the name must
 * be one that older nodes refuse, because they would ignore the field. */
static enum dispatch_outcome read_key(struct job *job) {
    struct key_use *use = &job->use;
    const char *problem = NULL;
    if (job->operation != ENCRYPT || job->version != 0) {
        DISPATCH_TRY(key_use_take_selector(use));
    }
    if (job->version > KEY_RECORD_VERSION_MAX) {
        problem = "version: must be at most 65535";
    } else if (job->version != 0 && use->type == NAMED_KEY_SIGNER) {
        problem = "name: must be NAME@GENERATION/xaes-256-gcm, because version is set";
    } else if (job->version == 0 && job->operation == REWRAP && use->type != NAMED_KEY_SIGNER) {
        problem = "name: a rewrap cannot select a type; decrypt, and encrypt with another key";
    } else if (job->run_count > (use->has_selector ? KEY_RECORD_RUN_COUNT_MAX : 0)) {
        problem = "runs: need a name with @, and must be at most 129";
    } else {
        return key_use_read(use, false);
    }
    status_set(&use->call->why, STATUS_INVALID_ARGUMENT, "%s", problem);
    return DISPATCH_FAILED;
}

/* ---- XAES-256-GCM ---- */

static void measure(struct job *job, const struct entry *entry) {
    struct named_key_id header = { 0 };
    size_t plain_len = entry->input.len;
    if (job->operation != ENCRYPT && named_key_read_header(entry->input, &header).err == E_OK) {
        plain_len -= NAMED_KEY_OVERHEAD_BYTES;
        if (job->lowest_version == 0 || header.version < job->lowest_version) {
            job->lowest_version = header.version;
        }
        /* A rewrap must not move a ciphertext back to an older version that it takes for the newest. */
        if (job->operation == REWRAP && header.version > job->highest_version) {
            job->highest_version = header.version;
        }
        if (header.generation > job->highest_generation) {
            job->highest_generation = header.generation;
        }
    }
    job->bytes += plain_len + entry->associated_data.len;
    job->count++;
    if (entry->associated_data.len > job->associated_len_max) {
        job->associated_len_max = entry->associated_data.len;
    }
}

/* Call it after reading the record and measuring all entries. */
static enum dispatch_outcome prepare(struct job *job) {
    static const char *const verbs[] = { "encrypt", "decrypt", "rewrap" };
    struct key_use *use = &job->use;
    if (use->record.type == NAMED_KEY_AGE) {
        return key_use_fail_type(use, job->operation == ENCRYPT
                                          ? "encrypt on the node; encrypt to its recipient with age"
                                          : "rewrap, or decrypt a batch");
    }
    if (use->record.type != NAMED_KEY_XAES_256_GCM) {
        return key_use_fail_type(use, verbs[job->operation]);
    }
    if (use->public_key_hex.len > 0) {
        return key_use_fail_type(use, "have a public key");
    }
    DISPATCH_TRY(key_use_refresh(use, job->lowest_version, job->highest_version));
    if (job->version == 0 && job->highest_generation > key_record_newest_generation(&use->record)) {
        DISPATCH_TRY(key_use_read(use, true)); /* This node may have missed a new version. */
    }
    if (!key_use_check_enabled(&use->record, use->record.newest_version, &use->call->why)) {
        return DISPATCH_FAILED;
    }
    job->target = key_use_id(use, use->record.newest_version);
    job->target.generation = key_record_newest_generation(&use->record); /* Not the selector's. */
    if (job->version != 0) {
        DISPATCH_TRY(key_use_select(use, job->version, &job->target));
    }
    if (job->bytes + job->count * ENTRY_BYTES > QUICK_BYTES_MAX) {
        DISPATCH_TRY(dispatch_take_turn(use->worker, use->call));
    }
    job->scratch = arena_take(use->call->arena, NAMED_KEY_SCRATCH_BYTES + job->associated_len_max);
    return job->scratch != NULL ? DISPATCH_ANSWERED : dispatch_fail_internal(use->call, ERR(NOMEM));
}

/* Returns true if the ciphertext's version was lost with a former record, and had a generation of its own. */
static bool is_lost_version(const struct key_use *use, const struct named_key_id *header) {
    const struct state_shared *shared = use->worker->shared;
    struct adoption_history history;
    if (use->has_selector || header->version <= use->record.newest_version) {
        return false;
    }
    /* A development node does not notice its losses. */
    const bool has_loss =
        !shared->is_on_chain || key_use_may_have_lost(shared, use->call->now_unix_ms);
    keys_apps_history(use->worker->keys, has_loss, &history);
    return adoption_accepts_lost_version(&history, key_record_newest_generation(&use->record),
                                         header->generation);
}

/* Sets *id to the version that a ciphertext names. Returns false, with *why, if it must not be used. */
static bool check_ciphertext(const struct job *job, struct span ciphertext, struct named_key_id *id,
                             struct status *why) {
    struct named_key_id header = { 0 };
    struct rc rc = named_key_read_header(ciphertext, &header);
    if (rc.err == E_TRUNCATED) {
        status_set(why, STATUS_INVALID_ARGUMENT, "%s: has %zu bytes; a ciphertext has at least %u",
                   job->field, ciphertext.len, NAMED_KEY_OVERHEAD_BYTES);
        return false;
    }
    if (rc.err != E_OK || header.version > KEY_RECORD_VERSION_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "%s: is not a ciphertext of a named key; pass its bytes, not hex or base64",
                   job->field);
        return false;
    }
    *id = key_use_id(&job->use, header.version);
    for (size_t i = 0; i < job->run_count && job->runs[i]->first_version <= id->version; i++) {
        id->generation = job->runs[i]->generation;
    }
    if (is_lost_version(&job->use, &header)) {
        id->generation = header.generation;
    } else if (header.generation != id->generation && job->use.has_selector) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "%s: names generation %" PRIu32
                   ", but the key's name selects generation %" PRIu32,
                   job->field, header.generation, id->generation);
        return false;
    } else if (header.generation != id->generation) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "%s: names generation %" PRIu32 ", but version %" PRIu32
                   " of the key has generation %" PRIu32
                   ". If your own records show that it had another before a loss of data, use "
                   "NAME@GENERATION. " KEY_USE_ADVICE,
                   job->field, header.generation, id->version, id->generation);
        return false;
    }
    const struct named_key_id *target = &job->target;
    if (job->operation == REWRAP &&
        (id->version > target->version || id->generation > target->generation)) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "%s: has version %" PRIu32 " of generation %" PRIu32
                   ", and a rewrap would move it back to version %" PRIu32 " of generation %" PRIu32
                   "; rotate the key first",
                   job->field, id->version, id->generation, target->version, target->generation);
        return false;
    }
    return key_use_check_enabled(&job->use.record, id->version, why);
}

/* Writes a ciphertext with the job's target to `out`. */
static enum dispatch_outcome encrypt_to(const struct job *job, struct entry *entry,
                                        struct span plain, uint8_t *out) {
    const struct key_use *use = &job->use;
    const struct named_key_id id = job->target;
    struct keys_named_key *key = NULL;
    uint8_t nonce[XAES_NONCE_BYTES];
    DISPATCH_TRY(key_use_derive(use, &id, &key));
    struct rc rc = random_nonce(&use->worker->nonces, nonce, sizeof(nonce));
    if (rc.err != E_OK) {
        return dispatch_fail_internal(use->call, rc);
    }
    const struct named_key_cipher cipher = { &key->key, &id, entry->associated_data, job->scratch };
    named_key_encrypt(&cipher, nonce, plain, out);
    entry->output = (ProtobufCBinaryData){ plain.len + NAMED_KEY_OVERHEAD_BYTES, out };
    entry->version = id.version;
    return DISPATCH_ANSWERED;
}

/* Fills the entry's output. An entry that is at fault sets *why, and is no failure of the call. */
static enum dispatch_outcome run_entry(const struct job *job, struct entry *entry,
                                       struct status *why) {
    const struct span input = entry->input;
    size_t overhead = job->operation == ENCRYPT ? 0 : NAMED_KEY_OVERHEAD_BYTES;
    struct named_key_id id = { 0 };
    struct keys_named_key *key = NULL;
    why->code = STATUS_OK;
    if (!key_use_check_length(job->field, input.len, PLAIN_BYTES_MAX + overhead, why) ||
        !key_use_check_length("associated_data", entry->associated_data.len, ASSOCIATED_BYTES_MAX,
                              why) ||
        (job->operation != ENCRYPT && !check_ciphertext(job, input, &id, why))) {
        return DISPATCH_ANSWERED;
    }
    size_t plain_len = input.len - overhead;
    uint8_t *out = arena_take(job->use.call->arena, plain_len + NAMED_KEY_OVERHEAD_BYTES);
    if (out == NULL) {
        return dispatch_fail_internal(job->use.call, ERR(NOMEM));
    }
    if (job->operation == ENCRYPT) {
        return encrypt_to(job, entry, input, out);
    }
    DISPATCH_TRY(key_use_derive(&job->use, &id, &key));
    const struct named_key_cipher cipher = { &key->key, &id, entry->associated_data, job->scratch };
    uint8_t *plain = out + NAMED_KEY_BODY_OFFSET;
    if (named_key_decrypt(&cipher, input, plain).err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "%s: is damaged, or belongs to another key, app or associated data", job->field);
        return DISPATCH_ANSWERED;
    }
    if (job->operation == REWRAP) {
        return encrypt_to(job, entry, (struct span){ plain, plain_len }, out);
    }
    entry->output = (ProtobufCBinaryData){ plain_len, plain };
    entry->version = id.version;
    return DISPATCH_ANSWERED;
}

/* Call it after reading the record. */
static enum dispatch_outcome run_one(struct job *job, struct entry *entry) {
    struct status *why = &job->use.call->why;
    measure(job, entry);
    DISPATCH_TRY(prepare(job));
    DISPATCH_TRY(run_entry(job, entry, why));
    return why->code == STATUS_OK ? DISPATCH_ANSWERED : DISPATCH_FAILED;
}

static struct entry entry_of(ProtobufCBinaryData input, ProtobufCBinaryData associated_data) {
    return (struct entry){ .input = dispatch_span(input),
                           .associated_data = dispatch_span(associated_data) };
}

enum dispatch_outcome named_keys_encrypt(struct dispatch_worker *worker, struct dispatch_call *call,
                                         const Novakms__V1__EncryptRequest *in,
                                         Novakms__V1__EncryptResponse *out) {
    struct job job = job_of(worker, call, in->name, ENCRYPT);
    struct entry entry = entry_of(in->plaintext, in->associated_data);
    job.version = in->version;
    DISPATCH_TRY(read_key(&job));
    DISPATCH_TRY(run_one(&job, &entry));
    out->ciphertext = entry.output;
    out->version = entry.version;
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome named_keys_rewrap(struct dispatch_worker *worker, struct dispatch_call *call,
                                        const Novakms__V1__RewrapRequest *in,
                                        Novakms__V1__RewrapResponse *out) {
    struct job job = job_of(worker, call, in->name, REWRAP);
    struct entry entry = entry_of(in->ciphertext, in->associated_data);
    job.version = in->version;
    job.runs = in->runs;
    job.run_count = in->n_runs;
    DISPATCH_TRY(read_key(&job));
    DISPATCH_TRY(run_one(&job, &entry));
    out->ciphertext = entry.output;
    out->version = entry.version;
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome named_keys_generate_data_key(struct dispatch_worker *worker,
                                                   struct dispatch_call *call,
                                                   const Novakms__V1__GenerateDataKeyRequest *in,
                                                   Novakms__V1__GenerateDataKeyResponse *out) {
    struct job job = job_of(worker, call, in->name, ENCRYPT);
    uint32_t len = in->length == 0 ? DATA_KEY_BYTES_DEFAULT : in->length;
    job.version = in->version;
    if (len < DATA_KEY_BYTES_MIN || len > DATA_KEY_BYTES_MAX) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "length: is %" PRIu32 "; it must be %u to %u, or 0 for %u", len,
                   DATA_KEY_BYTES_MIN, DATA_KEY_BYTES_MAX, DATA_KEY_BYTES_DEFAULT);
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(read_key(&job));
    out->plaintext = (ProtobufCBinaryData){ len, arena_take(call->arena, len) };
    struct rc rc =
        out->plaintext.data == NULL ? ERR(NOMEM) : random_bytes(out->plaintext.data, len);
    if (rc.err != E_OK) {
        return dispatch_fail_internal(call, rc);
    }
    struct entry entry = entry_of(out->plaintext, in->associated_data);
    DISPATCH_TRY(run_one(&job, &entry));
    out->ciphertext = entry.output;
    out->version = entry.version;
    return DISPATCH_ANSWERED;
}

/* ---- Batches ---- */

static enum dispatch_outcome run_item(const struct job *job,
                                      const Novakms__V1__BatchCipherRequest *in, size_t idx,
                                      Novakms__V1__BatchCipherItem *item) {
    struct entry entry = entry_of(in->entries[idx]->input, in->entries[idx]->associated_data);
    struct status why = { .code = STATUS_OK };
    novakms__v1__batch_cipher_item__init(item);
    DISPATCH_TRY(run_entry(job, &entry, &why));
    if (why.code != STATUS_OK) {
        dispatch_audit_failure(job->use.worker, job->use.call, &in->base, &why);
    }
    item->output = entry.output;
    item->version = entry.version;
    struct rc rc = dispatch_item_status(job->use.call->arena, &why, &item->status);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(job->use.call, rc);
}

static enum dispatch_outcome run_batch(struct job job, const Novakms__V1__BatchCipherRequest *in,
                                       Novakms__V1__BatchCipherResponse *out) {
    struct dispatch_call *call = job.use.call;
    job.field = "input";
    job.version = job.operation == DECRYPT ? 0 : in->version;
    job.runs = in->runs;
    job.run_count = job.operation == ENCRYPT ? 0 : in->n_runs;
    if (!dispatch_check_batch("entries", in->n_entries, &call->why)) {
        return DISPATCH_FAILED;
    }
    for (size_t i = 0; i < in->n_entries; i++) {
        const struct entry entry = entry_of(in->entries[i]->input, in->entries[i]->associated_data);
        measure(&job, &entry);
    }
    if (job.bytes > PLAIN_BYTES_MAX) {
        status_set(
            &call->why, STATUS_INVALID_ARGUMENT,
            "entries: have %zu bytes of plaintext and associated data; a batch has at most %zu",
            job.bytes, PLAIN_BYTES_MAX);
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(read_key(&job));
    DISPATCH_TRY(prepare(&job));
    Novakms__V1__BatchCipherItem *items = arena_take(call->arena, in->n_entries * sizeof(*items));
    out->items = arena_take(call->arena, in->n_entries * sizeof(Novakms__V1__BatchCipherItem *));
    if (items == NULL || out->items == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    for (size_t i = 0; i < in->n_entries; i++) {
        DISPATCH_TRY(run_item(&job, in, i, &items[i]));
        out->items[i] = &items[i];
    }
    out->n_items = in->n_entries;
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome named_keys_batch_encrypt(struct dispatch_worker *worker,
                                               struct dispatch_call *call,
                                               const Novakms__V1__BatchCipherRequest *in,
                                               Novakms__V1__BatchCipherResponse *out) {
    return run_batch(job_of(worker, call, in->name, ENCRYPT), in, out);
}

enum dispatch_outcome named_keys_batch_decrypt(struct dispatch_worker *worker,
                                               struct dispatch_call *call,
                                               const Novakms__V1__BatchCipherRequest *in,
                                               Novakms__V1__BatchCipherResponse *out) {
    return run_batch(job_of(worker, call, in->name, DECRYPT), in, out);
}

enum dispatch_outcome named_keys_batch_rewrap(struct dispatch_worker *worker,
                                              struct dispatch_call *call,
                                              const Novakms__V1__BatchCipherRequest *in,
                                              Novakms__V1__BatchCipherResponse *out) {
    return run_batch(job_of(worker, call, in->name, REWRAP), in, out);
}

/* ---- age ---- */

/* An age file does not name its recipient, so the versions are tried one after the other, each in its own
 * turn. This is the call's state. */
struct age_search {
    uint64_t changed_unix_ms; /* Of the record that the search began with. */
    uint32_t try_count;
    uint8_t plain[]; /* As long as the file. */
};

static enum dispatch_outcome fail_age(struct dispatch_call *call, struct rc rc) {
    if (rc.err == E_BAD_AUTH) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "ciphertext: is not encrypted to this key, or to a version that is disabled or "
                   "was not tried; without `version`, the %u newest are tried",
                   AGE_VERSION_COUNT_MAX);
    } else if (rc.err == E_TOO_BIG) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "ciphertext: an age file may have at most 1 MiB of plaintext and 16 recipients");
    } else if (rc.err == E_INVALID) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "ciphertext: is encrypted to a post-quantum age key, which is not supported; "
                   "encrypt it to this key's recipient");
    } else if (rc.err == E_CRYPTO || rc.err == E_NOMEM) {
        return dispatch_fail_internal(call, rc);
    } else {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "ciphertext: is not an age file, or is damaged");
    }
    return DISPATCH_FAILED;
}

/* Sets *id to what the search tries next, or returns false if nothing is left. A named version above the
 * newest was lost with a former record, so the search tries each generation that it may have had. */
static bool next_candidate(const struct key_use *use, uint32_t version, struct named_key_id *id) {
    struct age_search *search = use->call->state;
    const struct key_record *record = &use->record;
    if (version == 0) {
        *id = key_use_id(use, record->newest_version - search->try_count);
        return search->try_count < AGE_VERSION_COUNT_MAX &&
               id->version >= record->lowest_enabled_version;
    }
    *id = key_use_id(use, version);
    if (search->try_count == 0 || use->has_selector || version <= record->newest_version) {
        return search->try_count == 0;
    }
    const uint32_t newest = keys_apps_newest(use->worker->keys);
    for (id->generation += search->try_count; id->generation <= newest; id->generation++) {
        if (keys_apps_has_generation(use->worker->keys, id->generation)) {
            return true;
        }
        search->try_count++;
    }
    return false;
}

/* Tries the versions that are left. out->version stays 0 if the file is for none of them. */
static enum dispatch_outcome try_versions(const struct key_use *use,
                                          const Novakms__V1__DecryptRequest *in,
                                          Novakms__V1__DecryptResponse *out) {
    struct age_search *search = use->call->state;
    const struct key_record *record = &use->record;
    uint32_t first = in->version == 0 ? record->newest_version : in->version;
    struct named_key_id id = { 0 };
    if (!key_use_check_enabled(record, first, &use->call->why)) {
        return DISPATCH_FAILED;
    }
    if (search->changed_unix_ms != record->changed_unix_ms) {
        search->changed_unix_ms = record->changed_unix_ms;
        search->try_count = 0;
    }
    for (; next_candidate(use, in->version, &id); search->try_count++) {
        struct keys_named_key *key = NULL;
        size_t len = 0;
        DISPATCH_TRY(dispatch_take_turn(use->worker, use->call));
        DISPATCH_TRY(key_use_derive(use, &id, &key));
        struct rc rc =
            age_open(key->key.secret.bytes, dispatch_span(in->ciphertext), search->plain, &len);
        if (rc.err == E_OK) {
            out->plaintext = (ProtobufCBinaryData){ len, search->plain };
            out->version = id.version;
        }
        if (rc.err != E_BAD_AUTH) {
            return rc.err == E_OK ? DISPATCH_ANSWERED : fail_age(use->call, rc);
        }
    }
    return DISPATCH_ANSWERED;
}

static enum dispatch_outcome decrypt_age(struct key_use *use, const Novakms__V1__DecryptRequest *in,
                                         Novakms__V1__DecryptResponse *out) {
    struct dispatch_call *call = use->call;
    if (in->associated_data.len > 0) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "associated_data: must be empty for a key of type age");
        return DISPATCH_FAILED;
    }
    if (in->version > KEY_RECORD_VERSION_MAX) {
        (void)key_use_check_exists(&use->record, in->version, &call->why);
        return DISPATCH_FAILED;
    }
    if (in->ciphertext.len > AGE_FILE_BYTES_MAX) {
        return fail_age(call, ERR(TOO_BIG));
    }
    if (call->state == NULL) {
        call->state = arena_take(call->arena, sizeof(struct age_search) + in->ciphertext.len);
        if (call->state == NULL) {
            return dispatch_fail_internal(call, ERR(NOMEM));
        }
        memset(call->state, 0, sizeof(struct age_search));
    }
    DISPATCH_TRY(key_use_resolve(use, in->version));
    DISPATCH_TRY(key_use_refresh(use, in->version, in->version));
    DISPATCH_TRY(try_versions(use, in, out));
    if (out->version == 0 && in->version == 0) { /* This node may have missed a new version. */
        DISPATCH_TRY(key_use_read(use, true));
        DISPATCH_TRY(try_versions(use, in, out));
    }
    return out->version != 0 ? DISPATCH_ANSWERED : fail_age(call, ERR(BAD_AUTH));
}

enum dispatch_outcome named_keys_decrypt(struct dispatch_worker *worker, struct dispatch_call *call,
                                         const Novakms__V1__DecryptRequest *in,
                                         Novakms__V1__DecryptResponse *out) {
    struct job job = job_of(worker, call, in->name, DECRYPT);
    struct entry entry = entry_of(in->ciphertext, in->associated_data);
    DISPATCH_TRY(read_key(&job));
    if (job.use.record.type == NAMED_KEY_AGE) {
        return decrypt_age(&job.use, in, out);
    }
    if (in->version != 0 && job.use.record.type == NAMED_KEY_XAES_256_GCM) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "version: must be 0, because the ciphertext names its version");
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(run_one(&job, &entry));
    out->plaintext = entry.output;
    out->version = entry.version;
    return DISPATCH_ANSWERED;
}
