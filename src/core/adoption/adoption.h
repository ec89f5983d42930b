/* SPDX-License-Identifier: Apache-2.0 */
/* Decides what a node adopts: a generation of the master secret, the end of a wait for data, or what a
 * secret vouches for. The caller names the source and collects the evidence, and acts only on this module's
 * verdict.
 *
 * Pure and without state: any thread may call these functions. */
#pragma once

/* Who offers a secret or data. */
enum adoption_source {
    ADOPTION_FROM_ANYONE,          /* A client that has not authenticated. */
    ADOPTION_FROM_MEMBER,          /* An instance for which only the registry vouches. */
    ADOPTION_FROM_ADMITTED_MEMBER, /* A member with which this node exchanges data. */
    ADOPTION_FROM_CUSTODIANS,      /* A threshold of this build's custodians, each authenticated. */
    ADOPTION_FROM_OLD_NODE,        /* A Python or Rust node. */
    ADOPTION_FROM_OWNER,           /* A signature of KMSRegistry's owner, or of a delegate. */
    ADOPTION_FROM_SELF,            /* This node has created it. */
};

/* Returns a static word for logs. */
const char *adoption_source_name(enum adoption_source source);
