#include "bench/write_clients.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "base/bytes.h"
#include "bench/peer.h"

namespace waggle::bench {
namespace {

class WaggleClient final : public WriteClient {
 public:
  WaggleClient(const ZmqContext& context, const std::string& endpoint, std::size_t number)
      : peer_(context, endpoint, "~client-writer-" + std::to_string(number)) {}

  [[nodiscard]] int descriptor() const override { return peer_.descriptor(); }

  void send(std::vector<LoadWrite> writes) override {
    std::vector<Mutation> mutations;
    mutations.reserve(writes.size());
    for (LoadWrite& write : writes) {
      Mutation& mutation = mutations.emplace_back(peer_.put(write.key, std::move(write.value)));
      // Like an agent, it has seen its own pending writes.
      mutation.context.own_through.front().seq = Seq(mutation.seq.value() - 1);
      Op& op = mutation.entries.front().op;
      if (!write.field.empty()) op = field_op({std::move(write.field)}, std::move(op));
    }
    peer_.send(peer_.submit(std::move(mutations)));
  }

  std::size_t acknowledged() override {
    const MessagePtr message = peer_.receive(0);
    if (!message) return 0;
    const auto* result = get_if<SubmitResult>(message.get());
    if (result == nullptr) throw std::runtime_error("a writer got an unexpected message");
    return peer_.acknowledge(*result);
  }

 private:
  Peer peer_;
};

class RedisClient final : public WriteClient {
 public:
  RedisClient(const OtherServer& server, bool publish) : connection_(server), publish_(publish) {}

  [[nodiscard]] int descriptor() const override { return connection_.descriptor(); }

  void send(std::vector<LoadWrite> writes) override {
    std::string out;
    for (const LoadWrite& write : writes) {
      if (write.field.empty())
        append_redis_command(out, {"SET", write.key, write.value});
      else
        append_redis_command(out, {"HSET", write.key, write.field, write.value});
      if (publish_) append_redis_command(out, {"PUBLISH", kRedisChannel, write.key + write.value});
    }
    connection_.send(out);
  }

  // Each reply is one line, and only an error contains a minus sign.
  std::size_t acknowledged() override {
    std::string& replies = connection_.received();
    if (replies.contains('-'))
      throw std::runtime_error("redis: " + replies.substr(replies.find('-'), 100));
    lines_ += static_cast<std::size_t>(std::ranges::count(replies, '\n'));
    replies.clear();
    const std::size_t per_write = publish_ ? 2 : 1;
    return std::exchange(lines_, lines_ % per_write) / per_write;
  }

 private:
  Connection connection_;
  bool publish_;
  std::size_t lines_ = 0;
};

// Just enough HTTP/2 for unary calls; etcd's JSON gateway cannot pipeline. The requests in flight
// must fit in the initial flow-control window of 64 KiB.
class EtcdClient final : public WriteClient {
 public:
  explicit EtcdClient(std::uint16_t port) : connection_(port) {
    connection_.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(kSettings, 0, 0, "") +
                     frame(kWindowUpdate, 0, 0, big_endian(std::size_t{1} << 30)));
    // Waits until etcd serves.
    send({{"ready", "", "yes"}});
    const std::string first = connection_.bytes(1);
    connection_.received().insert(0, first);
  }

  [[nodiscard]] int descriptor() const override { return connection_.descriptor(); }

  void send(std::vector<LoadWrite> writes) override {
    std::string out;
    for (const LoadWrite& write : writes) {
      ByteWriter request;  // Protocol Buffers uses the same varints
      request.u8(0x0a);
      request.string(write.key + write.field);
      request.u8(0x12);
      request.string(write.value);
      const std::string body = request.take();
      out += frame(kHeaders, kEndHeaders, next_stream_, headers());
      out += frame(kData, kEndStream, next_stream_, '\0' + big_endian(body.size()) + body);
      next_stream_ += 2;
    }
    connection_.send(out);
  }

  std::size_t acknowledged() override {
    std::string& bytes = connection_.received();
    std::string_view rest = bytes;
    std::size_t count = 0;
    while (rest.size() >= kFrameHeader) {
      std::size_t length = 0;
      for (const char byte : rest.substr(0, 3))
        length = length << 8 | static_cast<unsigned char>(byte);
      if (rest.size() < kFrameHeader + length) break;
      if (on_frame(rest[3], rest[4], rest.substr(kFrameHeader, length))) ++count;
      rest.remove_prefix(kFrameHeader + length);
    }
    bytes.erase(0, bytes.size() - rest.size());
    return count;
  }

 private:
  static constexpr std::size_t kFrameHeader = 9;
  static constexpr char kData = 0, kHeaders = 1, kSettings = 4, kPing = 6, kGoAway = 7,
                        kWindowUpdate = 8;
  static constexpr char kEndStream = 1, kAck = 1, kEndHeaders = 4;

  static std::string big_endian(std::size_t number) {
    return {static_cast<char>(number >> 24), static_cast<char>(number >> 16),
            static_cast<char>(number >> 8), static_cast<char>(number)};
  }

  static std::string frame(char type, char flags, std::size_t stream, const std::string& payload) {
    return big_endian(payload.size()).substr(1) + type + flags + big_endian(stream) + payload;
  }

  // HPACK: the first request adds the headers to the table, and later ones refer to them.
  [[nodiscard]] std::string headers() const {
    if (next_stream_ > 1) return "\x83\x86\xc1\xc0\xbf\xbe";
    ByteWriter out;
    out.raw("\x83\x86");  // POST, http
    for (const auto& [name, value] : {std::pair{":path", "/etcdserverpb.KV/Put"},
                                      {":authority", "localhost"},
                                      {"content-type", "application/grpc"},
                                      {"te", "trailers"}}) {
      out.u8(0x40);
      out.string(name);
      out.string(value);
    }
    return out.take();
  }

  // True if the frame completes a call. A failed call ends without a response body.
  bool on_frame(char type, char flags, std::string_view payload) {
    if (type == kGoAway) throw std::runtime_error("etcd closed the connection");
    if ((type == kSettings || type == kPing) && (flags & kAck) == 0)
      connection_.send(frame(type, kAck, 0, type == kPing ? std::string(payload) : std::string()));
    if (type == kData) ++bodies_;
    if (type != kHeaders || (flags & kEndStream) == 0) return false;
    if (++calls_ > bodies_) throw std::runtime_error("etcd refused a put");
    return calls_ > 1;  // the constructor made the first
  }

  Connection connection_;
  std::size_t next_stream_ = 1;
  std::size_t bodies_ = 0;
  std::size_t calls_ = 0;
};

}  // namespace

std::unique_ptr<WriteClient> waggle_client(const ZmqContext& context, const std::string& endpoint,
                                           std::size_t number) {
  return std::make_unique<WaggleClient>(context, endpoint, number);
}

std::unique_ptr<WriteClient> redis_client(const OtherServer& server, bool publish) {
  return std::make_unique<RedisClient>(server, publish);
}

std::unique_ptr<WriteClient> etcd_client(std::uint16_t port) {
  return std::make_unique<EtcdClient>(port);
}

}  // namespace waggle::bench
