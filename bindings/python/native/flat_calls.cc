#include "bindings/python/native/flat_calls.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

namespace waggle::python {
namespace {

// Subclasses, such as enumerations, may have encoders of their own.
std::optional<std::string> plain_text(PyObject* object) {
  if (!PyUnicode_CheckExact(object)) return std::nullopt;
  Py_ssize_t size = 0;
  if (const char* bytes = PyUnicode_AsUTF8AndSize(object, &size))
    return std::string(bytes, static_cast<std::size_t>(size));
  PyErr_Clear();  // it has a surrogate
  return std::nullopt;
}

std::optional<Json> plain_scalar(PyObject* object) {
  if (object == Py_None) return Json();
  if (PyBool_Check(object)) return Json(object == Py_True);
  if (PyLong_CheckExact(object)) {
    int overflow = 0;
    const std::int64_t number = PyLong_AsLongLongAndOverflow(object, &overflow);
    if (overflow != 0) return std::nullopt;
    return number < 0 ? Json(number) : Json(static_cast<std::uint64_t>(number));
  }
  std::optional<std::string> text = plain_text(object);
  return text ? std::optional<Json>(*std::move(text)) : std::nullopt;
}

}  // namespace

std::optional<Json::Array> convert_flat_calls(const py::list& calls) {
  Json::Array converted;
  converted.reserve(calls.size());
  for (const py::handle call : calls) {
    if (!PyDict_CheckExact(call.ptr())) return std::nullopt;
    Json members = Json::Object{};
    for (const auto [key, value] : py::reinterpret_borrow<py::dict>(call)) {
      std::optional<std::string> name = plain_text(key.ptr());
      std::optional<Json> scalar = plain_scalar(value.ptr());
      if (!name || !scalar) return std::nullopt;
      members.set(*std::move(name), *std::move(scalar));
    }
    converted.emplace_back(std::move(members));
  }
  return converted;
}

}  // namespace waggle::python
