// The C++ MemoryProvider, with exceptions and without the GIL.

#include <waggle/memory_provider.h>

#include "bindings/python/native/support.h"

namespace waggle::python {
namespace {

struct NativeMemory : ProcessBound {
  explicit NativeMemory(const std::string& directory) {
    prepare_store(directory);
    const WithoutGil released;
    provider = value_or_throw(embed::MemoryProvider::open(directory));
  }
  std::unique_ptr<embed::MemoryProvider> provider;
};

template <typename T, typename... Parameters>
auto memory_method(Expected<T> (embed::MemoryProvider::*method)(Parameters...)) {
  return [method](NativeMemory& memory, Parameters... parameters) {
    memory.check_process();
    const WithoutGil released;
    return value_or_throw((*memory.provider.*method)(parameters...));
  };
}

}  // namespace

void bind_memory(py::module_& module) {
  BoundClass<NativeMemory>(module, "Memory")
      .def(py::init<const std::string&>())
      .def("store", memory_method(&embed::MemoryProvider::store))
      .def("retrieve", memory_method(&embed::MemoryProvider::retrieve))
      .def("remove", memory_method(&embed::MemoryProvider::remove))
      .def("list_keys", memory_method(&embed::MemoryProvider::list_keys));
}

}  // namespace waggle::python
