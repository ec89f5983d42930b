/* SPDX-License-Identifier: Apache-2.0 */
/* Runs nova-kms --dev: creates the directory with its keys and registry file, and starts a node
 * that needs no chain and no enclave. */
#define _GNU_SOURCE /* F_OFD_SETLK */
#include "dev/dev.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hex.h"
#include "base/lock_limit.h"
#include "base/log.h"
#include "crypto/envelope.h"
#include "crypto/kdf.h"
#include "crypto/random.h"
#include "dev/data.h"
#include "dev/generations.h"
#include "identity/keyfile.h"
#include "registry/file.h"

#define DEFAULT_NAME "nova-kms-dev"
#define FILE_NAME_MAX 32
#define DIR_BYTES (PATH_MAX - FILE_NAME_MAX)
/* Between checks that the directory's files are still there. */
#define WATCH_MS 1000u
#define NODE_JSON_BYTES (2 * CONFIG_ADDRESS_TEXT_BYTES + 512)

struct dev {
    char dir[DIR_BYTES];
    bool is_dir_given; /* By --dir. */
    int lock_fd;
    int dir_fd;
    uv_timer_t watch_timer;
    bool was_used;                   /* A node has run in the directory before. */
    bool keeps_secret;               /* In master.key. */
    char node_json[NODE_JSON_BYTES]; /* Empty until the node serves. */
    struct identity_keyfile node_key;
    struct identity_keyfile app_key;
    const char *version;
    uint64_t chain_id;
    struct dev_data *data;              /* NULL: the data is not saved. */
    struct dev_generations generations; /* Its dir is NULL if the master secret is not kept. */
};

static void path_of(const struct dev *dev, const char *name, char path[static PATH_MAX]) {
    (void)snprintf(path, PATH_MAX, "%s/%s", dev->dir, name);
}

static bool is_missing(const struct dev *dev, const char *name, char path[static PATH_MAX]) {
    path_of(dev, name, path);
    return access(path, F_OK) != 0 && errno == ENOENT;
}

static RC io_error(struct status *why, const char *path, const char *what) {
    char shown[FILE_SHOWN_BYTES];
    status_set(why, STATUS_INTERNAL, "%s cannot be %s: %s", file_shown(path, shown), what,
               strerror(errno));
    return ERR(IO);
}

/* ---- The directory ---- */

/* Creates a directory and its parents, like mkdir -p, with mode 0700. */
static RC make_dirs(char *path, struct status *why) {
    for (char *at = path + 1;; at++) {
        if (*at != '/' && *at != '\0') {
            continue;
        }
        char end = *at;
        *at = '\0';
        bool made = mkdir(path, S_IRWXU) == 0 || errno == EEXIST;
        if (!made) {
            return io_error(why, path, "created");
        }
        *at = end;
        if (end == '\0') {
            return OK;
        }
    }
}

static RC default_dir(char dir[static DIR_BYTES], struct status *why) {
    const char *state = getenv("XDG_STATE_HOME");
    const char *home = getenv("HOME");
    int len = -1;
    if (state != NULL && state[0] == '/') {
        len = snprintf(dir, DIR_BYTES, "%s/" DEFAULT_NAME, state);
    } else if (home != NULL && home[0] == '/') {
        len = snprintf(dir, DIR_BYTES, "%s/.local/state/" DEFAULT_NAME, home);
    }
    if (len < 0 || len >= DIR_BYTES) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "neither XDG_STATE_HOME nor HOME names a directory: pass --dir");
        return ERR(BAD_CONFIG);
    }
    return OK;
}

static RC open_dir(struct dev *dev, const char *dir, struct status *why) {
    if (dir == NULL) {
        TRY(default_dir(dev->dir, why));
    } else {
        size_t len = strlen(dir);
        if (len == 0 || len >= DIR_BYTES) {
            status_set(why, STATUS_INVALID_ARGUMENT, "--dir must name a directory");
            return ERR(BAD_CONFIG);
        }
        memcpy(dev->dir, dir, len + 1);
    }
    return make_dirs(dev->dir, why);
}

/* The lock file may be cleaned away under a running node, so nodes also mark the directory itself. Only
 * read locks work on a directory; asking for a write lock reveals those of others. */
static bool is_marked_by_another(int dir_fd) {
    const struct flock mark = { .l_type = F_RDLCK };
    struct flock other = { .l_type = F_WRLCK };
    return dir_fd >= 0 && fcntl(dir_fd, F_OFD_SETLK, &mark) == 0 &&
           fcntl(dir_fd, F_OFD_GETLK, &other) == 0 && other.l_type != F_UNLCK;
}

