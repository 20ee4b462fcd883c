// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/directory_private.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/store/rewind_detector_private.hpp>
#include <coppice/runtime/store/shards/creation_private.hpp>
#include <coppice/runtime/store/shards/location_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>

#include <span>
#include <utility>

namespace coppice::store {

/// A shard's new server may issue a version that the old one has issued for another value. Callers
/// therefore get versions with an offset that changes at each move. The offsets are multiples of
/// the golden ratio, which stay far apart, and leave the high bits to `rewind_detector`.
class shard_directory::connection final : public database {
 public:
  connection(shard_directory& of, std::size_t shard, std::unique_ptr<database> engine)
      : of_(of),
        is_home_(shard == home_shard),
        offset_(of.uses_[shard].moves * 0x9e37'79b9'7f4a'7c15 >> 9),
        engine_(std::move(engine)) {}

  const std::string& id() const noexcept override { return engine_->id(); }
  result<std::vector<written>> write(std::span<const change> all) override {
    if (offset_ == 0) return engine_->write(all);
    auto done = engine_->write(without_offset(all));
    if (done) add_offset(*done);
    return done;
  }
  result<batch_outcome> write_and_read(std::span<const change> changes,
                                       std::span<const look> looks) override {
    if (auto refreshed = refresh_list(); !refreshed) return refreshed.error();
    if (offset_ == 0) return engine_->write_and_read(changes, looks);
    auto done = engine_->write_and_read(without_offset(changes), looks);
    if (!done) return done;
    add_offset(done->changes);
    add_offset(done->records);
    return done;
  }
  std::size_t max_changes_per_write(std::span<const change> all) const override {
    return engine_->max_changes_per_write(all);
  }
  bool has_costly_commits() const noexcept override { return engine_->has_costly_commits(); }
  result<record> read(const look& l) override {
    auto found = read_together({&l, 1});
    if (!found) return found.error();
    return std::move(found->front());
  }
  result<std::vector<record>> read_together(std::span<const look> all) override {
    if (auto refreshed = refresh_list(); !refreshed) return refreshed.error();
    auto found = engine_->read_together(all);
    if (found) add_offset(*found);
    return found;
  }
  result<std::uint64_t> take_number() override {
    if (!is_home_) return of_.number_.load();
    auto taken = engine_->take_number();
    if (taken) of_.number_ = *taken;
    return taken;
  }
  result<std::uint64_t> next_version() override { return engine_->next_version(); }
  bool sweep(std::uint64_t below, std::uint32_t most) override {
    return engine_->sweep(below, most);
  }
  bool shrink() override { return engine_->shrink(); }

 private:
  result<void> refresh_list() { return is_home_ ? of_.refresh_if_due(*engine_) : result<void>{}; }
  template <class Reply>
  void add_offset(std::vector<Reply>& all) const noexcept {
    for (Reply& each : all)
      if (each.version != 0) each.version += offset_;
  }
  std::vector<change> without_offset(std::span<const change> all) const {
    std::vector<change> own{all.begin(), all.end()};
    for (change& c : own)
      if (c.seen != 0)
        c.seen = c.seen > offset_ ? c.seen - offset_ : rewind_detector::stale_version;
    return own;
  }

  shard_directory& of_;
  const bool is_home_;
  const std::uint64_t offset_;
  const std::unique_ptr<database> engine_;
};

shard_directory::shard_directory(std::vector<std::string> configured)
    : configured_(std::move(configured)), uses_(configured_.size()), locations_(configured_) {
  list_.shards.resize(configured_.size());
  list_at_start_ = list_;
  for (std::size_t i = 0; i < uses_.size(); ++i) uses_[i].url = configured_[i];
}

result<std::unique_ptr<database>> shard_directory::open(shard_servers& servers, std::size_t shard) {
  auto engine = connect(servers, shard);
  if (engine)
    return std::unique_ptr<database>{
        std::make_unique<connection>(*this, shard, std::move(*engine))};
  is_refresh_due_ = true;
  if (engine.error().code() == errc::limit) return engine;
  return error{errc::unreachable, engine.error().why()};  // so that requests wait
}

result<std::unique_ptr<database>> shard_directory::connect(shard_servers& servers,
                                                           std::size_t shard) {
  use& last = uses_[shard];
  if (shard == home_shard && last.id.empty())
    if (auto checked = check_store(servers); !checked) return checked.error();
  std::unique_lock lock{mutex_};
  const shard_entry entry = list_.shards[shard];
  const shard_entry& first = list_at_start_.shards[shard];
  const bool has_moved = entry.url != first.url || entry.label().copy != first.label().copy;
  lock.unlock();
  if (entry.id.empty()) return error{errc::unreachable, "the home has not been reached yet"};
  std::string url = last.url;
  if (shard != home_shard && last.id != entry.id) {
    const shard_address known{configured_[home_shard], last.url};
    url = has_moved ? follow_shard(servers, known, entry) : locate_shard(servers, known, entry);
    lock.lock();
    locations_[shard] = url;
    lock.unlock();
    // An engine would create its tables in a wrong database.
    if (auto checked = check_shard(servers, url, entry); !checked) return checked.error();
  }
  auto engine = servers.open(url, entry.id);
  if (!engine) return engine;
  if (!last.id.empty() && last.id != entry.id) ++last.moves;
  last.id = entry.id;
  last.url = url;
  return engine;
}

result<void> shard_directory::check_store(shard_servers& servers) {
  auto list = create_or_check_shards(servers, configured_);
  const std::lock_guard lock{mutex_};
  refusal_ = !list && list.error().code() == errc::invalid ? list.error().why()->what : "";
  if (!list) return list.error();
  list_at_start_ = list_ = std::move(*list);
  return {};
}

result<void> shard_directory::refresh_if_due(database& home) {
  if (!is_refresh_due_.exchange(false)) return {};
  const auto found = home.read({shard_list_key});
  if (!found) return found.error();
  const auto list = shard_list::in(found->value);
  if (!list || list->shards.size() != configured_.size()) return {};  // the next start reports it
  const std::lock_guard lock{mutex_};
  // A home that has lost commits must not lead the node back to a former copy.
  for (std::size_t i = 1; i < configured_.size(); ++i)
    if (is_moving(list->shards[i].id, list_.shards[i].label())) list_.shards[i] = list->shards[i];
  return {};
}

std::string shard_directory::location(std::size_t shard) const {
  const std::lock_guard lock{mutex_};
  return detail::redacted(locations_[shard]);
}

std::string shard_directory::refusal() const {
  const std::lock_guard lock{mutex_};
  return refusal_;
}

}  // namespace coppice::store
