// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.28;

import {IERC1271} from "@openzeppelin/contracts/interfaces/IERC1271.sol";
import {ECDSA} from "@openzeppelin/contracts/utils/cryptography/ECDSA.sol";
import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";

/// @title A 2-of-3 multisig that signs messages (EIP-1271), for development and tests
/// @notice It can own KMSRegistry, but cannot send transactions: the ownership never leaves it.
contract DevMultisig is IERC1271 {
    uint256 internal constant THRESHOLD = 2;
    uint256 internal constant SIGNATURE_BYTES = 65;

    mapping(address => bool) public isSigner;
    mapping(bytes32 hash => bool) public isApproved;

    constructor(address first, address second, address third) {
        isSigner[first] = true;
        isSigner[second] = true;
        isSigner[third] = true;
    }

    /// @notice Completes a transfer of ownership to this contract. Anybody may call it.
    function acceptOwnership(Ownable2Step owned) external {
        owned.acceptOwnership();
    }

    /// @notice Approves a message on chain, as a Safe's signMessage does. That cannot be undone.
    function approve(bytes32 hash, bytes calldata signatures) external {
        require(
            this.isValidSignature(hash, signatures) == IERC1271.isValidSignature.selector,
            "DevMultisig: too few signers"
        );
        isApproved[hash] = true;
    }

    /// @param signatures 65 bytes for each signer, in ascending order of their addresses; or empty
    /// for an approved message.
    function isValidSignature(bytes32 hash, bytes calldata signatures)
        external
        view
        returns (bytes4)
    {
        if (signatures.length == 0) {
            require(isApproved[hash], "DevMultisig: not approved");
            return IERC1271.isValidSignature.selector;
        }
        require(signatures.length % SIGNATURE_BYTES == 0, "DevMultisig: malformed");
        address last;
        for (uint256 i = 0; i < signatures.length; i += SIGNATURE_BYTES) {
            address signer = ECDSA.recover(hash, signatures[i:i + SIGNATURE_BYTES]);
            require(signer > last && isSigner[signer], "DevMultisig: not a signer");
            last = signer;
        }
        bool isEnough = signatures.length >= THRESHOLD * SIGNATURE_BYTES;
        return isEnough ? IERC1271.isValidSignature.selector : bytes4(0xffffffff);
    }
}
