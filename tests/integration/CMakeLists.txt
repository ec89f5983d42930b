# Without nova_flags: a sanitizer is not up yet when it asks for the time first.
foreach(name wallclock mutenames dumpable)
  add_library(${name} MODULE ${name}.c)
  set_target_properties(${name} PROPERTIES PREFIX "" LINK_LIBRARIES nova_warnings POSITION_INDEPENDENT_CODE ON)
endforeach()

# The node as -DNOVA_KMS_LEGACY=OFF builds it, for the price of one more link: legacy_none.c defines the
# hooks first, so the linker takes neither legacy.c nor the legacy modules from their libraries.
set(app ${CMAKE_SOURCE_DIR}/src/node/app)
add_executable(nova-kms-no-legacy ${app}/main.c ${app}/legacy_none.c)
target_compile_definitions(nova-kms-no-legacy PRIVATE NOVA_KMS_VERSION="${PROJECT_VERSION}")
target_link_libraries(nova-kms-no-legacy PRIVATE app nova_warnings)
