// SPDX-License-Identifier: Apache-2.0

// Package base58 encodes Solana's addresses.
package base58

import "math/big"

const digits = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"

// Encode returns data as a number in base 58, after a 1 for each leading zero byte.
func Encode(data []byte) string {
	text := make([]byte, 2*len(data))
	at := len(text)
	for number, base, digit := new(big.Int).SetBytes(data), big.NewInt(58), new(big.Int); number.Sign() > 0; {
		number.DivMod(number, base, digit)
		at--
		text[at] = digits[digit.Int64()]
	}
	for i := 0; i < len(data) && data[i] == 0; i++ {
		at--
		text[at] = digits[0]
	}
	return string(text[at:])
}
