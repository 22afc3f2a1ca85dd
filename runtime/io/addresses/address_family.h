#pragma once

// Chooses between IPv4 and IPv6 for dialling a host. ZeroMQ tries only one address of a name, and
// prefers IPv6 if that is enabled, so IPv6 is used only for hosts without an IPv4 address.

#include <string>

namespace waggle {

// `host` is as in Endpoint. Waits for the resolver only in the first second after a name is first
// used. Later calls return the last answer at once and refresh it in the background, so that an
// unreachable name server does not stall an offline agent. Thread-safe.
[[nodiscard]] bool needs_ipv6(const std::string& host);

}  // namespace waggle
