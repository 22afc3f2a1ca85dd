foreach(feature IN ITEMS claims presence realtime tasks tree)
  file(GLOB sources CONFIGURE_DEPENDS ${feature}/*.cc)
  waggle_test(NAME ${feature}_test SOURCES ${sources} LIBS waggle_features PkgConfig::geographiclib
    TIMEOUT 180${waggle_tenfold})
endforeach()
