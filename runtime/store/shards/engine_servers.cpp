// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/engine_servers_private.hpp>

#include <future>
#include <thread>
#include <vector>

namespace coppice::store {

engine_servers::engine_servers(server_options common, detail::engine_list engines)
    : common_(std::move(common)), engines_(engines) {
  if (!common_.warn) return;
  common_.warn = [this, warn = common_.warn](const std::string& text) {
    const std::lock_guard lock{warning_mutex_};
    warn(text);
  };
}

result<const detail::engine*> engine_servers::engine_of(const std::string& url) const {
  auto engine = detail::find_engine(url, engines_);
  if (!engine) return error{errc::invalid, "the URL " + engine.error().why()->what};
  if (!(*engine)->shards) return error{errc::invalid, "the URL is that of a broker"};
  return engine;
}

server_options engine_servers::options_for(const std::string& url, const std::string& id) const {
  server_options to = common_;
  to.url = url;
  to.id = id;
  return to;
}

result<server_contents> engine_servers::inspect(const std::string& url) {
  const auto engine = engine_of(url);
  if (!engine) return engine.error();
  server_options to = options_for(url, {});
  return (*engine)->shards->inspect(to);
}

result<void> engine_servers::relabel(const std::string& url, const std::string& id,
                                     const std::string& next) {
  const auto engine = engine_of(url);
  if (!engine) return engine.error();
  server_options to = options_for(url, id);
  return (*engine)->shards->relabel(to, next);
}

result<std::unique_ptr<database>> engine_servers::open(const std::string& url,
                                                       const std::string& id) {
  const auto engine = engine_of(url);
  if (!engine) return engine.error();
  if (opened_.url != url || opened_.id != id) opened_ = options_for(url, id);
  opened_.stop = common_.stop;
  // etcd's engine tries one server in each call, and a command calls only once.
  const bool tries_one = (*engine)->members != nullptr;
  for (std::size_t left = tries_one ? servers_in(url).all.size() : 1;; --left)
    if (auto opened = (*engine)->open_store(opened_); opened || left <= 1) return opened;
}

result<std::unique_ptr<snapshot_reader>> engine_servers::read(const std::string& url,
                                                              const std::string& id) {
  const auto engine = engine_of(url);
  if (!engine) return engine.error();
  return (*engine)->read_snapshot(of_snapshots_.emplace_back(options_for(url, id)));
}

result<std::unique_ptr<snapshot_hold>> engine_servers::prepare_hold(const std::string& url,
                                                                    const std::string& id) {
  const auto engine = engine_of(url);
  if (!engine) return engine.error();
  return (*engine)->shards->prepare_hold(of_snapshots_.emplace_back(options_for(url, id)));
}

result<std::unique_ptr<snapshot_writer>> engine_servers::write(const std::string& url,
                                                               const std::string& id,
                                                               const std::string& next) {
  const auto engine = engine_of(url);
  if (!engine) return engine.error();
  return (*engine)->shards->write(of_snapshots_.emplace_back(options_for(url, id)), next);
}

bool engine_servers::writes_atomically(const std::string& url) {
  const auto engine = engine_of(url);
  return engine && (*engine)->restore_replaces_records;
}

void engine_servers::run_together(std::size_t first, std::size_t end,
                                  const std::function<void(std::size_t)>& task) {
  std::vector<std::future<void>> running;
  // A task that gets no thread runs on this one.
  for (std::size_t i = first; i < end; ++i)
    running.push_back(std::async(std::launch::async | std::launch::deferred, task, i));
  for (std::future<void>& one : running) one.get();
}

void engine_servers::pause(std::chrono::milliseconds duration) {
  std::this_thread::sleep_for(duration);
}

}  // namespace coppice::store
