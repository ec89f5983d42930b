/* SPDX-License-Identifier: Apache-2.0 */
/* The two tables of --key (key_state.h). */
#include "agent/key_state.h"

#include "base/err.h"

/* KEEP leaves the match as it is. DOUBT changes only KEY_SAME, to KEY_OTHER_KEY. */
enum { KEEP = KEY_OTHER_SECRET + 1, DOUBT };
/* The column of KEY_CREATE for a pinned key pair. */
enum { CONFIRM = KEY_COMPARE + 1 };

/* A pin names the type and the generation, so only the master secret can change its public key. Even UNAVAILABLE
 * counts in COMPARE: a cluster that has started over may lack the pinned generation. */
/* clang-format off */
#define TO(match, next) { match, KEY_##next }
#define SAME KEY_SAME
#define OTHER KEY_OTHER_KEY
#define SECRET KEY_OTHER_SECRET
static const struct transition {
    uint16_t match;
    enum key_step next;
} transitions[KEY_FAILED + 1][CONFIRM + 1] = {
    /*                     FIND              CREATE            READ             COMPARE           CONFIRM */
    [KEY_OK]           = { TO(KEEP, CREATE), TO(SAME, DONE),   TO(KEEP, DONE),  TO(SAME, DONE),   TO(SAME, DONE) },
    [KEY_PINNED]       = { TO(KEEP, CREATE), TO(SAME, DONE),   TO(KEEP, DONE),  TO(SAME, DONE),   TO(SAME, DONE) },
    [KEY_DISABLED]     = { TO(KEEP, CREATE), TO(SAME, DONE),   TO(KEEP, DONE),  TO(SAME, DONE),   TO(SAME, DONE) },
    [KEY_DIFFERS]      = { TO(KEEP, DONE),   TO(OTHER, DONE),  TO(KEEP, DONE),  TO(SECRET, DONE), TO(SECRET, DONE) },
    [KEY_MISSING]      = { TO(KEEP, DONE),   TO(OTHER, DONE),  TO(KEEP, DONE),  TO(OTHER, DONE),  TO(OTHER, DONE) },
    [KEY_EXISTS]       = { TO(KEEP, DONE),   TO(OTHER, DONE),  TO(KEEP, DONE),  TO(OTHER, DONE),  TO(KEEP, COMPARE) },
    [KEY_PRECONDITION] = { TO(KEEP, DONE),   TO(OTHER, DONE),  TO(KEEP, DONE),  TO(OTHER, DONE),  TO(SECRET, DONE) },
    [KEY_THROTTLED]    = { TO(KEEP, LATER),  TO(KEEP, LATER),  TO(KEEP, LATER), TO(KEEP, LATER),  TO(KEEP, LATER) },
    [KEY_FAILED]       = { TO(KEEP, LATER),  TO(KEEP, LATER),  TO(KEEP, LATER), TO(DOUBT, LATER), TO(KEEP, LATER) },
};

enum { NOT_RESTORABLE, RESTORABLE, FOREIGN };

static const enum key_verdict verdicts[KEY_REPLY_FAILED + 1][FOREIGN + 1] = {
    /*                       NOT_RESTORABLE  RESTORABLE      FOREIGN */
    [KEY_REPLY_OK]       = { KEY_PASS,       KEY_PASS,       KEY_CHANGED },
    [KEY_REPLY_UNPINNED] = { KEY_UNVERIFIED, KEY_UNVERIFIED, KEY_CHANGED },
    [KEY_REPLY_DIFFERS]  = { KEY_CHANGED,    KEY_CHANGED,    KEY_CHANGED },
    [KEY_REPLY_REFUSED]  = { KEY_SUSPECT,    KEY_SUSPECT,    KEY_CHANGED },
    [KEY_REPLY_MISSING]  = { KEY_PASS,       KEY_RETRY,      KEY_PASS },
    [KEY_REPLY_FAILED]   = { KEY_PASS,       KEY_PASS,       KEY_PASS },
};
/* clang-format on */

enum key_step key_state_advance(struct key_state *state, struct key_check check,
                                enum key_event event) {
    ASSERT(check.step <= KEY_COMPARE);
    if (!check.has_started && event >= KEY_MISSING) {
        return KEY_AGAIN; /* The application's owner may fix the cause. */
    }
    const bool confirms = check.step == KEY_CREATE && check.is_pair && state->is_pinned;
    const struct transition to = transitions[event][confirms ? CONFIRM : (int)check.step];
    if (to.match == DOUBT && state->match == KEY_SAME) {
        state->match = KEY_OTHER_KEY;
    } else if (to.match < KEEP) {
        state->match = to.match;
    }
    if (check.step == KEY_CREATE && event <= KEY_DISABLED) {
        state->is_disabled = event == KEY_DISABLED;
    }
    state->is_pinned = state->is_pinned || event == KEY_PINNED;
    const bool lacks_public_key =
        check.step == KEY_CREATE && event == KEY_OK && check.is_pair && !state->is_pinned;
    return lacks_public_key ? KEY_READ : to.next;
}

bool key_state_can_restore(struct key_state state) {
    return state.is_pinned && !state.is_disabled;
}

enum key_verdict key_state_judge(struct key_state state, enum key_reply reply) {
    if (state.match != KEY_SAME) {
        return verdicts[reply][FOREIGN];
    }
    return verdicts[reply][key_state_can_restore(state) ? RESTORABLE : NOT_RESTORABLE];
}
