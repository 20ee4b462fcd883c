// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/replicas/store_member_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/command/replicas/child_program_private.hpp>
#include <coppice/runtime/command/replicas/join_rules_private.hpp>
#include <coppice/runtime/command/replicas/member_ports_private.hpp>
#include <coppice/runtime/command/up_config.hpp>
#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/member_directory_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>
#include <coppice/runtime/wire/files_private.hpp>
#include <coppice/runtime/wire/revocation_list_private.hpp>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <fcntl.h>
#include <unistd.h>

namespace coppice::command {

namespace {

/// A file that cannot be examined may exist.
bool may_exist(const std::string& path) {
  return ::access(path.c_str(), F_OK) == 0 || errno != ENOENT;
}

std::string pem_text_at(const std::string& path) {
  std::ifstream file{path};
  std::string text;
  std::getline(file, text, '\0');
  return text;
}

std::string variable_or(const char* name, const char* fallback) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe)
  return value ? value : fallback;
}

result<std::string> etcd_program() {
  std::string found = program_file(current_context(".", {}), {.name = {}, .program = "etcd"});
  if (!found.empty()) return found;
  return error{errc::invalid,
               "`replicas` in [store] needs the program etcd, which is not in PATH; install it "
               "with `sudo systemctl mask etcd; sudo apt-get install etcd-server`"};
}

/// By default, etcd lets every web page read its responses, under any host name.
std::vector<std::string> flags_against_web_pages(const std::string& address,
                                                 const std::string& numeric_address) {
  std::vector<std::string> flags{"--cors=http://" + address};
  // On a network, clients may know the machine by names that the cluster file lacks.
  if (const auto bound = detail::endpoint_of(numeric_address), named = detail::endpoint_of(address);
      bound && named && bound->loopback())
    flags.push_back("--host-whitelist=localhost," + bound->host + ',' + named->host);
  return flags;
}

}  // namespace

etcd_release installed_etcd() { return etcd_release::of_program(etcd_program().value()); }

std::vector<store_member> store_member::all_of(const cluster_config& config) {
  std::vector<store_member> all;
  if (config.store.replicas > 1)
    for (std::string& address : store::member_addresses(config.store))
      all.push_back({config, all.size() + 1, std::move(address)});
  return all;
}

result<store_member> member_numbered(const cluster_config& config, std::size_t number) {
  const std::vector<store_member> all = store_member::all_of(config);
  if (all.empty()) return error{errc::invalid, "--member needs `replicas` in [store]"};
  if (number >= 1 && number <= all.size()) return all[number - 1];
  return error{errc::invalid, "the store has `replicas`; choose one with --member, from 1 to " +
                                  std::to_string(all.size())};
}

const store::member_api& member_api_of(const cluster_config& config) {
  return *store_engine(config.store.url).value()->members;
}

bool store_member::is_local() const { return is_here({.address = address_}); }

store::server_options store_member::credentials() const { return *store_servers(*config_, name()); }

// ---- files --------------------------------------------------------------------------------------

std::string store_member::data_directory() const {
  return store::member_data_directory(config_->store, number_);
}

bool store_member::has_data() const {
  std::error_code failed;
  for (std::filesystem::directory_iterator each{data_directory() + "/member/wal", failed}, end;
       each != end; each.increment(failed))
    if (each->path().extension() == ".wal") return true;
  return failed && failed != std::errc::no_such_file_or_directory;
}

std::string store_member::path_of(marker which) const {
  constexpr std::array extensions{".joining", ".learner", ".recover"};
  return data_directory() + extensions[static_cast<std::size_t>(which)];
}

bool store_member::has(marker which) const { return ::access(path_of(which).c_str(), F_OK) == 0; }

result<void> store_member::set(marker which) const {
  const auto file = staged_file::create(path_of(which));
  if (!file) return file.error();
  return (*file)->replace();
}

