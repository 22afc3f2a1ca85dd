#pragma once

// A private Redis server on loopback, without persistence, and one connection to it.

#include <cstddef>
#include <string>

#include "bench/other_servers.h"

namespace waggle::bench {

class Redis {
 public:
  [[nodiscard]] pid_t pid() const { return server_.pid(); }
  // Sends encoded commands together and reads their replies. Returns the total length of those
  // that are arrays. The replies must not contain line breaks in strings.
  std::size_t run(const std::string& commands, std::size_t count);

 private:
  [[nodiscard]] const char* next_line();
  std::size_t skip_reply();

  OtherServer server_{OtherServer::Kind::kRedisInMemory};
  Connection connection_{server_};
  std::string& buffer_ = connection_.received();
  std::size_t consumed_ = 0;
};

}  // namespace waggle::bench
