// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/actor_key.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/key_id_private.hpp>

namespace coppice {

std::string actor_key(const actor_base& self) {
  const detail::cell& own = detail::cell_of::get(self);
  if (!own.parent() || !own.parent()->type().keyed)
    throw bad_result{error{errc::invalid,
                           "actor_key is only for the actors of a keyed group: add this actor with "
                           "children::keyed, or pass the key to its constructor",
                           own.path()}};
  return detail::key_of_actor(own);
}

}  // namespace coppice
