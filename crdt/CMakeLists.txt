waggle_sources(sources)
add_library(waggle_crdt STATIC ${sources})
waggle_apart(sequence/sequence_apply.cc sequence/sequence_diff.cc)
target_link_libraries(waggle_crdt
  PUBLIC waggle_base)
