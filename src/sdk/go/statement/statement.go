// SPDX-License-Identifier: Apache-2.0

// Package statement verifies the cluster's statement that a public key belongs to an application. It needs no
// agent and no network. The project's docs/reference/named-keys.md defines the format.
package statement

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"strconv"
	"strings"
	"sync"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"golang.org/x/crypto/sha3"
	"google.golang.org/grpc/codes"

	"novakms"
	"novakms/internal/names"
)

const (
	statementBytesMax = 16384
	domainType        = "EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)"
	statementType     = "PublicKey(uint32 generation,uint64 appId,string name,string keyType,uint32 version," +
		"bytes publicKey)"
)

var warning sync.Once

// Expected is what the verifier knows beforehand.
type Expected struct {
	// The address of the cluster's statement signer, or Signers as "0=0x...,1=0x...". Never take it from the
	// statement's sender.
	Signer string
	AppID  uint64
	Name   string
	// Instead of Signer: the signer of each generation that the verifier accepts.
	Signers map[uint32]string
	// Unless nil: the statement must be for this user's child of the key. The id is as for Client.User.
	User any
	// Unless nil: an application file's content. It must declare the key, and supplies the defaults of Signer and
	// AppID. Never take it from the statement's sender.
	App []byte
	// 0 means the application file's current version, or else any.
	Version uint32
}

func parseSigners(list string) (map[uint32]string, error) {
	signers := map[uint32]string{}
	for _, pin := range strings.Split(list, ",") {
		digits, signer, _ := strings.Cut(pin, "=")
		generation, err := strconv.ParseUint(digits, 10, 32)
		if err == nil {
			_, err = fromHex("signer", signer, 20)
		}
		if err != nil || signers[uint32(generation)] != "" {
			return nil, invalid("signer: a list must be like 0=0x...,1=0x..., with each generation once")
		}
		signers[uint32(generation)] = signer
	}
	return signers, nil
}

func (e Expected) signerOf(generation uint32) (_ []byte, err error) {
	if e.Signers == nil && strings.Contains(e.Signer, "=") {
		if e.Signers, err = parseSigners(e.Signer); err != nil {
			return nil, err
		}
		e.Signer = ""
	}
	if e.Signers == nil {
		return fromHex("signer", e.Signer, 20)
	}
	if e.Signer != "" {
		return nil, invalid("signer: set Signer or Signers, not both")
	}
	signer, ok := e.Signers[generation]
	if !ok {
		return nil, invalid("signer: none is pinned for generation %d", generation)
	}
	return fromHex("signer", signer, 20)
}

// Verify returns the public key in a statement (JSON), if the signer signed it for this app id and name.
// Otherwise it returns a *novakms.Error with the code InvalidArgument. The result's PEM, JWK and Address are
// computed from the signed key.
func Verify(statement []byte, expected Expected) (novakms.PublicKey, error) {
	key, err := parse(statement)
	if err == nil && expected.App != nil {
		err = expected.checkWithFile(key)
	} else if err == nil {
		err = expected.check(key)
	}
	if err != nil {
		return novakms.PublicKey{}, err
	}
	if !names.IsOfAnID(key.Name) {
		warning.Do(func() {
			log.Print("novakms: no user id yields this name's context, so Wallet never opens the key. Set Expected.User")
		})
	}
	addForms(&key)
	return key, nil
}

func (e Expected) checkWithFile(key novakms.PublicKey) error {
	file, err := parseAppFile(e.App)
	if err != nil {
		return err
	}
	if err := file.complete(&e, key.Generation); err != nil {
		return err
	}
	if err := e.check(key); err != nil {
		return err
	}
	return file.check(key, e.Version == 0)
}

func (e Expected) check(key novakms.PublicKey) error {
	pinned, err := e.signerOf(key.Generation)
	if err != nil {
		return err
	}
	if e.User != nil {
		if e.Name, err = names.OfUser(e.Name, names.UserID(e.User)); err != nil {
			return invalid("%v", err)
		}
	}
	signer, err := recoverSigner(key)
	switch {
	case err != nil:
		return err
	case !bytes.Equal(signer, pinned):
		return invalid("statement: it was altered, or not signed by %#x", pinned)
	case key.AppID != e.AppID || key.Name != e.Name:
		return invalid("statement: it is not for the key %q of app %d", e.Name, e.AppID)
	case e.Version != 0 && key.Version != e.Version:
		return invalid("statement: it is for version %d, not %d", key.Version, e.Version)
	}
	return nil
}

