// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.28;

import {AppRegistry} from "src/AppRegistry.sol";
import {Test} from "test/Vm.sol";

interface SymbolicVm {
    /// A call of any of the contract's functions that can change state, with arbitrary arguments.
    function createCalldata(string memory name) external returns (bytes memory);
}

/// @title Proofs for halmos, which considers every value of a function's parameters
/// @notice They start from the one state that setUp creates. No contract is stubbed.
contract AppRegistryProofs is Test {
    SymbolicVm private constant SVM = SymbolicVm(0xF3993A62377BCd56AE39D773740A5390411E8BC9);
    address private constant OPERATOR = address(0x1001);
    address private constant OTHER_OWNER = address(0x1002);
    uint256 private constant APP = 2;
    uint256 private constant DELAY = 1 days;

    AppRegistry private registry;
    address private grant;

    /// The KMS has a version. This contract owns APP, which has a grant. A second app has none.
    function setUp() public {
        registry = new AppRegistry(OPERATOR, 0);
        vm.prank(OPERATOR);
        registry.enrollVersion("kms");
        registry.createApp(DELAY);
        grant = address(uint160(uint256(registry.addGrant(APP, "first", 0, 0))));
        vm.prank(OTHER_OWNER);
        registry.createApp(0);
    }

    /// What only the owner may change, including the entry that nodes read for the grant.
    function ownedState() external view returns (uint256[10] memory) {
        (address pending, uint256 delay, uint256 next, uint256 nextAt) = registry.getAppPolicy(APP);
        AppRegistry.App memory app = registry.getApp(APP);
        return [
            uint160(app.owner),
            uint160(pending),
            delay,
            next,
            nextAt,
            app.latestVersionId,
            uint256(keccak256(abi.encode(registry.getGrants(APP)))),
            uint256(keccak256(abi.encode(registry.getGrantHistory(APP, 0, 1)))),
            uint256(keccak256(abi.encode(registry.getVersion(APP, 1)))),
            uint256(keccak256(abi.encode(registry.getInstanceByWallet(grant))))
        ];
    }

    /// No single call by anybody else, even the operator, changes an app's grants, owner or delay.
    /// Address zero stands for "no pending owner", and cannot send a transaction.
    function prove_app_owner(address caller) public {
        vm.assume(caller != address(this) && caller != address(0));
        uint256[10] memory before = this.ownedState();
        bytes memory data = SVM.createCalldata("AppRegistry");
        vm.assume(bytes4(data) != registry.multicall.selector);
        vm.prank(caller);
        (bool ok,) = address(registry).call(data);
        vm.assume(ok);
        try this.ownedState() returns (uint256[10] memory state) {
            for (uint256 i = 0; i < state.length; i++) {
                assert(state[i] == before[i]);
            }
        } catch {
            assert(false); // halmos would ignore the revert.
        }
    }

    /// Three changes of the delay, at any times, cannot make a grant take effect within DELAY.
    function prove_app_delay(uint32[3] memory delays, uint32[3] memory waits) public {
        uint256 start = block.timestamp;
        uint256 time = start;
        for (uint256 i = 0; i < delays.length; i++) {
            registry.setDelay(APP, delays[i]);
            time += waits[i];
            vm.warp(time);
        }
        registry.addGrant(APP, "second", 0, 0);
        assert(registry.getGrantHistory(APP, 1, 1)[0].activeAt >= start + DELAY);
    }
}
