# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2034 # The scripts that source this use the variable.
# The build options of a production node for a fresh local chain. The first account of anvil deploys NovaAppRegistry
# with its first transaction, KMSRegistry with its third, and KMSGenerations with its eleventh.
trust_roots=(NOVA_KMS_APP_REGISTRY=0x5FbDB2315678afecb367f032d93F642f64180aa3
    NOVA_KMS_GENERATIONS=0x610178dA211FEF7D417bC0e6FeD39F05609AD788
    NOVA_KMS_REGISTRY=0x9fE46736679d2D9a65F0992F2272dE9f3c7fa6e0 NOVA_KMS_CHAIN_ID=84532 NOVA_KMS_APP_ID=49)
