// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "intruder.hpp"
#include "sanitizer.hpp"

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/wire/certificates.hpp>

#include <doctest/doctest.h>

#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <thread>
#include <variant>
#include <vector>

/// A small cluster that is attacked, and those in it who must not notice.
namespace local {

using handle = intruder::handle;

struct left {
  int pieces = 0;
};
struct take {
  static constexpr std::string_view name = "test.take";
  int pieces = 0;
  using reply = left;
};
/// With something for each kind of bomb.
struct parcel {
  static constexpr std::string_view name = "test.parcel";
  std::vector<std::vector<std::string>> contents{};
  std::variant<int, std::string> sign{};
  std::map<std::string, int> counts{};
};

class store : public coppice::actor<take, parcel> {
 public:
  left on(const take& t) { return {stock_ -= t.pieces}; }
  void on(const parcel&) {}

 private:
  int stock_ = 1'000'000'000;
};

/// Of the nodes and of the intruder, who lives in the same process.
inline std::uint64_t memory_in_use() {
  if (has_sanitizer_allocator()) return __sanitizer_get_current_allocated_bytes();
  std::ifstream statm{"/proc/self/statm"};
  std::uint64_t all = 0, resident = 0;
  statm >> all >> resident;
  return resident * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

inline std::size_t open_descriptors() {
  const std::filesystem::directory_iterator all{"/proc/self/fd"};
  return static_cast<std::size_t>(std::distance(begin(all), end(all)));
}

struct options {
  bool tls = false;
  std::uint32_t lines_per_second = 1'000;
  std::chrono::milliseconds timeout = 5s;  ///< with handshakes
  /// What hangs shows, and a machine under load does not.
  std::chrono::milliseconds unreachable_after = 10s;
};

/// `alpha`, which is attacked, and `beta`, which must not notice; `gamma` is in the configuration.
class town {
 public:
  explicit town(options o = {}) : options_(o) {
    if (o.tls) {
      REQUIRE(coppice::wire::create_authority(home_.path, "test"));
      for (const char* name : {"alpha", "beta", "gamma"})
        REQUIRE(coppice::wire::issue_certificate(home_.path, name));
    }
    for (const char* name : {"alpha", "beta", "gamma"})
      entries_.push_back({name, "", {}, "unix:" + (home_.path / name).string(), ""});
    entries_[0].address = "127.0.0.1:0";
    alpha = make("alpha");
    alpha->shell().start().value();
    entries_[0].address = address = alpha->shell().listens_at();
    alpha->system->spawn<store>({.id = "store"});
  }

  /// The other good one: a passer-by that asks from now on, and is asked.
  void open_beta() {
    beta = make("beta");
    beta->system->spawn<store>({.id = "store"});
    beta->shell().start().value();
    there_ = alpha->cluster->find<take>("beta:/store", 20s).value();
    back_ = beta->cluster->find<take>("alpha:/store", 20s).value();
  }
  std::unique_ptr<node> make(const std::string& name) {
    return std::make_unique<node>(
        entries_, name,
        [this](coppice::cluster_options& x) {
          x.lines_per_second = options_.lines_per_second;
          x.limits.message_bytes = std::size_t{1} << 20;
          x.limits.remote_addresses = 4'096;
          x.limits.pending_asks = 1'000;
          x.limits.handshake_deadline = options_.timeout;
          x.limits.session_limit = options_.unreachable_after;
          x.liveness = {.suspect_after = options_.unreachable_after / 2,
                        .unreachable_after = options_.unreachable_after};
        },
        [this, name](coppice::wire::socket_options& x) { x = sockets(name); });
  }
  coppice::wire::socket_options sockets(const std::string& name) const {
    coppice::wire::socket_options x;
    x.cluster = "test";
    x.node = name;
    x.handshake_deadline = options_.timeout;
    x.tls.insecure = !options_.tls;
    if (!options_.tls) return x;
    x.tls.ca = home_.path / "ca.crt";
    x.tls.certificate = home_.path / (name + ".crt");
    x.tls.key = home_.path / (name + ".key");
    return x;
  }
  std::unique_ptr<intruder> enter() const {
    return std::make_unique<intruder>(sockets("gamma"), address);
  }

  /// Lines of alpha's log about these words.
  std::vector<std::string> said(std::string_view words) const {
    std::vector<std::string> lines;
    std::lock_guard lock{alpha->guard};
    for (const std::string& line : alpha->log)
      if (line.find(words) != std::string::npos) lines.push_back(line);
    return lines;
  }
  /// What was wrong, and who did it: from where, and as which node.
  bool named(const std::string& whose, const std::string& what) const {
    return eventually([&] {
      for (const std::string& line : said(what))
        if (line.find("127.0.0.1:") != std::string::npos && line.find(whose) != std::string::npos)
          return true;
      return false;
    });
  }
  void forget_log() const {
    std::lock_guard lock{alpha->guard};
    alpha->log.clear();
  }

  /// Both good nodes answer each other, over the session that they have had from the start. If
  /// not, what is wrong.
  std::string disturbance() const {
    for (const auto& r :
         {alpha->outside().ask(there_, take{1}, 20s), beta->outside().ask(back_, take{1}, 20s)})
      if (!r) return std::string{r.error().message()};
    const auto t = beta->cluster->traffic();
    if (t.sessions_begun != 1 || t.sessions_ended != 0 || t.reconnects != 0)
      return std::to_string(t.sessions_begun) + " sessions, " + std::to_string(t.reconnects) +
             " reconnects";
    for (const auto* n : {alpha.get(), beta.get()})
      for (const coppice::member& m : n->cluster->members())
        if (m.name != "gamma" && m.opinion != coppice::opinion::up)
          return m.name + " is " + std::string{coppice::name(m.opinion)} + ": " + m.reason;
    return {};
  }

  std::string address;
  std::unique_ptr<node> alpha, beta;

 private:
  friend class passers_by;
  const options options_;
  folder home_;
  std::vector<coppice::cluster_options::entry> entries_;
  coppice::ref<take> there_, back_;
};

/// Asks between the good nodes while its owner does bad things, and looks at the memory.
class passers_by {
 public:
  explicit passers_by(const town& in)
      : town_(in), before_(memory_in_use()), asks_([this] {
          do {
            const std::string wrong = town_.disturbance();
            if (!wrong.empty() && disturbed_.empty()) disturbed_ = wrong;
            most_ = std::max(most_, memory_in_use());
            std::this_thread::sleep_for(2ms);
          } while (!over_);
        }) {}
  ~passers_by() {
    over_ = true;
    asks_.join();
    CHECK(disturbed_ == "");
    INFO("grown by " << (most_ - std::min(most_, before_)) / 1'024 << " KiB");
    CHECK(most_ < before_ + permitted);
  }

  static constexpr std::uint64_t permitted = std::uint64_t{64} << 20;

 private:
  const town& town_;
  const std::uint64_t before_;
  std::atomic<bool> over_{false};
  // Of the thread.
  std::string disturbed_;
  std::uint64_t most_ = 0;
  std::thread asks_;
};

inline bytes hello_frame(const std::function<void(coppice::wire::hello&)>& change) {
  coppice::wire::hello h;
  h.newest = h.oldest = coppice::detail::protocol_version;
  h.cluster = "test";
  h.from = "gamma";
  h.to = "alpha";
  h.incarnation = {9, 9};
  change(h);
  return coppice::wire::write(h);
}

inline bytes frame(frame_kind kind, const bytes& payload = {}) {
  return coppice::wire::whole_frame(kind, payload);
}

/// An actor of the intruder's, by no handle.
inline void put_ref(coppice::detail::writer& to, std::uint64_t number, std::string_view path) {
  to.array(5);
  to.unsigned_integer(0);
  to.unsigned_integer(0);
  to.unsigned_integer(number);
  to.text(path);
  to.boolean(false);
}
inline void put_reason(coppice::detail::writer& to, coppice::exit_reason::kind what) {
  to.unsigned_integer(static_cast<std::uint64_t>(what));
  to.array(0);
}

}  // namespace local
