// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.28;

import {ECDSA} from "@openzeppelin/contracts/utils/cryptography/ECDSA.sol";

/// @title Verifies a cluster's statements that a public key belongs to an application
/// @notice For applications' own contracts. The KMS does not need it deployed. Each generation
/// of the master secret has its own signer. To accept several, deploy one verifier for each, and
/// select it by the statement's generation.
contract KeyVerifier {
    struct Statement {
        uint32 generation;
        uint64 appId;
        string name;
        string keyType;
        uint32 version;
        bytes publicKey;
        bytes signature;
    }

    bytes32 private constant DOMAIN_TYPE = keccak256(
        "EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)"
    );
    bytes32 private constant STATEMENT_TYPE = keccak256(
        "PublicKey(uint32 generation,uint64 appId,string name,string keyType,uint32 version,bytes publicKey)"
    );

    address public immutable signer;
    bytes32 private immutable domain;

    error WrongSigner();
    error WrongKey();
    error NotAWallet();

    /// @param chainId The chain of the cluster's KMSRegistry, which need not be this chain.
    constructor(address statementSigner, uint256 chainId, address kmsRegistry) {
        signer = statementSigner;
        domain = keccak256(
            abi.encode(DOMAIN_TYPE, keccak256("Nova KMS"), keccak256("1"), chainId, kmsRegistry)
        );
    }

    /// @notice Reverts unless the signer signed the statement for this app id and name.
    function verify(Statement calldata s, uint64 appId, string calldata name) public view {
        bytes32 nameHash = keccak256(bytes(s.name));
        if (s.appId != appId || nameHash != keccak256(bytes(name))) revert WrongKey();
        bytes32 message = keccak256(
            abi.encode(
                STATEMENT_TYPE,
                s.generation,
                s.appId,
                nameHash,
                keccak256(bytes(s.keyType)),
                s.version,
                keccak256(s.publicKey)
            )
        );
        // ECDSA.recover reverts for a high s, and never returns the zero address.
        bytes32 digest = keccak256(abi.encodePacked("\x19\x01", domain, message));
        if (ECDSA.recover(digest, s.signature) != signer) revert WrongSigner();
    }

    /// @notice Verifies the statement of a secp256k1 key, and returns the key's address.
    function wallet(Statement calldata s, uint64 appId, string calldata name)
        external
        view
        returns (address)
    {
        verify(s, appId, name);
        if (keccak256(bytes(s.keyType)) != keccak256("secp256k1")) revert NotAWallet();
        return address(uint160(uint256(keccak256(s.publicKey[1:]))));
    }
}
