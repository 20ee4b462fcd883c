// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <variant>
#include <vector>

/// What a node and the process of an isolated replica send each other. Both run the same build, so
/// the format has no version. See docs/internals/processes.md.
namespace coppice::detail {

struct cause_link {
  std::string what{}, where{};
  std::uint32_t incarnation = 0;
  std::uint8_t kind = 0;
};
std::vector<cause_link> links_of(const cause_ptr& chain);
cause_ptr chain_of(const std::vector<cause_link>& links);

namespace frames {

/// Followed by the constructor's arguments.
struct start {
  std::string group{}, id{};
  std::uint32_t incarnation = 0;
  bool own_thread = false;
  std::uint32_t shutdown_ms = 0;
};
/// The actor's constructor has returned, and its `started()` is about to run.
struct constructed {};
struct ready {};
/// From the node, a request to stop. From the process, the actor's end.
struct end {
  exit_reason::kind kind{};
  std::vector<cause_link> causes{};
};
/// Followed by the event, unless it is a credit or a timer.
struct message {
  std::uint64_t id = 0;
  node_kind kind{};
  std::uint32_t event = 0;  ///< in the `event_table`
  std::string trace{};
  tick until = 0;
  timer_key timer{};
 // Only from the process:
  std::uint64_t target = 0;
  bool held = false;
};
/// Followed by the reply, if there is one.
struct outcome {
  std::uint64_t id = 0;
  errc code{};
  request_stage stage{};
  std::vector<cause_link> causes{};
};
/// A handler has returned or suspended without a reply.
struct turn_end {
  std::uint64_t id = 0;
  bool is_suspended = false;
};
/// The process has dropped a ref that it had received so many times.
struct release {
  std::uint64_t handle = 0, times = 0;
};
struct log_entry {
  using value = std::variant<std::string, bool, std::int64_t, std::uint64_t, float, double,
                             log_field::milliseconds>;
  log_level level{};
  std::string text{}, trace{};
  std::vector<std::pair<std::string, value>> fields{};
};
struct readiness {
  bool is_ready = true;
  std::string why{};
};
struct label {
  std::string text{};
};
struct dead_letters {
  dead_letter_reason why{};
  std::uint16_t count = 0;
};
struct metrics {
  std::vector<metric_reading> all{};
};
/// The process has noticed that it exceeds a limit.
struct over_limit {
  bool is_stalled = false;  ///< otherwise it is the memory
};

using head = std::variant<start, ready, end, message, outcome, turn_end, release, log_entry,
                          readiness, dead_letters, metrics, over_limit, label, constructed>;

}  // namespace frames

inline constexpr std::size_t max_frame_bytes = std::size_t{256} << 20;
inline constexpr std::uint64_t own_handle = 0;  ///< the replica's ref to itself

using frame_bytes = std::vector<std::byte>;
/// A length, the head, and what `body` writes.
result<frame_bytes> make_frame(const frames::head& head, ref_port* refs = nullptr,
                               const std::function<void(writer&)>& body = {});

/// Reassembles frames. Pure.
class frame_reader {
 public:
  /// False: the frame makes no sense.
  using receiver = std::function<bool(const frames::head&, reader& body)>;

  frame_reader(ref_port& refs, receiver to) : refs_(refs), to_(std::move(to)) {}
  /// False: the stream is damaged, and is ignored from there on.
  bool add(std::span<const std::byte> bytes);

 private:
  ref_port& refs_;
  const receiver to_;
  frame_bytes pending_;
  bool is_intact_ = true;
};

/// For the answered request `x`. `codec` is null for a credit.
result<frame_bytes> outcome_frame(std::uint64_t id, const request& x, const wire_type* codec,
                                  ref_port& refs);
/// Takes the place of an outcome that cannot be sent.
frame_bytes unsent_outcome_frame(std::uint64_t id, const error& why);
/// Answers `x`. False: the frame is damaged, and the caller keeps `x`.
bool apply_outcome(const frames::outcome& head, reader& body, request* x, const wire_type* codec);
/// Fails a request that has not run. A one-way message becomes a dead letter.
void refuse_message(const cell& receiver, node* x, const error& why);
/// The context that a frame carries, as a span that has not begun; none for the empty text.
owned_span span_from(core& home, const std::string& trace);

struct node_deleter {
  void operator()(node* x) const noexcept { destroy(x); }
};
using owned_request = std::unique_ptr<request, node_deleter>;

/// Has `f(owned_request)` called with the answer to `x`, on any thread.
template <class F>
void on_answer(request& x, F f) {
  struct sink final : answer_sink {
    explicit sink(F&& given) : then(std::move(given)) {}
    void answered(request* r) noexcept override {
      then(owned_request{r});
      delete this;
    }
    F then;
  };
  x.from(new sink{std::move(f)});
}

}  // namespace coppice::detail
