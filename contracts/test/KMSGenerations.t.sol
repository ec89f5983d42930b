// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.28;

import {KMSGenerations} from "../src/KMSGenerations.sol";
import {Fixture} from "./Fixture.sol";

/// @dev Owned like the KMSRegistry of the Python and Rust nodes: no `owner()`, and no transfer.
contract EarlierRegistry {
    address public immutable OWNER = msg.sender;
}

contract KMSGenerationsTest is Fixture {
    KMSGenerations private generations;

    function setUp() public override {
        super.setUp();
        vm.prank(bob);
        generations = new KMSGenerations(address(kms));
    }

    function hashOf(uint256 generation) private pure returns (bytes32) {
        return keccak256(abi.encode("secret", generation));
    }

    function append(uint32 generation) private {
        generations.append(
            generation, hashOf(generation), hashOf(generation - 1), ~hashOf(generation)
        );
    }

    function appendUpTo(uint32 last) private {
        for (uint32 generation = 1; generation <= last; generation++) {
            append(generation);
        }
    }

    function expectNotOwner(address caller, address owner) private {
        vm.expectRevert(abi.encodeWithSelector(KMSGenerations.NotOwner.selector, caller, owner));
    }

    function test_DeploymentState() public view {
        assertEq(address(generations.kmsRegistry()), address(kms));
        assertEq(generations.count(), 0);
        assertEq(generations.entries(0).length, 0);
    }

    function test_DeploymentRefusesAnAddressWithoutAnOwner() public {
        address[3] memory wrong = [address(0), alice, address(verifier)];
        for (uint256 i = 0; i < wrong.length; i++) {
            vm.expectRevert(
                abi.encodeWithSelector(KMSGenerations.NotKmsRegistry.selector, wrong[i])
            );
            this.deploy(wrong[i]);
        }
    }

    /// @dev An external call, so that the test continues after the expected revert.
    function deploy(address registry) external {
        new KMSGenerations(registry);
    }

    function test_TheOwnerOfAnEarlierRegistryAppends() public {
        generations = new KMSGenerations(address(new EarlierRegistry()));
        append(1);
        assertEq(generations.count(), 1);
        expectNotOwner(bob, address(this));
        vm.prank(bob);
        append(2);
    }

    function test_AppendEmitsTheEntry() public {
        vm.expectEmit(address(generations));
        emit KMSGenerations.GenerationAppended(1, hashOf(1), hashOf(0), ~hashOf(1));
        append(1);
        assertEq(generations.count(), 1);
    }

    function test_EntriesFromEveryIndex() public {
        appendUpTo(4);
        for (uint256 first = 0; first <= 4; first++) {
            KMSGenerations.Entry[] memory found = generations.entries(first);
            assertEq(found.length, 4 - first);
            for (uint256 i = 0; i < found.length; i++) {
                assertEq(found[i].hash, hashOf(first + i + 1));
                assertEq(found[i].parentHash, hashOf(first + i));
                assertEq(found[i].encryptedParent, ~hashOf(first + i + 1));
            }
        }
        assertEq(generations.entries(5).length, 0);
        assertEq(generations.entries(type(uint256).max).length, 0);
    }

    function test_TheDeployerAndNodesCannotAppend() public {
        register(alice);
        address[2] memory callers = [bob, alice];
        for (uint256 i = 0; i < callers.length; i++) {
            vm.prank(callers[i]);
            expectNotOwner(callers[i], address(this));
            append(1);
        }
    }

    function test_TheRightToAppendFollowsTheOwnership() public {
        kms.transferOwnership(alice);
        vm.prank(alice);
        expectNotOwner(alice, address(this));
        append(1);
        append(1);
        vm.prank(alice);
        kms.acceptOwnership();
        expectNotOwner(address(this), alice);
        append(2);
        vm.prank(alice);
        append(2);
        assertEq(generations.count(), 2);
    }

    function testFuzz_OnlyTheNextPosition(uint32 generation) public {
        vm.assume(generation != 3);
        appendUpTo(2);
        vm.expectRevert(
            abi.encodeWithSelector(KMSGenerations.NotNextGeneration.selector, generation, 3)
        );
        generations.append(generation, hashOf(3), hashOf(2), 0);
    }

    function test_OfTwoRotationsTheFirstWins() public {
        append(1);
        vm.expectRevert(abi.encodeWithSelector(KMSGenerations.NotNextGeneration.selector, 1, 2));
        generations.append(1, keccak256("other"), hashOf(0), 0);
        assertEq(generations.entries(0)[0].hash, hashOf(1));
    }

    function test_ZeroHashes() public {
        vm.expectRevert(abi.encodeWithSelector(KMSGenerations.ZeroHash.selector));
        generations.append(1, 0, hashOf(0), hashOf(9));
        vm.expectRevert(abi.encodeWithSelector(KMSGenerations.ZeroHash.selector));
        generations.append(1, hashOf(1), 0, hashOf(9));
    }

    function test_RepeatedHashes() public {
        appendUpTo(2);
        vm.expectRevert(abi.encodeWithSelector(KMSGenerations.RepeatedHash.selector, hashOf(1)));
        generations.append(3, hashOf(1), hashOf(2), 0);
        vm.expectRevert(abi.encodeWithSelector(KMSGenerations.RepeatedHash.selector, hashOf(3)));
        generations.append(3, hashOf(3), hashOf(3), 0);
    }

    function testFuzz_AWrongEntryBlocksNothing(bytes32 hash, bytes32 parent, bytes32 data) public {
        vm.assume(hash != 0 && parent != 0 && hash != parent);
        vm.assume(hash != hashOf(1) && hash != hashOf(3));
        append(1);
        generations.append(2, hash, parent, data);
        generations.append(3, hashOf(3), hashOf(1), 0);
        assertEq(generations.entries(2)[0].parentHash, hashOf(1));
    }

    function test_Limit() public {
        appendUpTo(128);
        vm.expectRevert(abi.encodeWithSelector(KMSGenerations.Full.selector));
        append(129);
        assertEq(generations.entries(0).length, 128);
        assertEq(generations.entries(127)[0].hash, hashOf(128));
    }
}
