// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.28;

import {ECDSA} from "@openzeppelin/contracts/utils/cryptography/ECDSA.sol";

import {KeyVerifier} from "../src/KeyVerifier.sol";
import {Test} from "./Vm.sol";

/// @title The cheat codes that read the vectors
interface JsonVm {
    function readFile(string calldata path) external view returns (string memory);
    function toString(uint256 value) external pure returns (string memory);
    function parseJsonUint(string calldata, string calldata) external pure returns (uint256);
    function parseJsonAddress(string calldata, string calldata) external pure returns (address);
    function parseJsonBytes(string calldata, string calldata) external pure returns (bytes memory);
    function parseJsonString(string calldata, string calldata) external pure returns (string memory);
}

contract KeyVerifierTest is Test {
    uint256 private constant ORDER =
        0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFEBAAEDCE6AF48A03BBFD25E8CD0364141;
    uint256 private constant STATEMENT_COUNT = 7;
    uint256 private constant WALLET_COUNT = 3;
    JsonVm private constant json = JsonVm(address(vm));

    KeyVerifier private verifier;
    string private file = "../tests/vectors/named-keys.json";

    function vectors() private view returns (string memory) {
        return json.readFile(file);
    }

    function path(uint256 index, string memory member) private pure returns (string memory) {
        return string.concat(".keys[", json.toString(index), "].", member);
    }

    function statement(uint256 i) private view returns (KeyVerifier.Statement memory s) {
        string memory text = vectors();
        s.generation = uint32(json.parseJsonUint(text, path(i, "statement.generation")));
        s.appId = uint64(json.parseJsonUint(text, path(i, "statement.app_id")));
        s.name = json.parseJsonString(text, path(i, "statement.name"));
        s.keyType = json.parseJsonString(text, path(i, "statement.type"));
        s.version = uint32(json.parseJsonUint(text, path(i, "statement.version")));
        s.publicKey = json.parseJsonBytes(text, path(i, "statement.public_key"));
        s.signature = json.parseJsonBytes(text, path(i, "statement.signature"));
    }

    function deploy(uint256 chainIdOffset) private {
        string memory text = vectors();
        verifier = new KeyVerifier(
            json.parseJsonAddress(text, ".signer"),
            json.parseJsonUint(text, ".chain_id") + chainIdOffset,
            json.parseJsonAddress(text, ".kms_registry")
        );
    }

    function expect(bytes4 selector) private {
        vm.expectRevert(abi.encodeWithSelector(selector));
    }

    function setUp() public {
        deploy(0);
    }

    function testAChildIsNotItsParent() public {
        file = "../tests/vectors/child-keys.json";
        for (uint256 i = 0; i < 5; i++) {
            KeyVerifier.Statement memory s = statement(i);
            address wanted = json.parseJsonAddress(vectors(), path(i, "address"));
            assertEq(verifier.wallet(s, s.appId, s.name), wanted);
            expect(KeyVerifier.WrongKey.selector);
            verifier.verify(s, s.appId, "wallet");
        }
    }

    function testEveryVectorVerifies() public {
        for (uint256 i = 0; i < STATEMENT_COUNT; i++) {
            KeyVerifier.Statement memory s = statement(i);
            verifier.verify(s, s.appId, s.name);
            if (i < WALLET_COUNT) {
                address wanted = json.parseJsonAddress(vectors(), path(i, "address"));
                assertEq(verifier.wallet(s, s.appId, s.name), wanted);
            } else {
                expect(KeyVerifier.NotAWallet.selector);
                verifier.wallet(s, s.appId, s.name);
            }
        }
    }

    function testAnotherAppOrNameIsRefused() public {
        KeyVerifier.Statement memory s = statement(0);
        expect(KeyVerifier.WrongKey.selector);
        verifier.wallet(s, 8, "wallet");
        expect(KeyVerifier.WrongKey.selector);
        verifier.wallet(s, 7, "other");
    }

    function testEveryMemberIsSigned() public {
        for (uint256 member = 0; member < 7; member++) {
            KeyVerifier.Statement memory s = statement(0);
            if (member == 0) s.generation++;
            if (member == 1) s.appId++;
            if (member == 2) s.name = "other";
            if (member == 3) s.keyType = "p256";
            if (member == 4) s.version++;
            if (member == 5) s.publicKey = statement(1).publicKey;
            if (member == 6) deploy(1);
            expect(KeyVerifier.WrongSigner.selector);
            verifier.verify(s, s.appId, s.name);
        }
    }

    function testAHighSIsRefused() public {
        KeyVerifier.Statement memory s = statement(0);
        (uint256 r, uint256 low) = abi.decode(s.signature, (uint256, uint256));
        s.signature = abi.encodePacked(r, ORDER - low, 55 - uint8(s.signature[64]));
        vm.expectRevert(abi.encodeWithSelector(ECDSA.ECDSAInvalidSignatureS.selector, ORDER - low));
        verifier.verify(s, 7, "wallet");
    }
}
