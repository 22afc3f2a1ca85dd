find_package(nlohmann_json REQUIRED)

add_library(waggle_resolver STATIC)
target_sources(waggle_resolver PRIVATE
  apply.cc author.cc concurrent.cc law_check.cc merge_map.cc merge_rule.cc merge_small.cc merge_type.cc own_view.cc
  policy.cc receipt.cc replay.cc round.cc three_way.cc update.cc)
# Merging and patching documents and texts.
target_sources(waggle_resolver PRIVATE
  diff3.cc document_fields.cc json_array_merge.cc json_document.cc json_keyed_array.cc json_merge.cc
  json_number.cc json_patch.cc json_pointer.cc proposal_terms.cc text_diff.cc text_units.cc)
target_link_libraries(waggle_resolver
  PUBLIC waggle_base waggle_consensus
  PRIVATE nlohmann_json::nlohmann_json)
