# Whether what clients saw of a key can have happened one after another; real processes are recorded
# by tests/integration/linearizable_test.py.
waggle_test(NAME register_history_test SOURCES register_history_test.cc register_history.cc
            LIBS waggle_base)

add_executable(waggle_linearizable main.cc register_history.cc)
target_link_libraries(waggle_linearizable PRIVATE waggle_base)
waggle_use_precompiled(waggle_pch waggle_linearizable)
