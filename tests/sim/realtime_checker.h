#pragma once

// The oracle for real-time views: once play has stopped, each must show the authority's state.

#include <map>
#include <string>

#include <waggle/realtime_types.h>

#include "features/realtime/calls.h"

namespace waggle::sim {

template <typename T>
const T* response_as(const Delivery& delivery) {
  const auto* done = get_if<RealtimeDelivery>(&delivery);
  return done != nullptr ? std::get_if<T>(&done->response->what) : nullptr;
}

[[nodiscard]] inline std::map<std::string, std::string> states_of(
    const realtime::Snapshot& snapshot) {
  std::map<std::string, std::string> states;
  for (const realtime::Entity& entity : snapshot.entities) states[entity.key] = entity.state;
  return states;
}

[[nodiscard]] inline bool shows(const realtime::View& view, const realtime::Snapshot& snapshot) {
  return view.connected && view.predicted == states_of(snapshot) &&
         view.interpolated == view.predicted;
}

}  // namespace waggle::sim
