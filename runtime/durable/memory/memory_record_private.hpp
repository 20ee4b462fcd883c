// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/memory/checkpoint_state_private.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/supervision/groups/memory_states_private.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

/// The state of an `in_memory` actor as bytes: a durable actor's record, with a header. See
/// docs/internals/formats.md.
namespace coppice::detail {

// These two are stored: fields are appended.
struct stored_timer {
  std::string name{};
  std::int64_t due = 0;  ///< in milliseconds: since 1970 in the store, and from now in a transfer
  std::int64_t period = 0;
  std::string event{}, shape{}, names{};
  std::vector<std::byte> fields{};
};
struct memory_header {
  std::uint64_t id = 0;  ///< of the checkpoint
  std::uint64_t recoveries = 0;
  std::uint32_t reach = 0;  ///< of its node; see `memory_host`
  std::vector<stored_timer> timers{};
  std::string node{};  ///< its writer
};

/// What a transfer carries.
struct packed_state {
  memory_header header{};
  std::string record{};  ///< without the header; empty: the key has only timers
  checkpoint_lineage lineage{};
  removed_fields removed{};  ///< those that the sender has only preserved
};

/// Encodes and decodes on the thread of `here`. `refs`: of a transfer; null for the store.
struct memory_codec {
  const memory_class& of;
  const cell& here;
  ref_port* refs = nullptr;

  /// Adds the recoveries and the timers.
  memory_header header_of(const state_view& state, memory_header base = {}) const;
  /// `state` has an object. `header`: as text; empty for none.
  result<std::string> record_of(const state_view& state, std::string header = {}) const;
  /// A timer that this build cannot read becomes a dead letter.
  result<std::unique_ptr<kept_state>> decode(const stored_record& record,
                                             const memory_header& header) const;
};

/// The states of a group without checkpoints, on a node.
class packed_states : public memory_states {
 public:
  using memory_states::memory_states;

 protected:
  result<std::vector<std::byte>> encode(memory_place& place, const state_view& state,
                                        ref_port& refs) final;
  result<void> decode(const std::string& key, std::span<const std::byte> bytes, ref_port& refs,
                      bool is_taken) final;

  virtual checkpoint_lineage on_packed(memory_place&, bool /*has_object*/) { return {}; }
  /// Whether the state of another instance replaces the one that this node has.
  virtual bool prefers(const std::string& key, packed_state& other);
  virtual void on_unpacked(const std::shared_ptr<memory_place>&, packed_state&&) {}
};

}  // namespace coppice::detail
