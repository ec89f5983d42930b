# Only CBMC uses these files (see run). This target puts them into the linters' compilation database.
file(GLOB sources CONFIGURE_DEPENDS *.c)
add_library(proofs OBJECT EXCLUDE_FROM_ALL ${sources})
target_link_libraries(proofs PRIVATE attestation base crypto ethereum identity nitro wire nova_warnings)
set_source_files_properties(${sources} PROPERTIES COMPILE_OPTIONS -Wno-unused-parameter)