static RC take_lock(struct dev *dev, struct status *why) {
    char path[PATH_MAX];
    char shown[FILE_SHOWN_BYTES];
    path_of(dev, "lock", path);
    dev->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, S_IRUSR | S_IWUSR);
    if (dev->lock_fd < 0) {
        return io_error(why, path, "opened");
    }
    bool is_locked = flock(dev->lock_fd, LOCK_EX | LOCK_NB) == 0;
    if (!is_locked && errno != EWOULDBLOCK) {
        return io_error(why, path, "locked");
    }
    dev->dir_fd = is_locked ? file_hold_directory(dev->dir) : -1;
    if (!is_locked || is_marked_by_another(dev->dir_fd)) {
        status_set(why, STATUS_ALREADY_EXISTS, "another node runs in %s",
                   file_shown(dev->dir, shown));
        return ERR(EXISTS);
    }
    path_of(dev, "node.json", path);
    (void)unlink(path); /* Left by a node that crashed. */
    return OK;
}

/* ---- Its files ---- */

static RC open_key(struct identity_keyfile *keyfile, const char *path, struct status *why) {
    struct rc rc = identity_keyfile_load(keyfile, path, why);
    if (rc.err == E_NOT_FOUND) {
        return identity_keyfile_create(keyfile, path, why);
    }
    if (rc.err == E_OK && why->text[0] != '\0') {
        /* Event node.key: With `--dev`: a group can read a key file. */
        LOG(WARN, "node.key", "%s", why->text);
    }
    return rc;
}

static RC open_keys(struct dev *dev, struct status *why) {
    char path[PATH_MAX];
    dev->was_used = !is_missing(dev, "node.key", path);
    TRY(open_key(&dev->node_key, path, why));
    path_of(dev, "app.key", path);
    return open_key(&dev->app_key, path, why);
}

/* Writes the keys that the sample app would have in an enclave, in odyn-sim's format: its
 * wallet's key and a P-384 key. Writes the public P-384 key to der, for the registry. */
static RC make_app_odyn(const struct dev *dev, uint8_t der[static ENVELOPE_DER_BYTES],
                        struct status *why) {
    char path[PATH_MAX];
    char wallet[HEX_TEXT_BYTES(ETH_KEY_BYTES)];
    char scalar[HEX_TEXT_BYTES(ENVELOPE_SCALAR_BYTES)];
    char text[sizeof(wallet) + sizeof(scalar) + 64];
    struct envelope_key key = { 0 };
    path_of(dev, "app.odyn", path);
    TRY(envelope_key_init(&key));
    envelope_public_write(&key.public_key, der);
    hex_encode((struct span){ dev->app_key.key.ptr, ETH_KEY_BYTES }, wallet);
    hex_encode((struct span){ key.scalar.ptr, ENVELOPE_SCALAR_BYTES }, scalar);
    envelope_key_close(&key);
    int len = snprintf(text, sizeof(text), "{\"wallet\":\"0x%s\",\"encryption\":\"0x%s\"}\n",
                       wallet, scalar);
    struct rc rc = file_replace(path, (struct span){ (const uint8_t *)text, (size_t)len });
    secret_wipe(text, sizeof(text));
    secret_wipe(wallet, sizeof(wallet));
    secret_wipe(scalar, sizeof(scalar));
    return rc.err == E_OK ? OK : io_error(why, path, "written");
}

static RC make_registry(struct dev *dev, const struct node_config *config, struct status *why) {
    char path[PATH_MAX];
    char url[CONFIG_URL_BYTES] = "";
    char address[CONFIG_ADDRESS_TEXT_BYTES];
    uint8_t app_tee_pubkey[ENVELOPE_DER_BYTES];
    path_of(dev, "registry.json", path);
    if (access(path, F_OK) == 0) {
        return OK;
    }
    TRY(make_app_odyn(dev, app_tee_pubkey, why));
    if (config->node_url[0] != '\0') {
        (void)snprintf(url, sizeof(url), "%s", config->node_url);
    } else if (config->rpc_listen.port != 0) {
        (void)snprintf(url, sizeof(url), "https://%s",
                       config_address_text(&config->rpc_listen, address));
    }
    const struct registry_file_seed seed = {
        .kms_app_id = config->kms_app_id,
        .node_wallet = dev->node_key.wallet,
        .node_url = url,
        .app_id =
            config->kms_app_id == DEV_SAMPLE_APP_ID ? DEV_SAMPLE_APP_ID + 1 : DEV_SAMPLE_APP_ID,
        .app_wallet = dev->app_key.wallet,
        .app_tee_pubkey = { app_tee_pubkey, sizeof(app_tee_pubkey) },
    };
    return registry_file_create(path, &seed, why);
}

