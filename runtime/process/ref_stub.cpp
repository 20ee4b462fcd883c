// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/ref_stub_private.hpp>

namespace coppice::detail {

namespace {

/// The stub of the group is also the actor's parent.
class ref_stub : public actor<> {
 public:
  explicit ref_stub(const stub_target&) {}
  void child_report(control_node& report) { target_of_stub(*cell_)->guest->on_report(report); }
};

using stub_factory = factory<ref_stub, stub_target>;

const stub_target& target_in(const void* made_by) {
  return argument_at<0>(static_cast<const stub_factory*>(made_by)->arguments);
}

void redirect_to_node(const cell& stub, node* x) {
  const stub_target& target = target_in(stub.arguments());
  target.guest->forward(stub, target.handle, x);
}

void refuse_relation(void*, control_node& c) {
  if (c.from && c.what != control::unlink && !c.flag)
    c.from->kill(exit_reason::failed(
        "an isolated actor cannot use `link` or `exit`: send a message instead"));
}

constexpr proxy_type stub_rules{[](const void* made_by) { return target_in(made_by).path; },
                                &refuse_relation};

constexpr actor_type stub_type = [] {
  actor_type t = describe<ref_stub>();
  t.name = "proxy";
  t.proxy = &stub_rules;
  t.redirect = &redirect_to_node;
  t.dispatch = [](void*, node* credit, cell& here) {
    here.detach_in_hand();
    redirect_to_node(here, credit);
    return dispatch_result::kept;
  };
  return t;
}();

}  // namespace

cell_ptr make_stub(core& home, stub_target target) {
  stub_factory made_by{{std::move(target)}};
  cell_ptr x = make_cell(home, stub_type, {&factory_type_of<ref_stub, stub_target>, &made_by},
                         "proxy", {.capacity = 0}, nullptr, 0);
  x->start(false);
  return x;
}

const stub_target* target_of_stub(const cell& x) noexcept {
  return &x.type() == &stub_type ? &target_in(x.arguments()) : nullptr;
}

}  // namespace coppice::detail
