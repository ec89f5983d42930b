# Deploys and tests the contracts, for docs/operators/deployment.md and docs/platform/deployment.md.
#
#   make deploy-cluster      OWNER, PRIVATE_KEY, optionally SALT; all contracts of a cluster on plain Nitro
#   make deploy              NOVA_APP_REGISTRY_PROXY, PRIVATE_KEY
#   make set-app-id          CONTRACT_ADDRESS, KMS_APP_ID, PRIVATE_KEY
#   make reset-secret-hash   CONTRACT_ADDRESS, PRIVATE_KEY
#   make deploy-generations  CONTRACT_ADDRESS, PRIVATE_KEY; KMSGenerations, for rotating the master secret
#   make append-generation   GENERATIONS_ADDRESS, ENTRY, PRIVATE_KEY; `novakmsctl rotate` prints the entry
#   make show-generations    GENERATIONS_ADDRESS
#   make deploy-dev          PRIVATE_KEY; NovaAppRegistry's stand-in and its verifier, on a local chain
#   make test                FORGE_TEST_FLAGS
#   make format-check        make format fixes what it finds
#
# RPC_URL says which chain (default: Base Sepolia; deploy-cluster has no default).

RPC_URL ?= https://sepolia.base.org
BIN := node_modules/.bin
FORGE := $(BIN)/forge
CAST := $(BIN)/cast
SEND := $(CAST) send --rpc-url $(RPC_URL) --private-key $$PRIVATE_KEY

.PHONY: deploy deploy-dev set-app-id reset-secret-hash build test format format-check
.PHONY: deploy-cluster deploy-generations append-generation show-generations

# The key stays in the environment: make would print it with the command.
require = @test -n "$$$(1)" || { echo "make $@: set $(1) ($(2))" >&2; exit 2; }

# Foundry's wrapper packages want a newer node than Debian 12 has, and download from install scripts;
# the packages with the programs themselves need neither.
FOUNDRY_VERSION := 1.7.1
TARGET := linux-$(if $(filter aarch64 arm64,$(shell uname -m)),arm64,amd64)
PROGRAMS := forge cast anvil

# The tests deploy Safe's compiled contracts, and do not need their peer dependency, ethers.
$(FORGE): package-lock.json Makefile
	npm install --no-save --legacy-peer-deps --ignore-scripts --no-audit --no-fund --loglevel=error \
	  $(PROGRAMS:%=@foundry-rs/%-$(TARGET)@$(FOUNDRY_VERSION))
	@for p in $(PROGRAMS); do ln -sf ../@foundry-rs/$$p-$(TARGET)/bin/$$p $(BIN)/$$p; done
	@touch $@

build: $(FORGE)
	$(FORGE) build

test: $(FORGE)
	$(FORGE) test $(FORGE_TEST_FLAGS)

format: $(FORGE)
	$(FORGE) fmt

format-check: $(FORGE)
	$(FORGE) fmt --check

CREATE = $(FORGE) create --rpc-url $(RPC_URL) --private-key $$PRIVATE_KEY --broadcast

# make exports RPC_URL only if the user has set it. The addresses are the same on every chain, so a default could pass
# for the intended chain.
deploy-cluster: $(FORGE)
	@./deploy-cluster

deploy-dev: $(FORGE)
	$(call require,PRIVATE_KEY,the deployer's private key; the deployer becomes the administrator)
	@$(CREATE) dev/NovaAppRegistry.sol:NovaAppRegistry
	@$(CREATE) dev/DevVerifier.sol:DevVerifier

deploy: $(FORGE)
	$(call require,NOVA_APP_REGISTRY_PROXY,the address of NovaAppRegistry)
	$(call require,PRIVATE_KEY,the deployer's private key; the deployer becomes the owner)
	@$(CREATE) src/KMSRegistry.sol:KMSRegistry --constructor-args $$NOVA_APP_REGISTRY_PROXY
	@echo "Before you create the app: the platform locks Helios's URLs then. Enter host names that you control." >&2

set-app-id: $(FORGE)
	$(call require,CONTRACT_ADDRESS,the address of KMSRegistry)
	$(call require,KMS_APP_ID,the app id that the platform gave the KMS)
	$(call require,PRIVATE_KEY,the owner's private key)
	@$(SEND) $$CONTRACT_ADDRESS "setKmsAppId(uint256)" $$KMS_APP_ID

reset-secret-hash: $(FORGE)
	$(call require,CONTRACT_ADDRESS,the address of KMSRegistry)
	$(call require,PRIVATE_KEY,the owner's private key)
	@$(SEND) $$CONTRACT_ADDRESS "resetMasterSecretHash()"

deploy-generations: $(FORGE)
	$(call require,CONTRACT_ADDRESS,the address of KMSRegistry)
	$(call require,PRIVATE_KEY,the deployer's private key; the deployer gets no rights)
	@$(CREATE) src/KMSGenerations.sol:KMSGenerations --constructor-args $$CONTRACT_ADDRESS

append-generation: $(FORGE)
	$(call require,GENERATIONS_ADDRESS,the address of KMSGenerations)
	$(call require,ENTRY,the four arguments of append that novakmsctl rotate prints)
	$(call require,PRIVATE_KEY,the private key of KMSRegistry's owner)
	@$(SEND) $$GENERATIONS_ADDRESS "append(uint32,bytes32,bytes32,bytes32)" $$ENTRY

VIEW = $(CAST) call --rpc-url $(RPC_URL) $$GENERATIONS_ADDRESS

show-generations: $(FORGE)
	$(call require,GENERATIONS_ADDRESS,the address of KMSGenerations)
	@registry=$$($(VIEW) "kmsRegistry()(address)") && echo "KMSRegistry: $$registry"
	@list=$$($(VIEW) "entries(uint256)((bytes32,bytes32,bytes32)[])" 0) && echo "$$list" | \
	  tr -cs '0-9a-fx' '\n' | awk '/^0x/ { word[n++] = $$0 } END { print "entries: " n / 3; \
	    for (i = 0; i < n; i += 3) printf "generation %d\n  hash:             %s\n  parent hash:      %s\n" \
	      "  encrypted parent: %s\n", i / 3 + 1, word[i], word[i + 1], word[i + 2] }'