static RC prepare(struct dev *dev, const char *dir, const struct node_config *config,
                  struct status *why) {
    TRY(open_dir(dev, dir, why));
    TRY(take_lock(dev, why));
    TRY(open_keys(dev, why));
    return make_registry(dev, config, why);
}

RC dev_init(struct dev **out, const char *dir, const struct node_config *config,
            struct status *why) {
    *out = NULL;
    struct dev *dev = calloc(1, sizeof(*dev));
    ENSURE(dev != NULL, NOMEM);
    dev->lock_fd = -1;
    dev->dir_fd = -1;
    dev->is_dir_given = dir != NULL;
    dev->chain_id = config->chain_id;
    struct rc rc = prepare(dev, dir, config, why);
    if (rc.err == E_OK && dev->is_dir_given) {
        rc = dev_data_init(&dev->data, dev->dir);
    }
    if (rc.err != E_OK) {
        dev_close(&dev);
        return rc;
    }
    *out = dev;
    return OK;
}

void dev_close(struct dev **dev) {
    if (*dev == NULL) {
        return;
    }
    identity_keyfile_close(&(*dev)->node_key);
    identity_keyfile_close(&(*dev)->app_key);
    dev_data_close(&(*dev)->data);
    if ((*dev)->dir_fd >= 0) {
        (void)close((*dev)->dir_fd);
    }
    if ((*dev)->lock_fd >= 0) {
        (void)close((*dev)->lock_fd);
    }
    free(*dev);
    *dev = NULL;
}

/* ---- The node ---- */

/* The file appears atomically, because clients read it as soon as it exists. */
static RC write_node_json(struct dev *dev, const char *rpc, const char *http, struct status *why) {
    char path[PATH_MAX];
    char wallet[WALLET_TEXT_BYTES];
    path_of(dev, "node.json", path);
    int len = snprintf(dev->node_json, sizeof(dev->node_json),
                       "{\"rpc\":\"%s\",\"http\":\"%s\",\"wallet\":\"%s\",\"chain_id\":%" PRIu64
                       ",\"pid\":%d,\"version\":\"%s\"}\n",
                       rpc, http, wallet_format(&dev->node_key.wallet, wallet), dev->chain_id,
                       (int)getpid(), dev->version);
    ENSURE(len > 0 && (size_t)len < sizeof(dev->node_json), TOO_BIG);
    struct rc rc = file_replace(path, span_str(dev->node_json));
    return rc.err == E_OK ? OK : io_error(why, path, "written");
}

static RC ready_cb(void *ctx, const struct node_ready *ready, struct status *why) {
    struct dev *dev = ctx;
    char rpc[CONFIG_ADDRESS_TEXT_BYTES];
    char http[CONFIG_ADDRESS_TEXT_BYTES];
    char wallet[WALLET_TEXT_BYTES];
    TRY(write_node_json(dev, config_address_text(&ready->rpc, rpc),
                        config_address_text(&ready->http, http), why));
    (void)printf("ready rpc=%s http=%s wallet=%s dir=%s\n", rpc, http,
                 wallet_format(&ready->wallet, wallet), dev->dir);
    (void)fflush(stdout);
    return OK;
}

static RC open_registry(struct dev *dev, struct registry **out, struct status *why) {
    char path[PATH_MAX];
    path_of(dev, "registry.json", path);
    const struct registry_file_cfg cfg = { .path = path,
                                           .recheck_ms = REGISTRY_FILE_RECHECK_MS_DEFAULT };
    return registry_file_init(out, &cfg, why);
}

/* The registry file names its own KMS app id, which must match KMS_APP_ID. */
static RC check_app_id(const struct node_config *config, const struct registry *source,
                       struct status *why) {
    if (source->kms_app_id == config->kms_app_id) {
        return OK;
    }
    status_set(why, STATUS_FAILED_PRECONDITION,
               "registry.json is for KMS app %" PRIu64 ", but KMS_APP_ID is %" PRIu64,
               source->kms_app_id, config->kms_app_id);
    return ERR(BAD_CONFIG);
}

/* Creates *secret, which the caller owns: from MASTER_SECRET_HEX, else from master.key in a
 * directory given with --dir, else at random. */
