// SPDX-License-Identifier: Apache-2.0

package statement

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"math/big"

	"novakms"
	"novakms/internal/base58"
)

var formats = map[novakms.KeyType]struct {
	length    int    // Of the raw key.
	curve     string // In a JWK.
	derPrefix string // What precedes the raw key in a SubjectPublicKeyInfo.
}{
	novakms.Secp256k1: {65, "secp256k1",
		"\x30\x56\x30\x10\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x0a\x03\x42\x00"},
	novakms.P256: {65, "P-256",
		"\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00"},
	novakms.Ed25519: {32, "Ed25519", "\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00"},
	novakms.Age:     {32, "X25519", "\x30\x2a\x30\x05\x06\x03\x2b\x65\x6e\x03\x21\x00"},
}

// addForms computes PEM, JWK and Address from the raw key, whose length has been checked.
func addForms(key *novakms.PublicKey) {
	format, encode := formats[key.Type], base64.RawURLEncoding.EncodeToString
	der := append([]byte(format.derPrefix), key.Raw...)
	key.PEM = string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	if format.length == 32 {
		key.JWK = fmt.Appendf(nil, `{"crv":%q,"kty":"OKP","x":%q}`, format.curve, encode(key.Raw))
	} else {
		key.JWK = fmt.Appendf(nil, `{"crv":%q,"kty":"EC","x":%q,"y":%q}`, format.curve, encode(key.Raw[1:33]),
			encode(key.Raw[33:]))
	}
	switch key.Type {
	case novakms.Secp256k1:
		key.Address = checksumAddress(key.Raw)
	case novakms.Ed25519:
		key.Address = base58.Encode(key.Raw)
	case novakms.Age:
		key.Address = ageRecipient(key.Raw)
	}
}

// checksumAddress follows EIP-55.
func checksumAddress(point []byte) string {
	digits := []byte(hex.EncodeToString(address(point)))
	hash := hex.EncodeToString(keccak(digits))
	for i, digit := range digits {
		if digit >= 'a' && hash[i] >= '8' {
			digits[i] = digit - 'a' + 'A'
		}
	}
	return "0x" + string(digits)
}

// ageRecipient encodes the key in Bech32 (BIP 173) with the prefix "age".
func ageRecipient(raw []byte) string {
	const digits = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
	generator := [...]int64{0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3}
	prefix := []byte{'a' >> 5, 'g' >> 5, 'e' >> 5, 0, 'a' & 31, 'g' & 31, 'e' & 31}
	number := new(big.Int).SetBytes(raw)
	data := groups(number.Lsh(number, 4), 52)
	checksum := int64(1)
	for _, value := range append(append(prefix, data...), 0, 0, 0, 0, 0, 0) {
		top := checksum >> 25
		checksum = checksum&0x1ffffff<<5 ^ int64(value)
		for bit, term := range generator {
			checksum ^= term * (top >> bit & 1)
		}
	}
	text := []byte("age1")
	for _, value := range append(data, groups(big.NewInt(checksum^1), 6)...) {
		text = append(text, digits[value])
	}
	return string(text)
}

// groups splits a number into groups of 5 bits, the most significant first.
func groups(number *big.Int, count int) []byte {
	values := make([]byte, count)
	for bit := 0; bit < 5*count; bit++ {
		values[count-1-bit/5] |= byte(number.Bit(bit)) << (bit % 5)
	}
	return values
}
