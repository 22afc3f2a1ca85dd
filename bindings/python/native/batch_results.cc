#include "bindings/python/native/batch_results.h"

namespace waggle::python {

bool BatchResults::add_to_range(std::size_t index, const WriteSettled& settled) {
  std::size_t& followers = slots_[first_index_].followers;
  const std::size_t length = followers + 1;
  if (first_ && index == first_index_ + length && settled.incarnation == first_->incarnation &&
      settled.seq.value() == first_->seq.value() + length &&
      continues_run(first_->outcome, length, settled.outcome)) {
    ++followers;
    return true;
  }
  first_ = settled;
  first_index_ = index;
  return false;
}

void BatchResults::set(std::size_t index, const Json& result, const cli::ListedRecords& records) {
  slots_[index].is_set = true;
  if (!result.is_null()) slots_[index].text = result.dump();
  records.complete(slots_[index].text);
  --missing_;
}

std::string BatchResults::text() const {
  std::size_t bytes = 2;
  for (const Slot& slot : slots_) bytes += slot.text.size() + 1;
  std::string list = "[";
  list.reserve(bytes);
  for (const Slot& slot : slots_) {
    if (slot.text.empty()) continue;
    list.append(list.size() > 1 ? "," : "").append(slot.text);
    if (slot.followers > 0)  // before the object's closing brace
      list.insert(list.size() - 1, R"(,"~followers":)" + std::to_string(slot.followers));
  }
  list += ']';
  return list;
}

}  // namespace waggle::python