static RC choose_secret(struct dev *dev, struct node_config *config, struct secret *secret,
                        struct status *why) {
    struct rc rc = secret_init(secret, KDF_MASTER_BYTES);
    if (rc.err != E_OK) {
        status_set(why, STATUS_INTERNAL, "the node cannot start: %s", lock_limit_explain(rc));
        return rc;
    }
    if (config->has_master_secret) {
        memcpy(secret->ptr, config->master_secret, KDF_MASTER_BYTES);
        secret_wipe(config->master_secret, sizeof(config->master_secret));
        return OK;
    }
    if (!dev->is_dir_given) {
        /* Event node.secret: With `--dev`: where the master secret came from. */
        LOG(WARN, "node.secret", "random: keys change at the next start%s",
            "; --dir DIR or MASTER_SECRET_HEX keeps them");
        return random_bytes(secret->ptr, KDF_MASTER_BYTES);
    }
    char path[PATH_MAX];
    struct identity_keyfile kept = { 0 }; /* Like a wallet's key, it is 32 random bytes in hex. */
    _Static_assert(ETH_KEY_BYTES == KDF_MASTER_BYTES, "one kind of file for both");
    const bool is_new = is_missing(dev, "master.key", path);
    TRY(open_key(&kept, path, why));
    memcpy(secret->ptr, kept.key.ptr, KDF_MASTER_BYTES);
    identity_keyfile_close(&kept);
    dev->keeps_secret = true;
    if (is_new && dev->was_used) {
        LOG(WARN, "node.secret", "%s was missing, and is new: keys differ from earlier starts",
            path);
    } else {
        LOG(INFO, "node.secret", "kept in %s: %s", path,
            is_new ? "new, and keys stay the same from now on" : "keys are those of this file");
    }
    return OK;
}

static void watch_cb(uv_timer_t *timer) {
    struct dev *dev = timer->data;
    char path[PATH_MAX];
    if (dev->node_json[0] != '\0' && is_missing(dev, "node.json", path) &&
        file_create(path, span_str(dev->node_json)).err == E_OK) {
        /* Event node.files: With `--dev`: a file was removed while the node ran. */
        LOG(WARN, "node.files", "%s was removed, and is written again", path);
    }
    if (dev->keeps_secret && is_missing(dev, "master.key", path)) {
        dev->keeps_secret = false;
        LOG(WARN, "node.secret", "%s was removed: keys change at the next start", path);
    }
}

static RC data_begin_cb(void *ctx, uv_loop_t *loop, const struct state_shared *shared,
                        struct status *why) {
    struct dev *dev = ctx;
    ASSERT(uv_timer_init(loop, &dev->watch_timer) == 0);
    dev->watch_timer.data = dev;
    ASSERT(uv_timer_start(&dev->watch_timer, watch_cb, WATCH_MS, WATCH_MS) == 0);
    memcpy(dev->generations.root, shared->secret_hash, sizeof(dev->generations.root));
    if (dev->generations.dir != NULL) {
        TRY(dev_generations_load(&dev->generations, shared->keys, why));
    }
    return dev->data == NULL ? OK : dev_data_begin(dev->data, loop, shared, why);
}

static RC generation_cb(void *ctx, const struct generation_entry *entry,
                        const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why) {
    const struct dev *dev = ctx;
    return dev->generations.dir == NULL
               ? OK
               : dev_generations_store(&dev->generations, entry, secret, why);
}

static RC data_end_cb(void *ctx, struct status *why) {
    const struct dev *dev = ctx;
    return dev_data_end(dev->data, why);
}

static struct state_development describe(const struct dev *dev, const struct node_config *config) {
    struct state_development out = { .secret = "Random: keys change at the next start",
                                     .data = "In memory only: lost when the node stops" };
    if (dev->is_dir_given) {
        out.secret = "From <code>master.key</code> in the node's directory";
        out.data = "Saved in the node's directory every few seconds";
    }
    if (config->has_master_secret) {
        out.secret = "From <code>MASTER_SECRET_HEX</code>";
    }
    return out;
}

RC dev_run(struct dev *dev, struct node_config *config, const char *version, node_run_fn *run,
           struct status *why) {
    dev->version = version;
    dev->generations.dir = dev->is_dir_given || config->has_master_secret ? dev->dir : NULL;
    struct registry *source = NULL;
    TRY(open_registry(dev, &source, why));
    AUTO(secret_close) struct secret secret = { 0 };
    struct rc rc = check_app_id(config, source, why);
    if (rc.err == E_OK) {
        rc = choose_secret(dev, config, &secret, why);
    }
    if (rc.err != E_OK) {
        registry_close(&source);
        return rc;
    }
    char host[CONFIG_URL_BYTES];
    config_url_host(config->node_url, host);
    const struct node_cfg cfg = {
        .config = config,
        .version = version,
        .signer = identity_keyfile_signer(&dev->node_key),
        .host = host[0] != '\0' ? host : config->rpc_listen.host,
        .master_secret = &secret,
        .development = describe(dev, config),
        .ready_cb = ready_cb,
        .data_begin_cb = data_begin_cb,
        .data_end_cb = dev->data == NULL ? NULL : data_end_cb,
        .generation_cb = generation_cb,
        .ctx = dev,
    };
    rc = run(&cfg, &source, why);
    char path[PATH_MAX];
    path_of(dev, "node.json", path);
    (void)unlink(path);
    return rc;
}
