// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/certificates.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/replicas/store_member_private.hpp>
#include <coppice/runtime/config/formats.hpp>

#include <filesystem>
#include <map>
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

int issue_store_certificates(const cluster_config& config, wire::certificate_options options,
                             const terminal& to) try {
  const std::filesystem::path authority = config.store.ca, folder = authority.parent_path();
  if (config.store.replicas <= 1 || authority.filename() != "ca.crt") {
    to.err << "this needs `replicas` in [store] and TLS; `ca` in [store], if given, must end in "
              "ca.crt\n";
    return exit_usage;
  }
  std::error_code unknown;
  if (!std::filesystem::exists(authority, unknown)) {
    const auto made = wire::create_authority(folder, "store").value();
    wire::revoke_certificates(folder, {}).value();  // members look for the list when they start
    to.out << made.certificate.string() << '\n'
           << made.key.string() << ": can grant access to the store: keep it off the nodes\n";
  }
  std::map<std::string, std::vector<std::string>> hosts;
  for (const node_config& node : config.nodes) hosts[node.name] = {};
  for (const store_member& member : store_member::all_of(config))
    hosts[member.name()] = {detail::endpoint_of(member.address())->host};
  for (const auto& [name, addresses] : hosts) {
    if (!options.overwrite && std::filesystem::exists(folder / (name + ".crt"), unknown)) continue;
    options.addresses = addresses;
    if (const int code = issue_certificates(folder, {name}, {}, options, to)) return code;
  }
  return 0;
} catch (const bad_result& failure) {
  to.err << sentence(failure.error()) << '\n';
  return exit_failed;
}

int revoke_certificates(const std::string& folder, const std::vector<std::string>& names,
                        const terminal& to) {
  std::vector<std::filesystem::path> files{names.begin(), names.end()};
  for (std::filesystem::path& file : files)
    if (file.native().find_first_of("./") == std::string::npos) file = folder / (file += ".crt");
  const auto list = wire::revoke_certificates(folder, files);
  if (!list) {
    to.err << sentence(list.error()) << '\n';
    return exit_failed;
  }
  for (const std::filesystem::path& file : files) to.out << file.string() << " is revoked\n";
  to.out << list->string()
         << ": takes effect on the nodes that have it as tls.crl, or on store members\n";
  return 0;
}

}  // namespace coppice::command