void store_member::clear(marker which) const {
  if (::unlink(path_of(which).c_str()) == 0) static_cast<void>(sync_path(config_->store.directory));
}

result<unique_fd> store_member::lock() const {
  if (auto made = make_directories(config_->store.directory); !made) return made.error();
  const std::string path = store::member_lock_file(config_->store, number_);
  unique_fd file{::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0644)};
  if (!file) return file_error(path, "open the file");
  struct flock whole {};
  whole.l_type = F_WRLCK;
  if (::fcntl(file.get(), F_OFD_SETLK, &whole) != 0)
    return error{errc::running, "is running already: another process holds " + path};
  return file;
}

bool store_member::is_running() const { return store::is_member_running(config_->store, number_); }

void store_member::publish_process(const unique_fd& lock, const process_id& etcd) {
  const std::string text = std::to_string(etcd.number) + ' ' + std::to_string(etcd.started) + '\n';
  // Only `coppice chaos` needs it.
  [[maybe_unused]] const ssize_t wrote = ::pwrite(lock.get(), text.data(), text.size(), 0);
}

std::optional<process_id> store_member::process() const {
  process_id found;
  std::ifstream{store::member_lock_file(config_->store, number_)} >> found.number >> found.started;
  return is_running() && identify(found.number) == found ? std::optional{found} : std::nullopt;
}

// ---- starting -----------------------------------------------------------------------------------

result<void> store_member::check_certificates() const {
  const store::server_options own = credentials();
  if (own.ca.empty()) return {};
  for (const std::string& path : {own.ca, own.certificate, own.key})
    if (::access(path.c_str(), R_OK) != 0)
      return error{errc::invalid, sentence(file_error(path, "read the file")) +
                                      "; `coppice cert store` makes the store's certificates"};
  if (const std::string general = pem_text_at(config_->tls.ca);
      !general.empty() && pem_text_at(own.ca).find(general) != std::string::npos)
    return error{errc::invalid, own.ca +
                                    " holds the cluster's authority, so every reader could open "
                                    "the store; use the one that `coppice cert store` makes"};
  return {};
}

result<void> store_member::check_files(const std::string& config_path) const {
  const auto record = store::read_membership(config_->store);
  if (!record && record.error().code() != errc::not_found) return record.error();
  if (record && has_data() && number_ <= record->addresses.size() &&
      record->addresses[number_ - 1] != address_)
    return error{errc::invalid, "`members` in [store] moves it from " +
                                    record->addresses[number_ - 1] + "; undo that, or delete " +
                                    data_directory() + " while all other members serve"};
  if (record || has_data()) return {};
  // The second is the file of the systemd unit, in case `directory` has replaced `file`.
  for (const std::string& file :
       {store_file(*config_, config_path), directory_of(config_->store.directory) + "/store.db"})
    if (may_exist(file))
      return error{
          errc::invalid,
          "the store file " + file +
              " has not been migrated, and new members would be empty. Stop the cluster, run "
              "`coppice store backup all.db --data " +
              file + "`, move the file away, and run `coppice store restore all.db`"};
  return {};
}

result<void> store_member::check_can_start(const std::string& config_path) const {
  if (auto checked = check_certificates(); !checked) return checked;
  if (auto checked = check_files(config_path); !checked) return checked;
  if (const auto own =
          store::check_store_directory(config_->store, member_api_of(*config_), credentials());
      !own)
    return own.error();
  if (const auto command = etcd_command(etcd_release{""}, {}); !command) return command.error();
  return {};
}

std::vector<std::string> store_member::warnings() const {
  const store::server_options own = credentials();
  std::vector<std::string> all{
      store::check_store_directory(config_->store, member_api_of(*config_), own).value()};
  if (own.ca.empty())
    all.push_back("the store has no TLS, so any program or web page that can send a request to " +
                  address_ + " can change its records; see docs/operating/replicas.md");
  std::erase(all, "");
  return all;
}

