// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/client_private.hpp>
#include <coppice/runtime/engines/etcd/layout_private.hpp>
#include <coppice/runtime/engines/etcd/store_private.hpp>
#include <coppice/runtime/engines/etcd/watch_private.hpp>
#include <coppice/runtime/store/spool_private.hpp>

#include <algorithm>
#include <future>
#include <memory>
#include <span>
#include <stop_token>
#include <thread>
#include <utility>

namespace coppice::store {

namespace {

using namespace std::chrono_literals;

constexpr int download_attempts = 5;
constexpr auto watch_timeout = 60s;

/// Copies all keys of a prefix, as they were at one revision, into a spool.
///
/// Reading pages at a fixed revision would fail as soon as any client compacts etcd. So the
/// download starts a watch, counts the keys at a base revision, and reads pages at the current
/// revision. It takes unchanged keys from the pages and all changes from the watch. Every key in
/// the spool thus has the value that it had at the watch's latest revision, and the spool is
/// complete once each of the counted keys has arrived by one of the two routes.
class etcd_download {
 public:
  etcd_download(const server_options& options, const std::string& server)
      : options_(options), keys_(options.cluster), watch_(options, server, keys_.prefix()) {}

  /// `disconnected`: the watch failed, and a new download may succeed.
  result<void> run(etcd_client& client) {
    if (auto started = watch_.wait_until_started(watch_timeout); !started) return started;
    const auto counted = client.count(keys_.prefix());
    if (!counted) return counted.error();
    base_ = *counted;
    for (etcd_pager pager{keys_.prefix(), etcd_keys::end_of(keys_.prefix())}; !pager.done();) {
      const auto page = client.next_page(pager);
      if (!page) return page.error();
      for (const etcd_entry& entry : *page) {
        if (entry.revision > base_.revision) continue;
        spool_.put(entry.key, entry.value);
        ++arrived_;
      }
      if (auto applied = apply_changes(0ms); !applied) return applied;
      if (options_.progress) options_.progress(arrived_);
    }
    const auto deadline = std::chrono::steady_clock::now() + watch_timeout;
    while (arrived_ != base_.keys || within_revision_) {
      if (options_.stop.stop_requested()) return error{errc::stopped, "the backup was stopped"};
      if (std::chrono::steady_clock::now() > deadline)
        return error{errc::disconnected, "the watch on etcd did not deliver all changes in time"};
      if (auto applied = apply_changes(100ms); !applied) return applied;
    }
    return {};
  }

  /// Follows `run`. Keeps the spool up to date until the hold key gets the value `token`, and
  /// returns the revision of that change.
  result<std::uint64_t> follow_until_hold(const std::string& token, const std::stop_token& stop) {
    hold_token_ = token;
    while (hold_revision_ == 0) {
      if (stop.stop_requested()) return error{errc::stopped, "the backup was stopped"};
      if (auto applied = apply_changes(100ms); !applied) return applied.error();
    }
    return hold_revision_;
  }
  row_spool take_spool() { return std::move(spool_); }

 private:
  result<void> apply_changes(std::chrono::milliseconds timeout) {
    const auto changes = watch_.take(timeout);
    if (!changes) return changes.error();
    for (const etcd_watch::event& e : changes->events) {
      if (e.entry.revision <= base_.revision) continue;
      if (!e.deleted && e.entry.value == hold_token_ && e.entry.key == keys_.hold()) {
        hold_revision_ = e.entry.revision;
        break;
      }
      if (!spool_.erase(e.entry.key) && !e.created) ++arrived_;
      if (!e.deleted) spool_.put(e.entry.key, e.entry.value);
    }
    within_revision_ = changes->partial;
    return spool_.status();
  }

  const server_options& options_;
  const etcd_keys keys_;
  row_spool spool_;
  etcd_watch watch_;
  etcd_client::key_count base_;
  std::uint64_t arrived_ = 0;  ///< of the keys that existed at the base revision
  bool within_revision_ = false;
  std::string hold_token_;
  std::uint64_t hold_revision_ = 0;
};

/// Downloads the snapshot in the first call of `next`. Writes nothing to etcd.
class etcd_reader : public snapshot_reader {
 public:
  explicit etcd_reader(server_options& options)
      : options_(options), keys_(options.cluster), client_(options), next_key_(keys_.record()) {}

