// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/trace_span.hpp>
#include <coppice/supervision/groups/detail/erased_value.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <cstddef>
#include <utility>
#include <vector>

/// Output gate: holds a durable actor's replies and sends until the state they depend on is
/// committed.
namespace coppice::detail {

class deferred_output {
 public:
  deferred_output() noexcept = default;
  deferred_output(const deferred_output&) = delete;
  deferred_output& operator=(const deferred_output&) = delete;
  virtual ~deferred_output() = default;
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  /// Delivers the output. Called once the state is committed.
  virtual void release() noexcept = 0;
  /// Called if the state was not committed. Returns the event to handle again, or null.
  virtual node* take_back() noexcept { return nullptr; }
  /// What `take_back` would return.
  virtual const node* event() const noexcept { return asked(); }
  /// For a reply: its request, and its encoding for the deduplication table. A value is encoded as
  /// 0, the value, and the shape and names of its schema.
  virtual const request* asked() const noexcept { return nullptr; }
  virtual std::vector<std::byte> outcome() const;
  virtual bool succeeded() const noexcept { return false; }  ///< the reply is not an error
  /// Whether the output is still needed after the incarnation that produced it has ended.
  virtual bool outlives() const noexcept { return true; }
  /// Called when the output is dropped although its commit may have succeeded.
  virtual void abandon() noexcept {}

  deferred_output* next = nullptr;
  /// Of its message, if the turn has derived keys from one; else 0. A replay carries it in a
  /// `deferral_tag` with the sender `replay_sender`.
  std::uint64_t local_id = 0;
  static constexpr std::uint64_t replay_sender = 2;
};

/// Delivers nothing, but forces a version check of the record.
class deferred_check final : public deferred_output {
 public:
  void release() noexcept override {}
};

/// An owning list of deferred output, oldest first.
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
  bool has_one_way_event() const noexcept;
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
  /// Empties the list, and returns the items that outlive their incarnation. The attempt timeouts
  /// of their deliveries do not run while they wait for the next one.
  output_list left_behind() noexcept;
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

/// A one-way message that waits for its commit, or an event whose turn was aborted.
class deferred_event final : public deferred_output {
 public:
  deferred_event(core& home, node* event) noexcept : home_(home), event_(event) {}
  ~deferred_event() override;
  void release() noexcept override { destroy(std::exchange(event_, nullptr)); }
  node* take_back() noexcept override { return std::exchange(event_, nullptr); }
  const node* event() const noexcept override { return event_; }
  const request* asked() const noexcept override;
  bool succeeded() const noexcept override { return true; }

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
    if (trace_span* const span = span_of(*x)) span->mark_sent();
    if (x->type->kind == node_kind::request) to_->ask(static_cast<request*>(x));
    else to_->send(x);
  }
  /// A request is dropped: its sender no longer waits, and it would keep the sender's memory alive.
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

/// `deferred_output::outcome` of an ask with another reply.
std::vector<std::byte> value_outcome(erased_value reply, const schema& own);

/// The part of a `deferred_reply` that does not depend on its type.
class deferred_reply_base : public deferred_output {
 public:
  ~deferred_reply_base() override;
  node* take_back() noexcept override;
  const request* asked() const noexcept override;

 protected:
  explicit deferred_reply_base(request* x) noexcept : x_(x) {}

  request* x_;
};

/// A reply, together with the request node that will carry it.
template <class E>
class deferred_reply final : public deferred_reply_base {
 public:
  /// Takes a reference, because a move that threw in the caller would leave `x` without an owner.
  template <class Outcome>
  deferred_reply(request_node<E>* x, Outcome&& outcome) noexcept
      : deferred_reply_base(x), outcome_(std::forward<Outcome>(outcome)) {}
  void release() noexcept override {
    answer_with<E>(static_cast<request_node<E>*>(take_back()), std::move(outcome_));
  }
  bool succeeded() const noexcept override { return outcome_.has_value(); }
  std::vector<std::byte> outcome() const override {
    if (!outcome_) return failed_outcome(outcome_.error());
    if constexpr (wire_name<E>().empty()) return deferred_output::outcome();
    else return value_outcome(erased_value{*outcome_}, schema_of<typename E::reply>());
  }

 private:
  result<typename E::reply> outcome_;
};

/// The reply to a duplicate request, as stored in the record.
class deferred_stored_reply final : public deferred_output {
 public:
  /// `own`: the schema of the reply in this build; null: the reply is `done`.
  deferred_stored_reply(request* x, std::vector<std::byte> bytes, const schema* own) noexcept
      : x_(x), bytes_(std::move(bytes)), own_(own) {}
  ~deferred_stored_reply() override;
  void release() noexcept override;
  node* take_back() noexcept override { return std::exchange(x_, nullptr); }
  const node* event() const noexcept override { return x_; }

 private:
  request* x_;
  const std::vector<std::byte> bytes_;
  const schema* const own_;
};

}  // namespace coppice::detail