result<void> store_member::copy_revocation_list() const {
  const std::string authority = for_node(config_->store.ca, name()),
                    source = directory_of(authority) + "/ca.crl";
  if (authority.empty() || !may_exist(source)) return {};
  auto bytes = wire::read_whole(source);
  if (constexpr char der_start = 0x30; bytes && !bytes->starts_with(der_start)) {
    const auto lists = wire::revocation_list::read(source);
    if (!lists) return lists.error();
    bytes = lists->merged_der();
  }
  if (!bytes) return bytes.error();
  if (const auto copied = wire::read_whole(revocation_list_copy()); copied && *copied == *bytes)
    return {};
  return wire::write_whole(revocation_list_copy(), *bytes, true);
}

result<std::vector<std::string>> store_member::etcd_command(
    const etcd_release& release,
    const std::vector<std::pair<std::string, std::string>>& initial_cluster) const {
  const std::string peer = store::peer_address_of(address_);
  const auto program = etcd_program();
  if (!program) return program.error();
  const auto for_clients = bind_port(address_), for_peers = bind_port(peer);
  if (!for_clients || !for_peers) return (for_clients ? for_peers : for_clients).error();
  const store::server_options own = credentials();
  const std::string scheme = own.ca.empty() ? "http://" : "https://",
                    own_name = etcd_name_of(own.cluster, number_);
  std::string members = own_name + '=' + scheme + peer;
  for (const auto& [other, at] : initial_cluster)
    if (at != peer) members.append(",").append(other).append("=").append(scheme).append(at);

  std::vector<std::string> words{
      *program, "--name=" + own_name, "--data-dir=" + data_directory(),
      "--listen-client-urls=" + scheme + for_clients->numeric_address,
      "--advertise-client-urls=" + scheme + address_,
      "--listen-peer-urls=" + scheme + for_peers->numeric_address,
      "--initial-advertise-peer-urls=" + scheme + peer, "--initial-cluster=" + members,
      "--quota-backend-bytes=" + std::to_string(config_->store.quota_bytes),
      "--snapshot-count=10000",  // etcd keeps this many requests in memory
      "--heartbeat-interval=" + variable_or("ETCD_HEARTBEAT_INTERVAL", "50"),
      "--election-timeout=" + variable_or("ETCD_ELECTION_TIMEOUT", "500"),
      "--log-level=" + variable_or("ETCD_LOG_LEVEL", "error"), "--pre-vote",
      // It would refuse a replacement while any other member is down. See `next_join_step`.
      "--strict-reconfig-check=false", "--logger=zap"};
  if (own.ca.empty()) {
    for (std::string& flag : flags_against_web_pages(address_, for_clients->numeric_address))
      words.push_back(std::move(flag));
    return words;
  }
  words.insert(
      words.end(),
      {"--client-cert-auth", "--trusted-ca-file=" + own.ca, "--cert-file=" + own.certificate,
       "--key-file=" + own.key, "--peer-client-cert-auth", "--peer-trusted-ca-file=" + own.ca,
       "--peer-cert-file=" + own.certificate, "--peer-key-file=" + own.key,
       // A machine may connect from another address than the one it listens at.
       release.skip_peer_address_flag()});
  if (const std::string revoked = revocation_list_copy();
      may_exist(directory_of(own.ca) + "/ca.crl"))
    words.insert(words.end(), {"--client-crl-file=" + revoked, "--peer-crl-file=" + revoked});
  return words;
}

std::vector<std::string> etcd_environment() {
  std::vector<std::string> all = own_environment();
  std::erase_if(all, [](const std::string& each) {
    return each.starts_with("NO_PROXY=") ||
           (each.starts_with("ETCD_") && !each.starts_with("ETCD_UNSUPPORTED_ARCH="));
  });
  all.emplace_back("NO_PROXY=*");
  return all;
}

}  // namespace coppice::command
