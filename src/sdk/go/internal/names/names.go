// SPDX-License-Identifier: Apache-2.0

// Package names has the rule for the names of named keys, child keys and secrets.
package names

import "regexp"

// Rule is the error message. It omits the name, which may be a plaintext in the wrong position.
const Rule = "name: must be 1 to 128 characters from A-Z a-z 0-9 . _ - / and start with a letter, a digit or _" +
	"; a child key is NAME#CONTEXT, with at most 255 bytes; the context has printable ASCII characters except space, : and #"

var pattern = regexp.MustCompile(`^\w[\w./-]{0,127}(#[!"$-9;-~]+)?$`)

// IsValid reports whether name follows the rule.
func IsValid(name string) bool { return len(name) <= 255 && pattern.MatchString(name) }

var selector = regexp.MustCompile(`^([^#@]*)@[0-9a-fA-Fx]{1,132}(?:/[a-z0-9-]{1,16})?(#|$)`)

// TrimSelector removes @GENERATION, @GENERATION/TYPE or @0xPUBLIC_KEY from a name. The node decides which
// calls accept them. An @ in a child's context is no selector.
func TrimSelector(name string) string { return selector.ReplaceAllString(name, "${1}${2}") }
