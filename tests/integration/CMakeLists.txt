# Without nova_flags: a sanitizer is not up yet when it asks for the time first.
foreach(name wallclock mutenames dumpable)
  add_library(${name} MODULE ${name}.c)
  set_target_properties(${name} PROPERTIES PREFIX "" LINK_LIBRARIES nova_warnings POSITION_INDEPENDENT_CODE ON)
endforeach()
