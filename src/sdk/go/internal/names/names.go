// SPDX-License-Identifier: Apache-2.0

// Package names has the rule for the names of named keys, child keys and secrets.
package names

import (
	"crypto/sha256"
	"fmt"
	"regexp"
)

const bytesMax = 255

// Rule is the error message. It omits the name, which may be a plaintext in the wrong position.
const Rule = "name: must be 1 to 128 characters from A-Z a-z 0-9 . _ - / and start with a letter, a digit or _" +
	"; a child key is NAME#CONTEXT, with at most 255 bytes; the context has printable ASCII characters except space, : and #"

var pattern = regexp.MustCompile(`^\w[\w./-]{0,127}(#[!"$-9;-~]+)?$`)

// IsValid reports whether name follows the rule.
func IsValid(name string) bool { return len(name) <= bytesMax && pattern.MatchString(name) }

var selector = regexp.MustCompile(`^([^#@]*)@[0-9a-fA-Fx]{1,132}(?:/[a-z0-9-]{1,16})?(#|$)`)

// TrimSelector removes @GENERATION, @GENERATION/TYPE or @0xPUBLIC_KEY from a name. The node decides which
// calls accept them. An @ in a child's context is no selector.
func TrimSelector(name string) string { return selector.ReplaceAllString(name, "${1}${2}") }

// OfUser returns the name of a user's child key. tests/vectors/user-ids.json defines the mapping.
func OfUser(name, id string) string {
	key := []byte(name + "#")
	for i := 0; i < len(id) && len(key) <= bytesMax; i++ {
		if c := id[i]; c < '!' || c > '~' || c == ':' || c == '#' || c == '%' {
			key = fmt.Appendf(key, "%%%02X", c)
		} else {
			key = append(key, c)
		}
	}
	if len(key) > bytesMax {
		return fmt.Sprintf("%s#%%%%%x", name, sha256.Sum256([]byte(id)))
	}
	return string(key)
}
