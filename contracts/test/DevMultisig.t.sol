// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.28;

import {DevMultisig} from "../dev/DevMultisig.sol";
import {Test} from "./Vm.sol";

contract DevMultisigTest is Test {
    bytes32 internal constant HASH = keccak256("text");

    // The addresses of the keys 2, 3 and 1 are in ascending order.
    DevMultisig internal multisig = new DevMultisig(vm.addr(1), vm.addr(2), vm.addr(3));

    function signed(uint256 key) internal pure returns (bytes memory) {
        (uint8 v, bytes32 r, bytes32 s) = vm.sign(key, HASH);
        return abi.encodePacked(r, s, v);
    }

    function test_TwoSignersAreNeeded() public view {
        assertTrue(
            multisig.isValidSignature(HASH, bytes.concat(signed(2), signed(1))) == 0x1626ba7e
        );
        assertTrue(multisig.isValidSignature(HASH, signed(2)) == 0xffffffff);
    }

    function test_AnApprovedMessageNeedsNoSignature() public {
        bytes memory one = signed(2);
        vm.expectRevert();
        multisig.approve(HASH, one);
        vm.expectRevert();
        multisig.isValidSignature(HASH, "");
        multisig.approve(HASH, bytes.concat(one, signed(1)));
        assertTrue(multisig.isValidSignature(HASH, "") == 0x1626ba7e);
    }

    function test_ASignerCountsOnce() public {
        bytes memory signatures = bytes.concat(signed(2), signed(2));
        vm.expectRevert();
        multisig.isValidSignature(HASH, signatures);
    }
}
