// SPDX-License-Identifier: Apache-2.0

// Package geth signs go-ethereum's transactions with a key that stays in the KMS. It is a separate module, so
// that novakms does not depend on go-ethereum.
package geth

import (
	"context"
	"math/big"

	"github.com/ethereum/go-ethereum/accounts"
	"github.com/ethereum/go-ethereum/accounts/abi/bind"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/holiman/uint256"
	"google.golang.org/grpc/codes"

	"novakms"
)

// Account is an Ethereum account. It is safe for concurrent use.
type Account struct {
	signer  *novakms.Signer
	address common.Address
}

// NewAccount returns the account of a Secp256k1 wallet or signer.
func NewAccount(signer *novakms.Signer) (*Account, error) {
	key := signer.PublicKey()
	if key.Type != novakms.Secp256k1 {
		return nil, invalid("signer: an Ethereum account needs a key of the type secp256k1")
	}
	return &Account{signer, common.BytesToAddress(crypto.Keccak256(key.Raw[1:]))}, nil
}

// Address returns the account's address.
func (a *Account) Address() common.Address { return a.address }

// Transactor returns the options for contract bindings. Signatures use ctx, which is also the options'
// Context.
func (a *Account) Transactor(ctx context.Context, chainID *big.Int) (*bind.TransactOpts, error) {
	if err := checkChainID(chainID); err != nil {
		return nil, err
	}
	chainID = new(big.Int).Set(chainID)
	sign := func(from common.Address, tx *types.Transaction) (*types.Transaction, error) {
		if from != a.address {
			return nil, bind.ErrNotAuthorized
		}
		return a.SignTx(ctx, tx, chainID)
	}
	return &bind.TransactOpts{From: a.address, Signer: sign, Context: ctx}, nil
}

// SignTx signs a transaction of any type that the application's version of go-ethereum knows.
func (a *Account) SignTx(ctx context.Context, tx *types.Transaction, chainID *big.Int) (*types.Transaction, error) {
	if err := checkChainID(chainID); err != nil {
		return nil, err
	}
	scheme := types.LatestSignerForChainID(chainID)
	signature, err := a.signer.SignDigest(ctx, scheme.Hash(tx).Bytes())
	if err != nil {
		return nil, err
	}
	return tx.WithSignature(scheme, signature)
}

// SignMessage signs as personal_sign does (EIP-191). The result is as for SignHash.
func (a *Account) SignMessage(ctx context.Context, message []byte) ([]byte, error) {
	return a.SignHash(ctx, common.BytesToHash(accounts.TextHash(message)))
}

// SignHash signs a digest, such as the EIP-712 digest from apitypes.TypedDataAndHash. It returns r, s and a v
// of 27 or 28, as contracts expect. For EIP-7702, use SignAuthorization.
func (a *Account) SignHash(ctx context.Context, hash common.Hash) ([]byte, error) {
	signature, err := a.signer.SignDigest(ctx, hash.Bytes())
	if err != nil {
		return nil, err
	}
	signature[crypto.RecoveryIDOffset] += 27
	return signature, nil
}

// Authorization is a signed EIP-7702 authorization. With go-ethereum 1.15 or later, convert it with
// types.SetCodeAuthorization(authorization).
type Authorization struct {
	ChainID uint256.Int
	Address common.Address
	Nonce   uint64
	V       uint8 // 0 or 1.
	R, S    uint256.Int
}

// SignAuthorization delegates the account to the code at delegate (EIP-7702). A chainID of 0 makes that
// valid on every chain. If the account also sends the transaction, nonce is the transaction's nonce plus 1.
func (a *Account) SignAuthorization(ctx context.Context, chainID *big.Int, delegate common.Address,
	nonce uint64) (Authorization, error) {
	const magic = 0x05
	if chainID == nil || chainID.Sign() < 0 || chainID.BitLen() > 256 {
		return Authorization{}, invalid("chainID: must be an unsigned number of at most 256 bits")
	}
	fields, err := rlp.EncodeToBytes([]any{chainID, delegate, nonce})
	if err != nil {
		return Authorization{}, err
	}
	signature, err := a.signer.SignDigest(ctx, crypto.Keccak256([]byte{magic}, fields))
	if err != nil {
		return Authorization{}, err
	}
	signed := Authorization{Address: delegate, Nonce: nonce, V: signature[crypto.RecoveryIDOffset]}
	signed.ChainID.SetFromBig(chainID)
	signed.R.SetBytes(signature[:32])
	signed.S.SetBytes(signature[32:64])
	return signed, nil
}

// checkChainID prevents signatures without replay protection.
func checkChainID(chainID *big.Int) error {
	if chainID == nil || chainID.Sign() <= 0 {
		return invalid("chainID: must be above 0")
	}
	return nil
}

func invalid(message string) error {
	return &novakms.Error{Code: codes.InvalidArgument, Message: message}
}
