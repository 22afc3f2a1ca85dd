# Files installed alongside the program.

install(FILES waggle.service DESTINATION lib/systemd/system)
install(FILES prometheus/alerts.yml DESTINATION "${CMAKE_INSTALL_DATADIR}/waggle/prometheus")

# Installs the output of `waggle reference <format>` as <destination>/<name>.
function(waggle_install_reference format destination name)
  set(file "${CMAKE_CURRENT_BINARY_DIR}/${name}")
  install(CODE "execute_process(COMMAND \"$<TARGET_FILE:waggle_cli>\" reference ${format}
                                OUTPUT_FILE \"${file}\" COMMAND_ERROR_IS_FATAL ANY)")
  install(FILES "${file}" DESTINATION "${destination}")
  # After `sudo cmake --install` it would be left behind, owned by root.
  install(CODE "file(REMOVE \"${file}\")")
endfunction()

if(NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR)
  waggle_install_reference(man "${CMAKE_INSTALL_MANDIR}/man1" waggle.1)
  waggle_install_reference(bash "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" waggle)
  waggle_install_reference(zsh "${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions" _waggle)
  waggle_install_reference(fish "${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d" waggle.fish)
endif()
