# The schemas become <waggle_schema/wire.capnp.h> and <waggle_schema/records.capnp.h>.
set(gen_dir "${PROJECT_BINARY_DIR}/gen")
set(CAPNPC_SRC_PREFIX "${CMAKE_CURRENT_SOURCE_DIR}")
set(CAPNPC_OUTPUT_DIR "${gen_dir}/waggle_schema")
file(MAKE_DIRECTORY "${CAPNPC_OUTPUT_DIR}")  # capnp does not make it

set(schemas)
foreach(schema IN ITEMS wire.capnp records.capnp)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${schema}")
    list(APPEND schemas ${schema})
  endif()
endforeach()

waggle_sources(sources)
add_library(waggle_capnp STATIC ${sources})
waggle_apart(parts.cc)
if(schemas)
  capnp_generate_cpp(schema_sources schema_headers ${schemas})
  set_source_files_properties(${schema_sources} PROPERTIES COMPILE_OPTIONS -w)
  target_sources(waggle_capnp PRIVATE ${schema_sources} ${schema_headers})
  # By themselves, without what the library needs: for ./dev tidy.
  add_custom_target(waggle_schemas DEPENDS ${schema_headers})
endif()
target_include_directories(waggle_capnp SYSTEM PUBLIC "${gen_dir}")
if(CapnProto_VERSION VERSION_LESS 1.0)
  target_compile_options(waggle_capnp
    PRIVATE "SHELL:-include \"${CMAKE_CURRENT_SOURCE_DIR}/kj_compare.h\"")
endif()
target_link_libraries(waggle_capnp
  PUBLIC waggle_protocol
  PRIVATE CapnProto::capnp)
# conda-forge's Cap'n Proto adds -pthread, whose obsolete macro would rule out the precompiled header.
target_compile_options(waggle_capnp PRIVATE -U_REENTRANT)
