# SPDX-License-Identifier: Apache-2.0
"""One private key, in the files of cast, eth-keyfile, OpenSSL and Solana's library."""
from harness import ROOT

FILES = ROOT / "tests/fuzz/corpus/key_file"
KEY = b"a private key only for the tests"
ETHEREUM = "0x8BeA234eA7A073575a85DC31cE122C80da560CFF"
SOLANA = "7Sb4D7GNqxiCCmmHkXi4VDQeHMkYpSTQL6CriDYRiuCR"
