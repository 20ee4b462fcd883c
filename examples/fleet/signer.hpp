// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "hsm.hpp"

#include <coppice/coppice.hpp>

#include <string>
#include <string_view>

namespace fleet {

// The three requests differ only in their priority, which decides what is shed under overload.

/// Signs a firmware. Rollouts depend on this request, so it is shed last.
struct sign_firmware {
  static constexpr std::string_view name = "fleet.sign_firmware";
  static constexpr auto priority = coppice::priority::critical;
  std::string tenant;
  std::string id;
  using reply = std::string;
};

/// Signs the code with which a customer collects a parcel.
struct sign_code {
  static constexpr std::string_view name = "fleet.sign_code";
  static constexpr auto priority = coppice::priority::normal;
  std::string tenant;
  std::string id;
  using reply = std::string;
};

/// Signs a preview. The service is usable without previews, so this request is shed first.
struct sign_preview {
  static constexpr std::string_view name = "fleet.sign_preview";
  static constexpr auto priority = coppice::priority::optional;
  std::string tenant;
  std::string id;
  using reply = std::string;
};

/// Calls the blocking C library. Each signer runs in its own process, so a call that hangs or
/// crashes does not affect the node.
class signer : public coppice::actor<sign_firmware, sign_code, sign_preview> {
 public:
  coppice::result<std::string> on(const sign_firmware& firmware) {
    return sign(firmware.tenant, firmware.id);
  }

  coppice::result<std::string> on(const sign_code& code) { return sign(code.tenant, code.id); }

  coppice::result<std::string> on(const sign_preview& preview) {
    return sign(preview.tenant, preview.id);
  }

 private:
  static coppice::result<std::string> sign(const std::string& tenant, const std::string& id) {
    const std::string text = coppice::join_key({tenant, id});
    unsigned signature = 0;
    const int status = hsm_sign(text.c_str(), &signature);
    if (status != 0) {
      return coppice::retry_later("the signing module is down");
    }
    return std::to_string(signature);
  }
};

}  // namespace fleet
