#pragma once

// Moves values between files and a swarm. A large value is streamed, so memory use is bounded.

#include <functional>
#include <optional>
#include <string>

#include "client/value_stream.h"
#include "ops/operation.h"

namespace waggle::cli {

// Reads a file, or standard input for "-". Fails if it holds more than 1 MiB.
[[nodiscard]] Result<std::string> read_input(const std::string& file);

// Sets "value" or "base64", as "type" demands.
[[nodiscard]] Status set_value(Arguments& arguments, const std::string& bytes);
// Gives the arguments of a put the value in that file. A large value is returned instead, and the
// arguments get a placeholder, so that they can be validated before upload_value().
[[nodiscard]] Result<std::optional<ValueSource>> load_file_value(Arguments& arguments,
                                                                 const std::string& file);
using StoreValue = std::function<Result<Register>(const Key&, ValueSource)>;
// Stores the value, and replaces the placeholder in the request.
[[nodiscard]] Status upload_value(Request& put, ValueSource source, const StoreValue& store);

// The stub in the JSON form of a record or value, if it has one.
[[nodiscard]] std::optional<Stub> stub_in(const Json& fields);
// Fails if the value is sealed and there are no keys. A read would then return the ciphertext.
[[nodiscard]] Status check_readable(const Key& key, const Stub& stub, bool has_group_keys);

// These replace the file only once the value is complete.
[[nodiscard]] Status save_value(const std::string& file, std::string_view bytes);
using ReadValue = std::function<Status(const ValueSink&, ByteRange)>;
// An interrupted download leaves FILE.HASH.partial, which the next one continues.
[[nodiscard]] Status download_value(const std::string& file, const Stub& stub,
                                    const ReadValue& read);

}  // namespace waggle::cli
