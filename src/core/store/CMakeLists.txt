nova_module(store
  SOURCES app.c change.c check.c collect.c digest.c due.c heap.c index.c known.c list.c log.c merge.c
    read.c recent.c stamp.c store.c table.c tree.c write.c writers.c
  MODULES base)
if(NOVA_ANALYZE)
  # gcc 12 loses sight of a segment that is stored through an index; LeakSanitizer does not.
  set_source_files_properties(table.c PROPERTIES COMPILE_OPTIONS -Wno-analyzer-malloc-leak)
endif()
