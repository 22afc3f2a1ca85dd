// Replaces the name server for host_name_test.py, which preloads it.

#include <fstream>
#include <string>
#include <string_view>

#include <dlfcn.h>
#include <netdb.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  const auto real = reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  if (name == nullptr || !std::string_view(name).ends_with(".test"))
    return real(name, service, hints, found);
  std::ifstream addresses(name);
  while (!addresses) pause();
  *found = nullptr;
  for (std::string address; addresses >> address;) {
    if (const int error = real(address.c_str(), service, hints, found)) return error;
    while (*found != nullptr) found = &(*found)->ai_next;
  }
  return 0;
}
