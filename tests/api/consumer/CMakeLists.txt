cmake_minimum_required(VERSION 3.25)
project(consumer LANGUAGES CXX)

find_package(waggle REQUIRED)

add_executable(consumer main.cc)
target_link_libraries(consumer PRIVATE waggle::waggle)
target_compile_options(consumer PRIVATE -Wall -Wextra -Werror)
