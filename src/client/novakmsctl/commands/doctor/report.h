/* SPDX-License-Identifier: Apache-2.0 */
/* What the checks have found, most urgent first. upgrade and recover take the first item as their next step.
 * Pure. One thread. */
#pragma once

#include "novakmsctl/commands/doctor/survey.h"

/* The most transactions of one step. The following steps have the rest. */
#define CTL_CHANGE_COUNT_MAX 32
#define CTL_LINE_COUNT_MAX 16
#define CTL_LINE_BYTES 1024
#define CTL_TEXT_BYTES 1536

enum ctl_actor { CTL_BY_OPERATOR, CTL_BY_OWNER, CTL_BY_CUSTODIAN };

/* A call of novakmsctl, or of the hosts' tool. */
struct ctl_line {
    enum {
        CTL_LINE_CLUSTER, /* Needs the options that name the cluster. */
        CTL_LINE_NODE,    /* Names its node itself. */
        CTL_LINE_HOST,    /* A whole command of another program. */
        CTL_LINE_AGAIN, /* Only has options, for another run of this procedure; for doctor, of recover. */
    } kind;
    enum ctl_actor actor;
    bool needs_decision;   /* A person must check something first. */
    const char *condition; /* Static. For CTL_LINE_AGAIN, it replaces "Once you are sure". */
    char words[CTL_LINE_BYTES];
};

/* A transaction of the app's owner. Only guard.h adds them. */
struct ctl_change {
    enum ctl_change_kind {
        CTL_STOP_INSTANCE,
        CTL_DEPRECATE_VERSION,
        CTL_REVOKE_VERSION,
        /* The rest is only for AppRegistry. */
        CTL_ENROLL_VERSION,
        CTL_REGISTER_NODE,
        CTL_FUND_NODE,
    } kind;
    uint64_t id;          /* Of the instance or the version. */
    struct wallet wallet; /* Of the candidate that is registered or funded. */
};

struct ctl_item {
    enum ctl_topic topic;
    enum ctl_level level; /* The topic's, unless a check raises it. */
    struct ctl_set instances;
    char detail[CTL_TEXT_BYTES]; /* May quote a node. */
    char action[CTL_TEXT_BYTES];
    const char *page; /* Static. */
    size_t line_count;
    struct ctl_line lines[CTL_LINE_COUNT_MAX];
    size_t change_count;
    struct ctl_change changes[CTL_CHANGE_COUNT_MAX];
    bool needs_decision; /* The operator has to run the command again, with more options. */
    bool starts_nodes;   /* The action asks for new nodes (wording.h). */
    bool is_last;        /* The procedure has succeeded. */
};

/* Zero it to start. About 1.3 MiB, so keep it on the heap. */
struct ctl_report {
    size_t count;
    struct ctl_item at[TOPIC_COUNT];
};

/* Appends an item, and returns it. `instances` is copied, and may be NULL. */
struct ctl_item *ctl_report_add(struct ctl_report *r, enum ctl_topic topic,
                                const struct ctl_set *instances, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Appends sentences to the item's action. */
void ctl_item_advise(struct ctl_item *item, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends a command for the cluster. The arguments must be safe for a shell. */
void ctl_item_command(struct ctl_item *item, enum ctl_actor actor, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Marks the last command as unfit to run unattended, and returns it. */
struct ctl_line *ctl_item_mark_decision(struct ctl_item *item);
/* Appends a custodian's command that accepts the code $MEASUREMENT, and says how to obtain that value. The
 * registry's value never goes into such a command, because whoever enrolls a version chooses it. */
void ctl_item_accept_code(struct ctl_item *item, const struct ctl_survey *s, const char *command,
                          const char *options);
/* Appends the command that repeats the procedure with "--option IDS", and sets needs_decision. */
void ctl_item_again(struct ctl_item *item, const struct ctl_survey *s, const char *option,
                    const struct ctl_set *set);
/* Appends a command for each of these nodes that saves its data in node-ID.unproven. */
void ctl_item_save(struct ctl_item *item, const struct ctl_survey *s, const struct ctl_set *set);
/* On AppRegistry, appends a command for each running node of the set that shuts its enclave down, unless
 * --stop-with does that. */
void ctl_item_shut_down(struct ctl_item *item, const struct ctl_survey *s,
                        const struct ctl_set *set);
/* Appends the custodians' routine command. */
void ctl_item_sync(struct ctl_item *item);
/* Appends it in the form that follows an upgrade or a rotation to its end. */
void ctl_item_sync_wait(struct ctl_item *item);
/* Appends the command that takes a backup. */
void ctl_item_backup(struct ctl_item *item);

/* Appends to the string in a buffer of text_bytes, and truncates what does not fit. */
void ctl_append(char *text, size_t text_bytes, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
