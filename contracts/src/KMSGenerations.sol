// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.28;

/// @notice What every KMSRegistry has. The contract of the Python and Rust nodes lacks `owner()`.
interface IKMSRegistryOwner {
    // forge-lint: disable-next-line(mixed-case-function)
    function OWNER() external view returns (address);
}

/// @title The generations of a Nova KMS cluster's master secret
/// @notice Generation 0 is the secret whose hash is in KMSRegistry. Each rotation appends one entry
/// here: the hash of a new secret, and the previous secret encrypted with it. Entries are never
/// changed or removed. The contract is not upgradeable, and has no owner of its own.
/// @dev The contract cannot verify an entry, because it knows no secret. Nodes do that. It
/// therefore does not require that an entry's parent is the preceding entry: after a wrong entry,
/// the next one names the last valid generation as its parent.
contract KMSGenerations {
    struct Entry {
        /// keccak256 of the generation's secret.
        bytes32 hash;
        /// keccak256 of the secret that it replaces.
        bytes32 parentHash;
        /// The replaced secret, encrypted with the new secret.
        bytes32 encryptedParent;
    }

    /// @notice The most entries, valid or not. Nodes have the same limit.
    uint256 public constant COUNT_MAX = 128;

    /// @notice The cluster's KMSRegistry. Only its current owner appends.
    // forge-lint: disable-next-line(screaming-snake-case-immutable)
    IKMSRegistryOwner public immutable kmsRegistry;

    Entry[] private list;
    mapping(bytes32 hash => bool) private isListed;

    /// @notice An entry was appended.
    event GenerationAppended(
        uint32 indexed generation, bytes32 indexed hash, bytes32 parentHash, bytes32 encryptedParent
    );

    /// @notice The address is not a contract with an owner.
    error NotKmsRegistry(address registry);
    /// @notice Only KMSRegistry's owner may append.
    error NotOwner(address caller, address owner);
    /// @notice The entry was made for another position. Another rotation may have come first.
    error NotNextGeneration(uint32 generation, uint256 next);
    /// @notice The contract has COUNT_MAX entries.
    error Full();
    /// @notice Neither hash may be zero.
    error ZeroHash();
    /// @notice The hash is an earlier entry's, or the entry's own parent's.
    error RepeatedHash(bytes32 hash);

    /// @param registry KMSRegistry. The deployer gets no rights.
    constructor(address registry) {
        // With a mistyped address, nobody could ever append.
        (bool ok, bytes memory owner) =
            registry.staticcall(abi.encodeCall(IKMSRegistryOwner.OWNER, ()));
        if (!ok || owner.length != 32) revert NotKmsRegistry(registry);
        kmsRegistry = IKMSRegistryOwner(registry);
    }

    /// @notice Appends the entry that `novakmsctl rotate` prints. Only KMSRegistry's owner.
    /// @param generation count() + 1. The encryption is bound to this number, so an entry at any
    /// other position would be invalid.
    function append(uint32 generation, bytes32 hash, bytes32 parentHash, bytes32 encryptedParent)
        external
    {
        address owner = kmsRegistry.OWNER();
        if (msg.sender != owner) revert NotOwner(msg.sender, owner);
        if (list.length == COUNT_MAX) revert Full();
        if (generation != list.length + 1) revert NotNextGeneration(generation, list.length + 1);
        if (hash == bytes32(0) || parentHash == bytes32(0)) revert ZeroHash();
        if (isListed[hash] || hash == parentHash) revert RepeatedHash(hash);
        isListed[hash] = true;
        list.push(Entry({hash: hash, parentHash: parentHash, encryptedParent: encryptedParent}));
        emit GenerationAppended(generation, hash, parentHash, encryptedParent);
    }

    /// @notice The number of entries.
    function count() external view returns (uint256) {
        return list.length;
    }

    /// @notice All entries from the zero-based index `first` on; none if it is beyond the end. The
    /// entry at index i is generation i + 1.
    function entries(uint256 first) external view returns (Entry[] memory result) {
        result = new Entry[](first < list.length ? list.length - first : 0);
        for (uint256 i = 0; i < result.length; i++) {
            result[i] = list[first + i];
        }
    }
}