func invalid(format string, arguments ...any) error {
	return &novakms.Error{Code: codes.InvalidArgument, Message: fmt.Sprintf(format, arguments...)}
}

func fromHex(what, text string, length int) ([]byte, error) {
	data, err := hex.DecodeString(strings.TrimPrefix(text, "0x"))
	if err != nil || len(data) != length || !strings.HasPrefix(text, "0x") {
		return nil, invalid("%s: must be 0x and %d hex digits", what, 2*length)
	}
	return data, nil
}

// reader reads the members of a statement and keeps the first error. Decoding into a struct would accept
// missing members, and names in another case.
type reader struct {
	members map[string]json.RawMessage
	err     error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// text returns "" unless the member is a string.
func (r *reader) text(name string) (text string) {
	if json.Unmarshal(r.members[name], &text) != nil {
		return ""
	}
	return text
}

func (r *reader) number(name string, bits int) uint64 {
	number, err := strconv.ParseUint(string(r.members[name]), 10, bits)
	if err != nil {
		r.fail(invalid("%s: must be an unsigned %d-bit integer", name, bits))
	}
	return number
}

func (r *reader) bytes(name string, length int) []byte {
	data, err := fromHex(name, r.text(name), length)
	r.fail(err)
	return data
}

func parse(statement []byte) (key novakms.PublicKey, err error) {
	var r reader
	if len(statement) > statementBytesMax ||
		json.Unmarshal(bytes.TrimPrefix(statement, []byte("\ufeff")), &r.members) != nil || r.members == nil {
		return key, invalid("statement: must be a JSON object of at most 16 KiB")
	}
	key.Type = novakms.KeyType(r.text("type"))
	format, ok := formats[key.Type]
	if !ok {
		return key, invalid("type: must be one of secp256k1, p256, ed25519, age")
	}
	if key.Raw = r.bytes("public_key", format.length); len(key.Raw) == 65 && key.Raw[0] != 4 {
		r.fail(invalid("public_key: must be an uncompressed point"))
	}
	key.ChainID = r.number("chain_id", 64)
	key.KMSRegistry = fmt.Sprintf("%#x", r.bytes("kms_registry", 20))
	key.Generation = uint32(r.number("generation", 32))
	key.AppID = r.number("app_id", 64)
	if key.Name = r.text("name"); !names.IsValid(key.Name) {
		r.fail(invalid(names.Rule))
	}
	key.Version = uint32(r.number("version", 32))
	key.Signature = r.bytes("signature", 65)
	return key, r.err
}

// recoverSigner returns the address that signed the statement, or nil if no key makes the signature.
func recoverSigner(key novakms.PublicKey) ([]byte, error) {
	var s secp256k1.ModNScalar
	v := key.Signature[64]
	if overflows := s.SetByteSlice(key.Signature[32:64]); overflows || s.IsOverHalfOrder() || v != 27 && v != 28 {
		return nil, invalid("signature: must have a low s, and a v of 27 or 28")
	}
	registry, err := fromHex("kms_registry", key.KMSRegistry, 20)
	if err != nil {
		return nil, err
	}
	domain := keccak(hashText(domainType), hashText("Nova KMS"), hashText("1"), word(key.ChainID),
		make([]byte, 12), registry)
	message := keccak(hashText(statementType), word(uint64(key.Generation)), word(key.AppID), hashText(key.Name),
		hashText(string(key.Type)), word(uint64(key.Version)), keccak(key.Raw))
	compact := append([]byte{v}, key.Signature[:64]...)
	signer, _, err := ecdsa.RecoverCompact(compact, keccak([]byte{0x19, 0x01}, domain, message))
	if err != nil {
		return nil, nil
	}
	return address(signer.SerializeUncompressed()), nil
}

func keccak(parts ...[]byte) []byte {
	hash := sha3.NewLegacyKeccak256()
	hash.Write(bytes.Join(parts, nil))
	return hash.Sum(nil)
}

func hashText(text string) []byte { return keccak([]byte(text)) }

func word(number uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 24), number) }

func address(point []byte) []byte { return keccak(point[1:])[12:] }
