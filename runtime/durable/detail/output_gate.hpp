// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/codec/codec.hpp>

#include <cstddef>
#include <utility>
#include <vector>

/// What an actor that keeps its state has said and done, until the state that it rests on is on the
/// disk.
namespace coppice::detail {

class deferred_output {
 public:
  deferred_output() noexcept = default;
  deferred_output(const deferred_output&) = delete;
  deferred_output& operator=(const deferred_output&) = delete;
  virtual ~deferred_output() = default;
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  /// The state is on the disk: it takes effect.
  virtual void release() noexcept = 0;
  /// The state is not: the event that has to be handled again, or null.
  virtual node* take_back() noexcept { return nullptr; }
  /// Of an answer: to what, and its bytes for a record.
  virtual const request* asked() const noexcept { return nullptr; }
  virtual std::vector<std::byte> outcome() const { return {}; }
  virtual bool well() const noexcept { return false; }  ///< it is no error
  /// Whether it means anything once the incarnation that has said it is over.
  virtual bool outlives() const noexcept { return true; }
  /// It is dropped although its commit may have succeeded.
  virtual void abandon() noexcept {}

  deferred_output* next = nullptr;
};

/// Says nothing; but the record is confirmed for it.
class deferred_check final : public deferred_output {
 public:
  void release() noexcept override {}
};

/// Owns what it holds, oldest first.
class output_list {
 public:
  output_list() noexcept = default;
  output_list(output_list&& other) noexcept
      : first_(std::exchange(other.first_, nullptr)), last_(std::exchange(other.last_, nullptr)) {}
  output_list& operator=(output_list&& other) noexcept {
    std::swap(first_, other.first_);
    std::swap(last_, other.last_);
    return *this;
  }
  ~output_list() {
    while (deferred_output* x = pop()) delete x;
  }

  bool empty() const noexcept { return !first_; }
  void add(deferred_output* x) noexcept {
    x->next = nullptr;
    (last_ ? last_->next : first_) = x;
    last_ = x;
  }
  void add(output_list&& later) noexcept {
    if (later.empty()) return;
    (last_ ? last_->next : first_) = later.first_;
    last_ = later.last_;
    later.first_ = later.last_ = nullptr;
  }
  deferred_output* pop() noexcept {
    deferred_output* const x = first_;
    if (x && !(first_ = x->next)) last_ = nullptr;
    return x;
  }
  /// Without what does not outlive its incarnation.
  output_list left_behind() noexcept {
    output_list kept;
    while (deferred_output* x = pop()) {
      if (x->outlives()) kept.add(x);
      else delete x;
    }
    return kept;
  }
  void release_all() noexcept {
    while (deferred_output* x = pop()) {
      x->release();
      delete x;
    }
  }

 private:
  deferred_output* first_ = nullptr;
  deferred_output* last_ = nullptr;
};

/// An event without an answer that has changed the state, or one whose turn was given up.
class deferred_event final : public deferred_output {
 public:
  deferred_event(core& home, node* event) noexcept : home_(home), event_(event) {}
  ~deferred_event() override;
  void release() noexcept override { destroy(std::exchange(event_, nullptr)); }
  node* take_back() noexcept override { return std::exchange(event_, nullptr); }

 private:
  core& home_;
  node* event_;
};

/// An event or a request for another actor.
class deferred_send final : public deferred_output {
 public:
  deferred_send(cell_ptr to, node* x) noexcept : to_(std::move(to)), x_(x) {}
  ~deferred_send() override;
  void release() noexcept override {
    node* const x = std::exchange(x_, nullptr);
    if (x->type->kind == node_kind::request) to_->ask(static_cast<request*>(x));
    else to_->send(x);
  }
  /// Nobody waits for an answer any more; and a request keeps its asker's memory.
  bool outlives() const noexcept override { return x_->type->kind != node_kind::request; }
  void abandon() noexcept override;

 private:
  cell_ptr to_;
  node* x_;
};

/// `deferred_output::outcome` of an ask whose reply is `done`.
std::vector<std::byte> success_outcome();
/// `deferred_output::outcome` of an ask that has failed.
std::vector<std::byte> failed_outcome(const error& why);

/// An answer, beside the request that it will become.
template <class E>
class deferred_reply final : public deferred_output {
 public:
  deferred_reply(request_node<E>* x, result<typename E::reply> outcome) noexcept
      : x_(x), outcome_(std::move(outcome)) {}
  ~deferred_reply() override {
    if (x_)
      answer_failed(x_, errc::crashed,
                    make_cause("the actor has ended before its state was on the disk"));
  }
  void release() noexcept override {
    answer_with<E>(std::exchange(x_, nullptr), std::move(outcome_));
  }
  node* take_back() noexcept override { return std::exchange(x_, nullptr); }
  const request* asked() const noexcept override { return x_; }
  bool well() const noexcept override { return outcome_.has_value(); }
  std::vector<std::byte> outcome() const override {
    if (!outcome_) return failed_outcome(outcome_.error());
    if constexpr (wire_name<E>().empty()) {
      return {};
    } else {
      std::vector<std::byte> bytes;
      writer to{bytes};
      to.unsigned_integer(0);
      encode(to, *outcome_);
      if (!to.ok()) return failed_outcome(error{errc::unanswered, to.failure()});
      return bytes;
    }
  }

 private:
  request_node<E>* x_;
  result<typename E::reply> outcome_;
};

/// The answer to an ask that had been executed before: its bytes, as a record has kept them.
class deferred_stored_reply final : public deferred_output {
 public:
  deferred_stored_reply(request* x, std::vector<std::byte> bytes) noexcept
      : x_(x), bytes_(std::move(bytes)) {}
  ~deferred_stored_reply() override;
  void release() noexcept override;
  node* take_back() noexcept override { return std::exchange(x_, nullptr); }

 private:
  request* x_;
  const std::vector<std::byte> bytes_;
};

}  // namespace coppice::detail
