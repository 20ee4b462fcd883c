// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/membership_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/store/servers_private.hpp>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <sstream>

#include <fcntl.h>
#include <unistd.h>

namespace coppice::store {

std::string to_text(const membership& record) {
  std::string text = "coppice members 1\n" + record.servers_id + '\n';
  for (const std::string& at : record.addresses) text += at + '\n';
  return text + "end\n";
}

std::optional<membership> parse_membership(std::string_view text) {
  std::istringstream words{std::string{text}};
  std::string word;
  for (const char* const expected : {"coppice", "members", "1"})
    if (!(words >> word) || word != expected) return std::nullopt;
  membership record;
  words >> record.servers_id;
  while (words >> word && detail::host_and_port.check(word).empty())
    record.addresses.push_back(word);
  if (word != "end" || (record.addresses.size() != 3 && record.addresses.size() != 5))
    return std::nullopt;
  return record;
}

std::string membership_file(const store_config& store) { return store.directory + "/membership"; }

result<membership> read_membership(const store_config& store) {
  const std::string path = membership_file(store);
  const unique_fd file{::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC)};
  if (!file && errno == ENOENT) return error{errc::not_found, path + ": there is no store yet"};
  std::string text(4'096, '\0');
  const ssize_t got = file ? ::read(file.get(), text.data(), text.size()) : -1;
  if (got < 0) return file_error(path, "read the file");
  if (auto record = parse_membership({text.data(), static_cast<std::size_t>(got)})) return *record;
  return error{errc::invalid, path +
                                  ": is damaged or from a newer release; copy it from another "
                                  "machine, or delete it if all data directories here are intact"};
}

result<void> write_membership(const store_config& store, const membership& record) {
  const auto file = staged_file::create(membership_file(store));
  if (!file) return file.error();
  const std::string text = to_text(record);
  if (::write((*file)->descriptor(), text.data(), text.size()) != std::ssize(text) ||
      ::fchmod((*file)->descriptor(), 0644) != 0)
    return file_error((*file)->path(), "write the file");
  return (*file)->replace();
}

result<void> check_no_members_beside(const std::string& file) {
  // The default directory, and that of the systemd unit.
  for (const std::string& directory :
       {std::filesystem::path{file}.replace_extension(".store").string(),
        directory_of(file) + "/members"})
    if (::access(file.c_str(), F_OK) != 0 && read_membership({.directory = directory}))
      return error{errc::invalid,
                   file + ": is not created, because the data is in the replicated store " +
                       directory + "; set `replicas` in [store] again, or restore a backup of it"};
  return {};
}

std::vector<std::string> member_addresses(const store_config& store) {
  std::vector<std::string> all = servers_in(store.url).all;
  if (const auto record = read_membership(store)) {
    all.resize(std::max(all.size(), record->addresses.size()));
    for (std::size_t i = store.members.size(); i < record->addresses.size(); ++i)
      all[i] = record->addresses[i];
  }
  return all;
}

cluster_config with_member_addresses(cluster_config config) {
  if (config.store.replicas > 1) config.store.members = member_addresses(config.store);
  return config;
}

std::string peer_address_of(const std::string& at) {
  const std::size_t port = at.rfind(':') + 1;
  return at.substr(0, port) + std::to_string(std::stoi(at.substr(port)) + 1);
}

}  // namespace coppice::store
