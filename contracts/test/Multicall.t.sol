// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.28;

import {Multicall} from "../dev/Multicall.sol";
import {INovaAppRegistry} from "../src/INovaAppRegistry.sol";
import {KMSRegistry} from "../src/KMSRegistry.sol";
import {Fixture} from "./Fixture.sol";

contract MulticallTest is Fixture {
    Multicall internal constant multicall = Multicall(0xcA11bde05977b3631167028862bE2a173976CA11);

    /// As a local chain gets it: the code alone, at the address that real chains have it at.
    function setUp() public override {
        super.setUp();
        vm.etch(address(multicall), type(Multicall).runtimeCode);
    }

    function calls(bool allowFailure) internal view returns (Multicall.Call3[] memory made) {
        made = new Multicall.Call3[](4);
        made[0] = Multicall.Call3(address(kms), allowFailure, abi.encodeCall(kms.kmsAppId, ()));
        made[1] = Multicall.Call3(address(kms), allowFailure, hex"00000000");
        made[2] = Multicall.Call3(stranger, allowFailure, hex"01");
        made[3] = Multicall.Call3(
            address(platform), allowFailure, abi.encodeCall(platform.getInstanceByWallet, (alice))
        );
    }

    function test_ResultsAreIndependent() public {
        register(alice);
        Multicall.Result[] memory results = multicall.aggregate3(calls(true));
        assertEq(results.length, 4);
        assertTrue(results[0].success);
        assertEq(abi.decode(results[0].returnData, (uint256)), KMS_APP);
        assertFalse(results[1].success);
        assertTrue(results[2].success); // There is no code, which answers anything.
        assertEq(results[2].returnData.length, 0);
        assertTrue(results[3].success);
        INovaAppRegistry.RuntimeInstance memory instance =
            abi.decode(results[3].returnData, (INovaAppRegistry.RuntimeInstance));
        assertEq(instance.teeWalletAddress, alice);
    }

    function test_AFailureThatIsNotAllowedRevertsAll() public {
        Multicall.Call3[] memory made = calls(false);
        vm.expectRevert(abi.encodeWithSignature("Error(string)", "Multicall3: call failed"));
        multicall.aggregate3(made);
    }

    function test_AFailureGivesItsReason() public {
        Multicall.Call3[] memory made = new Multicall.Call3[](1);
        made[0] = Multicall.Call3(
            address(kms), true, abi.encodeCall(KMSRegistry.setMasterSecretHash, (bytes32(0)))
        );
        Multicall.Result memory result = multicall.aggregate3(made)[0];
        assertFalse(result.success);
        assertTrue(result.returnData.length >= 4);
    }

    function test_NoCallsGiveNoResults() public {
        assertEq(multicall.aggregate3(new Multicall.Call3[](0)).length, 0);
    }

    function test_TheBlockAndBalancesCanBeReadToo() public {
        vm.warp(12345);
        assertEq(multicall.getBlockNumber(), block.number);
        assertEq(multicall.getCurrentBlockTimestamp(), 12345);
        assertEq(multicall.getEthBalance(address(this)), address(this).balance);
    }
}
