#include "protocol/writes/signature.h"

#include <sodium.h>

#include "base/hash.h"
#include "protocol/writes/mutation.h"

namespace waggle {

std::string bytes_to_sign(const SwarmId& swarm, const Key& key, const Writer& writer,
                          const Register& value, const Metadata& metadata) {
  CanonicalBytes out(128 + key.value().size() + value.bytes.size());
  out.text("waggle-write-1");
  out.text(swarm.value());
  out.text(key.value());
  out.text(writer.agent.value());
  out.u64(writer.incarnation.value());
  out.u64(writer.seq.value());
  out.u8(static_cast<std::uint8_t>(value.content));
  out.text(value.bytes);
  out.u64(metadata.size());
  for (const auto& [name, text] : metadata) {
    out.text(name);
    out.text(text);
  }
  return out.bytes();
}

bool verifies(const SigningKey& key, std::string_view bytes, const Signature& signature) {
  return crypto_sign_verify_detached(signature.data(),
                                     reinterpret_cast<const unsigned char*>(bytes.data()),
                                     bytes.size(), key.data()) == 0;
}

bool verifies(const SigningKey& key, const SwarmId& swarm, const Key& of, const Record& record) {
  const auto* value = register_in(&record);
  return value != nullptr && record.signature != nullptr &&
         verifies(key, bytes_to_sign(swarm, of, record.writer, *value, record.metadata),
                  *record.signature);
}

void sign_puts(const SignFn& sign, const SwarmId& swarm, const AgentId& agent, Mutation& mutation) {
  const Writer writer{agent, mutation.incarnation, mutation.seq};
  for (Entry& entry : mutation.entries) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    if (put == nullptr || put->type != ValueType::kRegister) continue;
    entry.signature = sign(bytes_to_sign(swarm, entry.key, writer,
                                         Register{put->content, put->bytes}, entry.metadata));
  }
}

}  // namespace waggle
