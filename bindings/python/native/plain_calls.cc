#include "bindings/python/native/plain_calls.h"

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
  if (PyFloat_CheckExact(object)) {
    // The parser decides which digits a number keeps.
    Result<Json> number = parse_json(py::repr(object).cast<std::string>());
    return number ? std::optional(*std::move(number)) : std::nullopt;
  }
  std::optional<std::string> text = plain_text(object);
  return text ? std::optional<Json>(*std::move(text)) : std::nullopt;
}

// `depth` counts the containers around it.
std::optional<Json> plain_value(PyObject* object, std::size_t depth) {
  const bool is_list = PyList_CheckExact(object);
  if (!is_list && !PyDict_CheckExact(object)) return plain_scalar(object);
  if (depth >= kJsonNestingMax) return std::nullopt;
  if (is_list) {
    Json::Array items;
    items.reserve(py::len(object));
    for (const py::handle item : py::reinterpret_borrow<py::list>(object)) {
      std::optional<Json> converted = plain_value(item.ptr(), depth + 1);
      if (!converted) return std::nullopt;
      items.push_back(*std::move(converted));
    }
    return Json(std::move(items));
  }
  Json members = Json::Object{};
  for (const auto [key, value] : py::reinterpret_borrow<py::dict>(object)) {
    std::optional<std::string> name = plain_text(key.ptr());
    std::optional<Json> converted = plain_value(value.ptr(), depth + 1);
    if (!name || !converted) return std::nullopt;
    members.set(*std::move(name), *std::move(converted));
  }
  return members;
}

bool has_name(py::handle key, const char* name) {
  return PyUnicode_Check(key.ptr()) && PyUnicode_CompareWithASCIIString(key.ptr(), name) == 0;
}

}  // namespace

py::tuple start_call(const py::object& op, const py::dict& arguments,
                     const py::frozenset& converted, const py::iterable& durations) {
  py::dict call;
  bool is_final = true;
  for (const auto [key, value] : arguments) {
    if (value.is_none() ? !has_name(key, "value") : has_name(key, "self")) continue;
    call[key] = value;
    const bool is_scalar = PyUnicode_CheckExact(value.ptr()) || PyLong_CheckExact(value.ptr()) ||
                           PyBool_Check(value.ptr()) || value.is_none();
    is_final = is_final && is_scalar && !converted.contains(key);
  }
  for (const py::handle name : durations) is_final = is_final && !call.contains(name);
  call["op"] = op;
  return py::make_tuple(call, is_final);
}

std::optional<Json::Array> convert_plain_calls(const py::list& calls) {
  std::optional<Json> converted = plain_value(calls.ptr(), 0);
  return converted ? std::optional(std::move(*converted->array())) : std::nullopt;
}

}  // namespace waggle::python
