#include "gateway/http/transport/tls.h"

#include <cstring>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

namespace waggle::gateway::http {
namespace {

std::unexpected<Error> tls_failure(std::string_view expected, const std::string& file) {
  const auto error = ERR_get_error();
  const char* reason = ERR_SYSTEM_ERROR(error) ? std::strerror(ERR_GET_REASON(error))
                                               : ERR_reason_error_string(error);
  ERR_clear_error();
  return failed(Code::kRejected, fmt::format("cannot load '{}' as {}: {}", file, expected,
                                             reason == nullptr ? "unknown error" : reason));
}

}  // namespace

Result<TlsContext> load_tls(const std::string& cert_file, const std::string& key_file) {
  TlsContext context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  SSL_CTX* const raw = context.get();
  if (raw == nullptr) return failed(Code::kInternal, "cannot initialize OpenSSL");
  SSL_CTX_set_min_proto_version(raw, TLS1_2_VERSION);
  SSL_CTX_set_mode(raw, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_RELEASE_BUFFERS);
  // A daemon must not prompt for a passphrase.
  SSL_CTX_set_default_passwd_cb(raw, [](char*, int, int, void*) { return -1; });
  if (SSL_CTX_use_certificate_chain_file(raw, cert_file.c_str()) != 1)
    return tls_failure("a PEM certificate chain", cert_file);
  if (SSL_CTX_use_PrivateKey_file(raw, key_file.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(raw) != 1)
    return tls_failure("the certificate's unencrypted PEM key", key_file);
  return context;
}

}  // namespace waggle::gateway::http