  result<void> open();

  const std::string& id() const noexcept override { return id_; }
  std::uint64_t last_number() const noexcept override { return last_number_; }
  result<std::uint64_t> estimate_size() override;
  result<std::vector<piece>> next() override;

  // The steps of that first call.
  result<std::unique_ptr<etcd_download>> download();
  result<void> take_snapshot(row_spool spool);

 private:
  result<void> apply_note(row_spool& spool, const piece& note) const;

  server_options& options_;
  const etcd_keys keys_;
  etcd_client client_;
  std::string id_, next_key_;
  std::uint64_t last_number_ = 0;
  std::unique_ptr<row_spool> snapshot_;
};

result<void> etcd_reader::open() {
  const auto stored = client_.get(keys_.mark());
  if (!stored) return stored.error();
  if (stored->revision == 0)
    return error{errc::not_found, "etcd has no store under the prefix " + keys_.prefix() +
                                      "; check the cluster's name and `url` in [store]"};
  const auto mark = check_etcd_mark(stored->value, options_);
  if (!mark) return mark.error();
  id_ = mark->id;
  const auto number = client_.get(keys_.number());
  if (!number) return number.error();
  last_number_ = from_decimal(number->value);
  return {};
}

result<std::uint64_t> etcd_reader::estimate_size() {
  const auto counted = client_.count(keys_.record());
  if (!counted) return counted.error();
  return counted->keys;
}

result<std::vector<piece>> etcd_reader::next() {
  if (!snapshot_) {
    const auto downloaded = download();
    if (!downloaded) return downloaded.error();
    if (auto taken = take_snapshot((*downloaded)->take_spool()); !taken) return taken.error();
  }
  const std::string prefix = keys_.record();
  std::vector<piece> rows = snapshot_->scan(next_key_, etcd_keys::end_of(prefix));
  if (auto intact = snapshot_->status(); !intact) return intact.error();
  if (!rows.empty()) next_key_ = rows.back().key + '\0';
  for (piece& row : rows) row.key.erase(0, prefix.size());
  return rows;
}

result<std::unique_ptr<etcd_download>> etcd_reader::download() {
  for (int attempt = 1;; ++attempt) {
    // This request moves on to a server that answers, which the watch then uses.
    if (auto reached = client_.get(keys_.mark()); !reached) return reached.error();
    const auto server = next_etcd_server(options_);
    if (!server) return server.error();
    auto copy = std::make_unique<etcd_download>(options_, *server);
    const auto done = copy->run(client_);
    if (done) return copy;
    if (done.error().code() != errc::disconnected) return done.error();
    const std::string reason = done.error().why()->what;
    if (attempt == download_attempts)
      return error{errc::unreachable, reason + "; check etcd's health and load, and try again"};
    if (options_.warn) options_.warn(reason + "; starting the download again");
  }
}

result<void> etcd_reader::take_snapshot(row_spool spool) {
  const store_mark mark = decode_etcd_mark(spool.get(keys_.mark()));
  if (auto intact = spool.status(); !intact) return intact;
  if (mark.id != id_)
    return error{errc::failed, "etcd, prefix " + keys_.prefix() +
                                   ": the store was deleted or restored during the backup"};
  last_number_ = std::max(last_number_, from_decimal(spool.get(keys_.number())));
  for (;;) {
    const std::vector<piece> notes = spool.scan(keys_.note(), etcd_keys::end_of(keys_.note()));
    if (notes.empty()) break;
    for (const piece& note : notes)
      if (auto applied = apply_note(spool, note); !applied) return applied;
  }
  snapshot_ = std::make_unique<row_spool>(std::move(spool));
  return {};
}

/// Does in the spool what `finish_large_change` does in etcd.
result<void> etcd_reader::apply_note(row_spool& spool, const piece& note) const {
  const etcd_note staged = etcd_note::parse(note.value);
  std::string encoded;
  for (std::uint64_t i = 0; i < staged.parts; ++i) {
    const std::string part = spool.get(staged.part_key(i));
    if (part.empty()) break;
    encoded += part;
  }
  const std::uint64_t placed = from_decimal(spool.get(staged.progress_key()));
  if (auto intact = spool.status(); !intact) return intact;
  const auto rows = decode_etcd_rows(encoded);
  if (!rows || placed > rows->size())
    return error{errc::failed, "etcd: the store is damaged: the key " + note.key +
                                   " refers to rows that are missing or unreadable"};
  for (const piece& row : std::span{*rows}.subspan(placed)) {
    if (row.value.empty()) spool.erase(keys_.record(row.key));
    else spool.put(keys_.record(row.key), row.value);
  }
  spool.erase(note.key);
  return {};
}

/// Downloads the shard before the hold, and follows its changes on a thread up to the write of the
/// hold key. Each transaction of a node requires that this key is absent; see `etcd_session`.
class etcd_hold final : public snapshot_hold {
 public:
  explicit etcd_hold(server_options& options)
      : keys_(options.cluster), client_(options), reader_(std::make_unique<etcd_reader>(options)) {}

