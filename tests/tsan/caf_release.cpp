// SPDX-License-Identifier: BSD-3-Clause
#include <caf/abstract_actor.hpp>
#include <caf/actor_control_block.hpp>

// Linked into programs built with ThreadSanitizer, and only there.
//
// The last release of an actor happens after every other use of it: CAF's reference count says so,
// but the two functions that release live in CAF's library, which is not instrumented. Without
// them ThreadSanitizer sees a destructor race with every earlier use. Both are exported, so the
// definitions below, instrumented and exported by the program, replace the library's own for the
// library as well. They do what CAF 0.17 does.
//
// Likewise what an actor of CAF's own is handed by one thread and frees in another, its events and
// its behavior: what orders the two is in the library. Each system has three such actors, and ends
// them when it stops. No handler of ours runs below the functions named here.
extern "C" const char* __tsan_default_suppressions() {
  return "race:caf::intrusive::\n"
         "race:caf::message::~message\n"
         "race:caf::scheduled_actor::\n";
}

// CAF 1.1 releases actors differently: use a library that was built with ThreadSanitizer.
#if CAF_MAJOR_VERSION == 0

namespace caf {

void intrusive_ptr_release_weak(actor_control_block* x) {
  if (x->weak_refs.fetch_sub(1, std::memory_order_acq_rel) == 1) x->block_dtor(x);
}

void intrusive_ptr_release(actor_control_block* x) {
  if (x->strong_refs.fetch_sub(1, std::memory_order_acq_rel) == 1) {
    x->data_dtor(x->get());
    intrusive_ptr_release_weak(x);
  }
}

}  // namespace caf

#endif
