// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/certificates.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>

#include <filesystem>
#include <ostream>

namespace coppice::command {

int issue_certificates(const std::string& folder, const std::vector<std::string>& names,
                       const cluster_config& config, const wire::certificate_options& options,
                       const terminal& to) {
  std::vector<std::string> wanted;
  for (const std::string& name : names) {
    const std::vector<node_config> range = nodes_of_range(config, name);
    if (range.empty()) wanted.push_back(name);
    for (const node_config& node : range) {
      const auto file = std::filesystem::path{folder} / (node.name + ".crt");
      if (std::error_code unknown; options.overwrite || !std::filesystem::exists(file, unknown))
        wanted.push_back(node.name);
      else to.err << file.string() << " exists and is kept; --replace renews it\n";
    }
  }
  for (const std::string& node : wanted) {
    const auto made = wire::issue_certificate(folder, node, options);
    if (!made) {
      to.err << sentence(made.error()) << '\n';
      return exit_failed;
    }
    to.out << made->certificate.string() << '\n' << made->key.string() << '\n';
  }
  return 0;
}

}  // namespace coppice::command
