# A module is one folder under src/ and one static library. Its include path shows only the modules
# that it depends on, so an include of any other module does not compile. Includes name a feature of the node
# as "features/NAME/", and its target is feature_NAME.
#
#   nova_module(<target> SOURCES <file>... [MODULES <target>...] [LIBRARIES <target>...])
function(nova_module name)
  cmake_parse_arguments(ARG "" "" "SOURCES;MODULES;LIBRARIES" ${ARGN})
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME folder)
  set(view ${CMAKE_BINARY_DIR}/modules/${folder})
  if(name MATCHES "^feature_")
    set(view ${CMAKE_BINARY_DIR}/modules/${name})
    set(folder features/${folder})
    file(MAKE_DIRECTORY ${view}/features)
  endif()
  file(MAKE_DIRECTORY ${view})
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR} ${view}/${folder} SYMBOLIC)
  add_library(${name} STATIC ${ARG_SOURCES})
  target_include_directories(${name} PUBLIC ${view})
  target_link_libraries(${name} PUBLIC ${ARG_MODULES} ${ARG_LIBRARIES} PRIVATE nova_warnings)
endfunction()

# Builds a program into bin/. With OLD_FOLDER, a symbolic link keeps the path of release 0.1.0 working.
#
#   nova_program(<target> SOURCES <file>... [OLD_FOLDER <folder of the build tree>])
function(nova_program name)
  cmake_parse_arguments(ARG "" "OLD_FOLDER" "SOURCES" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
  if(NOVA_STATIC)
    target_sources(${name} PRIVATE $<TARGET_OBJECTS:static_glibc>)
    # tools/release/install makes the SBOM from the link map.
    target_link_options(${name} PRIVATE -static-pie LINKER:--gc-sections,-Map=bin/${name}.map)
  else()
    target_link_options(${name} PRIVATE -pie)
  endif()
  if(ARG_OLD_FOLDER)
    set(old ${CMAKE_BINARY_DIR}/${ARG_OLD_FOLDER})
    file(MAKE_DIRECTORY ${old})
    file(RELATIVE_PATH target ${old} ${CMAKE_BINARY_DIR}/bin/${name})
    file(CREATE_LINK ${target} ${old}/${name} SYMBOLIC)
  endif()
endfunction()

# Gives a module the header <libraries.h>. Its NOVA_LIBRARIES has a line with the name and the version of each
# library that the program links. Call it after the program's last target_link_libraries.
#
#   nova_list_libraries(<module> <program>)
function(nova_list_libraries module program)
  execute_process(COMMAND getconf GNU_LIBC_VERSION OUTPUT_VARIABLE lines
    OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  set(pending ${program})
  set(seen "")
  while(pending)
    list(POP_FRONT pending target)
    if(TARGET ${target} AND NOT target IN_LIST seen)
      list(APPEND seen ${target})
      get_property(line GLOBAL PROPERTY NOVA_LIBRARY_${target})
      get_property(linked TARGET ${target} PROPERTY LINK_LIBRARIES)
      list(APPEND lines ${line})
      list(APPEND pending ${linked})
    endif()
  endwhile()
  list(REMOVE_DUPLICATES lines)
  list(SORT lines)
  list(JOIN lines "\\n" text)
  file(CONFIGURE OUTPUT include/libraries.h CONTENT "#define NOVA_LIBRARIES \"@text@\\n\"\n" @ONLY)
  target_include_directories(${module} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/include)
endfunction()

# Embeds a file as a struct span that <header> declares. Add <name>.c to the module's SOURCES.
#
#   nova_embed(<name> <header> <file>)
function(nova_embed name header file)
  set(script ${CMAKE_SOURCE_DIR}/tools/internal/cmake/embed.cmake)
  add_custom_command(OUTPUT ${name}.c
    COMMAND ${CMAKE_COMMAND} -DIN=${file} -DOUT=${CMAKE_CURRENT_BINARY_DIR}/${name}.c
      -DHEADER=${header} -DNAME=${name} -P ${script}
    DEPENDS ${file} ${script}
    VERBATIM)
endfunction()
