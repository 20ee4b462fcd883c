// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/ask.hpp>
#include <coppice/supervision/groups/detail/erased_value.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <memory>

/// The state of a durable or in-memory actor, for code that does not know its type.
namespace coppice::detail {

/// Encodes and decodes one actor's state.
struct state_codec {
  void* state;
  void (*encode)(const void* state, writer& to);
  bool (*decode)(void* state, reader& from);
  /// Decodes into a temporary state.
  bool (*try_decode)(reader& from);
  const schema& own;
  bool allows_stale_reads;  ///< a request may ask for the committed state
  void (*reset)(void* state) = nullptr;  ///< to its default value
  ref_port* refs = nullptr;  ///< of a transfer; null: the state is in the store
};

/// A state's type, for code that has no actor.
struct state_type {
  const schema* own = nullptr;
  /// Decodes a state and encodes it again. False: it cannot be decoded.
  bool (*recode)(reader& from, writer& to) = nullptr;
  bool (*try_decode)(reader& from) = nullptr;  ///< as in `state_codec`
};

template <class State>
bool try_decode_state(reader& from) {
  const scoped_delete<State> state{new State()};
  return detail::decode(from, *state.object);
}

template <class State>
state_codec codec_for(State& state, bool allows_stale_reads) {
  return {&state,
          &encode_erased<State>,
          [](void* x, reader& from) { return detail::decode(from, *static_cast<State*>(x)); },
          &try_decode_state<State>,
          schema_of<State>(),
          allows_stale_reads,
          [](void* x) noexcept {
            std::destroy_at(static_cast<State*>(x));
            ::new (x) State();
          }};
}

template <class State>
state_type state_type_of() {
  return {&schema_of<State>(),
          [](reader& from, writer& to) {
            const scoped_delete<State> state{new State()};
            if (!detail::decode(from, *state.object)) return false;
            detail::encode(to, *state.object);
            return true;
          },
          &try_decode_state<State>};
}

}  // namespace coppice::detail
