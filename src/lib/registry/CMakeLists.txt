nova_module(registry
  SOURCES chain.c chain_facts.c chain_final.c chain_generations.c chain_inventory.c
    chain_members.c chain_reads.c chain_servers.c chain_signer.c chain_stops.c chain_tx.c choose.c
    contracts.c deployment.c file.c file_create.c file_parse.c living.c mark.c registry.c service.c
    service_owner.c signatures.c
  MODULES auth_base ethereum base crypto
  LIBRARIES Jansson::Jansson Threads::Threads)
if(NOVA_ANALYZE)
  # gcc 12 loses sight of a member that is stored through an index; LeakSanitizer does not.
  set_source_files_properties(chain_members.c PROPERTIES COMPILE_OPTIONS -Wno-analyzer-malloc-leak)
endif()
