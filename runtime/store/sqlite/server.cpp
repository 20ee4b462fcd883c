// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/server_private.hpp>

#include <coppice/runtime/store/batch_queue_private.hpp>
#include <coppice/runtime/store/rewind_detector_private.hpp>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

namespace coppice::store {

using namespace std::chrono_literals;

namespace {

/// A cluster has up to 256 nodes, and each may briefly have two connections while it restarts.
constexpr std::size_t max_connections = 1'000;
/// For each client. Further batches stay in its connection's buffer.
constexpr std::uint32_t max_batches_in_flight = 8;
constexpr auto idle_poll = 1'000ms, work_poll = 10ms;
constexpr int missing_file_poll_ms = 100;
/// About a second of work for a slow disk, and far below the maximum message size.
constexpr std::size_t max_reply_bytes = std::size_t{16} << 20;

bool has_writes(std::span<const change> all) {
  return std::any_of(all.begin(), all.end(), [](const change& c) { return !c.confirms; });
}

/// `group_commit` counts callers, and a commit marker has none.
std::size_t callers_of(std::span<const change> all) {
  return static_cast<std::size_t>(std::count_if(
      all.begin(), all.end(), [](const change& c) { return c.key != commit_marker_prefix; }));
}

std::size_t reply_bytes(const record& r) {
  std::size_t bytes = r.value.size() + row_overhead_bytes;
  for (const piece& p : r.rows) bytes += p.key.size() + p.value.size() + row_overhead_bytes;
  return bytes;
}

void poll_for(std::vector<pollfd>& all, std::chrono::nanoseconds timeout) {
  const timespec limit{timeout / 1s, (timeout % 1s).count()};
  ::ppoll(all.data(), all.size(), &limit, nullptr);
}

}  // namespace

server::server(std::unique_ptr<sqlite_file> file, int listening)
    : file_(std::move(file)), listening_(listening) {}
server::~server() { ::close(listening_); }

result<void> server::run(int stop) {
  for (;;) {
    auto ended = serve(stop);
    if (ended || ended.error().code() != errc::unreachable) return ended;
    // Nodes send unanswered requests again when they have reconnected.
    nodes_.clear();
    if (!wait_for_file(stop, ended.error())) return {};
    log(file_->path() + ": the store file is back in place; serving again");
  }
}

/// Returns false if the server is to stop.
bool server::wait_for_file(int stop, error why) {
  for (std::string logged;;) {
    heartbeat();
    if (logged != why.why()->what) {
      logged = why.why()->what;
      log("error: " + logged);
    }
    for (std::size_t i = 0; i < max_connections; ++i)
      if (!unique_fd{::accept4(listening_, nullptr, nullptr, SOCK_CLOEXEC)}) break;
    pollfd stopped{stop, POLLIN, 0};
    if (::poll(&stopped, 1, missing_file_poll_ms) > 0) return false;
    const auto in_place = file_->check();
    if (in_place) return true;
    why = in_place.error();
  }
}

result<void> server::serve(int stop) {
  std::vector<pollfd> all;
  for (;;) {
    heartbeat();
    if (auto in_place = file_->check(); !in_place) return in_place;
    // Includes requests that arrived while the last reply was written.
    if (auto status = read_requests(); !status) return status;
    all.assign({{stop, POLLIN, 0}, {listening_, POLLIN, 0}});
    for (const auto& n : nodes_)
      all.push_back({n->line.socket(),
                     static_cast<short>(POLLIN | (n->line.has_more_to_write() ? POLLOUT : 0)), 0});
    const bool has_work = file_->shrink() || sweeper_.is_deleting();
    poll_for(all, time_until_transaction().value_or(has_work ? work_poll : idle_poll));
    sweeper_.run(*file_, std::chrono::steady_clock::now(), std::chrono::steady_clock::now);
    if (all[0].revents) return {};
    if (all[1].revents) accept_node();
    for (std::size_t i = 2; i < all.size(); ++i)
      if (all[i].revents) {
        nodes_[i - 2]->line.send();
        nodes_[i - 2]->line.receive();
      }
    if (auto status = read_requests(); !status) return status;
    std::erase_if(nodes_, [](const auto& n) { return !n->line.is_open(); });
    if (time_until_transaction() == 0s)
      if (auto written = answer_all(); !written) return written;
  }
}

result<void> server::read_requests() {
  for (const auto& n : nodes_)
    if (auto status = read_request(*n); !status) return status;
  return {};
}

void server::accept_node() {
  const int one = ::accept4(listening_, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (one < 0) return;
  nodes_.push_back(std::make_unique<node>());
  nodes_.back()->line = framed_connection{one};
  if (nodes_.size() > max_connections) nodes_.back()->line.close();
}

/// Fails if the file cannot be used.
result<void> server::read_request(node& n) {
  // The client closes the connection when it has read the refusal.
  for (batch ignored; n.is_refused && n.line.get(ignored);) ignored = {};
  if (hello who; !n.is_refused && !n.greeted && n.line.get(who)) {
    if (who.protocol != protocol) {
      // A node of protocol 1 ignores the version, but reports the failure of its first read.
      n.line.put(welcome{protocol, 0, file_->id()});
      n.line.put(outcome{static_cast<std::uint8_t>(errc::unreachable),
                         other_protocol_text(socket_of(file_->path()))});
      n.line.send();
      n.is_refused = true;
      return {};
    }
    const auto number = file_->take_number();
    if (!number) return number.error();
    n.greeted = true;
    n.line.put(welcome{protocol, *number, file_->id(), max_batches_in_flight});
    n.line.send();
  }
  // Backpressure: read no further request until the last reply has been sent.
  if (!n.greeted || n.line.has_more_to_write()) return {};
  for (batch next; n.asked.size() < max_batches_in_flight && n.line.get(next); next = {})
    n.asked.push_back(std::move(next));
  return {};
}

std::size_t server::waiting_changes() const {
  std::size_t changes = 0;
  for (const auto& n : nodes_)
    for (const batch& b : n->asked) changes += callers_of(b.changes);
  return changes;
}

/// Empty if no batch is waiting. Only batches that need a flush anyway wait for others.
std::optional<std::chrono::steady_clock::duration> server::time_until_transaction() const {
  bool any = false, writes = false;
  for (const auto& n : nodes_) {
    if (n->asked.size() == max_batches_in_flight) return 0s;
    for (const batch& b : n->asked) {
      any = true;
      writes = writes || has_writes(b.changes);
    }
  }
  if (!any) return std::nullopt;
  if (!writes) return 0s;
  const std::size_t changes = waiting_changes();
  const auto now = std::chrono::steady_clock::now();
  return std::max(group_commit_.time_to_wait(changes, now),
                  group_commit_.time_to_fill(changes, now));
}

/// Writes the waiting changes of all nodes in one transaction, up to a size limit.
result<void> server::answer_all() {
  std::vector<change> all;
  std::vector<node*> included;
  std::size_t bytes = 0;
  for (const auto& n : nodes_) {
    if (n->asked.empty() || bytes > max_reply_bytes) continue;
    included.push_back(n.get());
    for (batch& b : n->asked)
      for (change& c : b.changes) {
        bytes += c.bytes();
        all.push_back(std::move(c));
      }
  }
  const auto began = std::chrono::steady_clock::now();
  const auto done = write_what_fits(*file_, all);
  if (!done) return done.error();
  const bool flushed = has_writes(all);
  // What has arrived before the replies leave comes from other callers.
  if (flushed)
    for (const auto& n : nodes_) n->line.receive();
  std::span<const written> versions{*done};
  for (node* n : included)
    if (auto in_place = answer(*n, versions); !in_place) return in_place;
  if (!flushed) return {};
  if (auto status = read_requests(); !status) return status;
  group_commit_.on_commit(callers_of(all), waiting_changes(), began,
                          std::chrono::steady_clock::now());
  return {};
}

/// Answers the node's batches, and removes the results of their changes from `versions`.
result<void> server::answer(node& n, std::span<const written>& versions) {
  std::size_t bytes_read = 0;
  for (const batch& b : std::exchange(n.asked, {})) {
    outcome o;
    const auto own = versions.first(b.changes.size());
    o.changes.assign(own.begin(), own.end());
    versions = versions.subspan(own.size());
    if (auto in_place = read(b, o, bytes_read); !in_place) return in_place;
    n.line.put(o);
  }
  n.line.send();
  return {};
}

/// Performs as many reads as fit into a node's replies, which have `bytes` so far. The client sends
/// the others again.
result<void> server::read(const batch& b, outcome& o, std::size_t& bytes) {
  for (const look& l : b.looks) {
    if (bytes > max_reply_bytes) break;
    auto found = file_->read(l);
    if (found) add_epoch(*file_, l, *found);
    const std::size_t size = found ? reply_bytes(*found) : 0;
    // Only a single process can have written such a record.
    if (size > framed_connection::max_payload_bytes)
      found = error{errc::invalid, "a record of " + std::to_string(size) +
                                       " bytes is too large for a reply of the store process"};
    if (!found) {
      if (found.error().code() == errc::unreachable) return found.error();
      o.code = static_cast<std::uint8_t>(found.error().code());
      o.why = found.error().why()->what;
      break;
    }
    if (bytes > 0 && bytes + size > max_reply_bytes) break;
    bytes += size;
    o.looks.push_back(std::move(*found));
  }
  return {};
}

}  // namespace coppice::store
