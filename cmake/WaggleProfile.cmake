# Profile-guided optimization with GCC, for ./dev package and ./dev bench --profile: build with
# WAGGLE_PROFILE=generate, run packaging/train_profile.py, and build with WAGGLE_PROFILE=use. Both
# builds need the same directory, because GCC keeps each profile beside its object file.

set(WAGGLE_PROFILE "" CACHE STRING "Profile-guided optimization: generate, use, or empty for none")

function(waggle_use_profile)
  foreach(target IN LISTS ARGN)
    if(WAGGLE_PROFILE STREQUAL "generate")
      target_compile_options(${target} PRIVATE -fprofile-generate)
      target_link_options(${target} PUBLIC -fprofile-generate)
    elseif(WAGGLE_PROFILE STREQUAL "use")
      # Threads race on the counters. Code that the training does not run is optimized as usual.
      target_compile_options(${target} PRIVATE
        -fprofile-use -fprofile-correction -fprofile-partial-training)
    elseif(WAGGLE_PROFILE)
      message(FATAL_ERROR "WAGGLE_PROFILE is '${WAGGLE_PROFILE}'; expected generate or use")
    endif()
  endforeach()
endfunction()
