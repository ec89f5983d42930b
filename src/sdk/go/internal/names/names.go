// SPDX-License-Identifier: Apache-2.0

// Package names has the rule for the names of named keys, child keys and secrets.
package names

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const bytesMax = 255

// Rule is the error message. It omits the name, which may be a plaintext in the wrong position.
const Rule = "name: must be 1 to 128 characters from A-Z a-z 0-9 . _ - / and start with a letter, a digit or _" +
	"; a child key is NAME#CONTEXT, with at most 255 bytes; the context has printable ASCII characters except space, : and #"

var pattern = regexp.MustCompile(`^(\w[\w./-]{0,127}|\.(ex|im)port/\w[\w./-]{0,119})(#[!"$-9;-~]+)?$`)

// IsValid reports whether name follows the rule.
func IsValid(name string) bool { return len(name) <= bytesMax && pattern.MatchString(name) }

var selector = regexp.MustCompile(`^([^#@]*)@[0-9a-fA-Fx]{1,132}(?:/[a-z0-9-]{1,16})?(#|$)`)

// TrimSelector removes @GENERATION, @GENERATION/TYPE or @0xPUBLIC_KEY from a name. The node decides which
// calls accept them. An @ in a child's context is no selector.
func TrimSelector(name string) string { return selector.ReplaceAllString(name, "${1}${2}") }

// UserID returns a user's id as text, which is empty if the id is invalid.
func UserID(id any) string {
	if number, ok := id.(*big.Int); ok && number != nil {
		return number.String()
	}
	// By kind, so that a type such as "type UserID int64" works, whatever its String method returns.
	switch value := reflect.ValueOf(id); {
	case value.Kind() == reflect.String && utf8.ValidString(value.String()):
		return value.String()
	case value.CanInt():
		return strconv.FormatInt(value.Int(), 10)
	case value.CanUint():
		return strconv.FormatUint(value.Uint(), 10)
	}
	return ""
}

// OfUser returns the name of a user's child key. tests/vectors/user-ids.json defines the mapping.
func OfUser(name, id string) (string, error) {
	if strings.ContainsAny(name, "#@") {
		return "", errors.New("name: with a user, must be the name of a key without # or @")
	}
	if id == "" {
		return "", errors.New("user: must be an integer, or a string of UTF-8 that is not empty")
	}
	key := []byte(name + "#")
	for i := 0; i < len(id) && len(key) <= bytesMax; i++ {
		if c := id[i]; c < '!' || c > '~' || c == ':' || c == '#' || c == '%' {
			key = fmt.Appendf(key, "%%%02X", c)
		} else {
			key = append(key, c)
		}
	}
	if len(key) > bytesMax {
		return fmt.Sprintf("%s#%%%%%x", name, sha256.Sum256([]byte(id))), nil
	}
	return string(key), nil
}

var plainOrHashed = regexp.MustCompile(`^([^%]*|%%[0-9a-f]{64})$`)

// IsOfAnID returns false for a child key that OfUser returns for no id.
func IsOfAnID(key string) bool {
	name, context, _ := strings.Cut(key, "#")
	id, _ := url.PathUnescape(context) // Both results are empty after an error.
	again, _ := OfUser(name, UserID(id))
	return again == key || plainOrHashed.MatchString(context)
}