  result<void> prepare() {
    if (auto opened = reader_->open(); !opened) return opened;
    auto downloaded = reader_->download();
    if (!downloaded) return downloaded.error();
    download_ = std::move(*downloaded);
    follower_ = std::jthread{[this](const std::stop_token& stop) {
      followed_.set_value(download_->follow_until_hold(token_, stop));
    }};
    return {};
  }

  /// Replaces another hold after a while, because its command may have died.
  result<void> begin() override {
    const auto deadline = std::chrono::steady_clock::now() + max_wait;
    for (;; std::this_thread::sleep_for(20ms)) {
      transaction hold;
      if (std::chrono::steady_clock::now() < deadline) hold.compare(keys_.hold(), 0);
      hold.put(keys_.hold(), token_);
      const auto response = client_.post("KV/Txn", hold.text());
      if (!response) return response.error();
      revision_ = revision_in(*response);
      if (has_succeeded(*response)) return {};
    }
  }

  result<std::unique_ptr<snapshot_reader>> end() override {
    const error ended_early{errc::timeout, "etcd: the hold on the writers has ended too early"};
    transaction release;
    release.compare(keys_.hold(), revision_);
    release.get({keys_.mark()});
    release.drop(keys_.hold());
    const auto response = client_.post("KV/Txn", release.text());
    if (!response) return response.error();
    if (!has_succeeded(*response)) return ended_early;
    if (decode_etcd_mark(first_entry(range_in(*response)).value).id != reader_->id())
      return changed_concurrently();
    if (reached_.wait_for(watch_timeout) != std::future_status::ready)
      return error{errc::disconnected, "the watch on etcd did not deliver all changes in time"};
    const auto revision = reached_.get();
    if (!revision) return revision.error();
    if (*revision != revision_) return ended_early;  // a repeated request has written the key twice
    if (auto taken = reader_->take_snapshot(download_->take_spool()); !taken) return taken.error();
    return std::unique_ptr<snapshot_reader>{std::move(reader_)};
  }

 private:
  const etcd_keys keys_;
  const std::string token_ = new_etcd_mark().id;
  etcd_client client_;
  std::unique_ptr<etcd_reader> reader_;
  std::unique_ptr<etcd_download> download_;
  std::uint64_t revision_ = 0;  ///< of the hold key
  std::promise<result<std::uint64_t>> followed_;
  std::future<result<std::uint64_t>> reached_ = followed_.get_future();
  std::jthread follower_;  ///< last, so that it ends before the other members
};

}  // namespace

result<std::unique_ptr<snapshot_hold>> prepare_etcd_hold(server_options& to) {
  auto hold = std::make_unique<etcd_hold>(to);
  if (auto prepared = hold->prepare(); !prepared) return prepared.error();
  return std::unique_ptr<snapshot_hold>{std::move(hold)};
}

result<std::unique_ptr<snapshot_reader>> read_etcd_snapshot(server_options& to) {
  auto reader = std::make_unique<etcd_reader>(to);
  if (auto opened = reader->open(); !opened) return opened.error();
  return std::unique_ptr<snapshot_reader>{std::move(reader)};
}

}  // namespace coppice::store
