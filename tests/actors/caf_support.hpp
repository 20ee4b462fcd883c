// SPDX-License-Identifier: BSD-3-Clause
#pragma once

// All of CAF, for tests that run with each supported version.

#include <caf/all.hpp>

#if CAF_MAJOR_VERSION >= 1

// The tests use the functions that both versions have, and CAF 1.1 deprecates several of them.
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

namespace tools {

/// The first type id of each test file's block. The blocks of one program must not overlap.
constexpr caf::type_id_t interop_type_ids = caf::first_custom_type_id;
constexpr caf::type_id_t dead_letters_type_ids = interop_type_ids + 100;
constexpr caf::type_id_t caf_page_type_ids = interop_type_ids + 200;

/// As a global variable, registers a block of type ids before the first system starts.
template <class Block>
struct caf_type_registration {
  caf_type_registration() { caf::init_global_meta_objects<Block>(); }
};

}  // namespace tools

#endif
