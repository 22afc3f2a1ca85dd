// Uploads and fetches of detached values.

#include <fmt/format.h>

#include "capnp/messages.h"
#include "capnp/parts.h"

namespace waggle::codec {
namespace {

void write_chunk(wire::ValueChunk::Builder to, const ValueChunk& from) {
  to.setKey(text_of(from.key));
  to.setStub(data_of(to_register(from.stub).bytes));
  to.setIndex(from.index);
}

ValueChunk read_chunk(wire::ValueChunk::Reader from) {
  ValueChunk chunk{read_key(from.getKey()), read_stub(view_of(from.getStub())), from.getIndex()};
  if (chunk.index >= chunk.stub.chunks())
    refuse(
        fmt::format("chunk: expected an index below {}, got {}", chunk.stub.chunks(), chunk.index));
  return chunk;
}

}  // namespace

Stub read_stub(std::string_view bytes) {
  const std::optional<Stub> stub = decode_stub(bytes);
  if (!stub) refuse("the stub of a detached value is malformed");
  return *stub;
}

void write(wire::UploadRequest::Builder to, const UploadRequest& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setToken(from.token);
  to.setKey(text_of(from.key));
  to.setBefore(data_of(to_register(from.before).bytes));
  to.setBytes(data_of(from.bytes));
  to.setTotal(from.total);
}

UploadRequest read(wire::UploadRequest::Reader from) {
  const capnp::Data::Reader bytes = from.getBytes();
  check_count(bytes, kValueChunkBytes, "uploaded bytes");
  return {SessionId(from.getSession()),
          RequestId(from.getRequest()),
          read_key(from.getKey()),
          from.getToken(),
          read_stub(view_of(from.getBefore())),
          std::string(view_of(bytes)),
          from.getTotal()};
}

void write(wire::UploadResult::Builder to, const UploadResult& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setReceived(data_of(to_register(from.received).bytes));
}

UploadResult read(wire::UploadResult::Reader from) {
  return {SessionId(from.getSession()), RequestId(from.getRequest()),
          read_stub(view_of(from.getReceived()))};
}

void write(wire::ValueRequest::Builder to, const ValueRequest& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  write_list(from.chunks, [&](unsigned size) { return to.initChunks(size); }, write_chunk);
}

ValueRequest read(wire::ValueRequest::Reader from) {
  return {SessionId(from.getSession()), RequestId(from.getRequest()),
          read_list(from.getChunks(), kChunksPerValueRequest, "chunks", read_chunk)};
}

void write(wire::ValueResult::Builder to, const ValueResult& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  auto chunks = to.initChunks(static_cast<unsigned>(from.chunks.size()));
  for (unsigned i = 0; i < chunks.size(); ++i) chunks.set(i, data_of(from.chunks[i]));
}

ValueResult read(wire::ValueResult::Reader from) {
  return {SessionId(from.getSession()), RequestId(from.getRequest()),
          read_list(from.getChunks(), kChunksPerValueRequest, "chunks", read_bytes)};
}

}  // namespace waggle::codec
