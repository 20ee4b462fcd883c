// SPDX-License-Identifier: BSD-3-Clause
// The operations that a `node_view` of an earlier release does not implement.
#include <coppice/runtime/http/api.hpp>

namespace coppice::http {

namespace {

result<void> cannot() { return error{errc::invalid, "this node does not support the operation"}; }

}  // namespace

result<void> node_view::drain() { return cannot(); }
result<void> node_view::undrain() { return cannot(); }
result<void> node_view::restart() { return cannot(); }
result<std::vector<letter_row>> node_view::letters(const std::string&, std::uint64_t) {
  return cannot().error();
}
result<std::uint64_t> node_view::change_queue(const std::string&, const std::string&,
                                              std::uint64_t) {
  return cannot().error();
}
result<state_keys_page> node_view::state_keys(const std::string&, const std::string&,
                                              const std::string&, std::uint32_t) {
  return cannot().error();
}
result<std::string> node_view::state_json(const std::string&, const std::string&) {
  return cannot().error();
}
result<removal_step> node_view::unsubscribe(const std::string&, const std::string&) {
  return cannot().error();
}
result<std::uint64_t> node_view::release_quarantine(const std::string&) { return cannot().error(); }
result<std::string> node_view::catalog(bool) { return cannot().error(); }
result<void> node_view::accept_unreadable() { return cannot(); }
result<migration_step> node_view::migrate_state(const std::string&, const std::string&) {
  return cannot().error();
}
result<bool> node_view::refresh_catalog(const std::string&, bool, bool) { return cannot().error(); }
result<void> node_view::erase_state(const std::string&, const std::string&, bool) {
  return cannot();
}
result<queue_change> node_view::apply_to_queue(const std::string& queue, const std::string& action,
                                               std::uint64_t number) {
  const auto changed = change_queue(queue, action, number);
  if (!changed) return changed.error();
  return queue_change{*changed};
}
result<std::string> node_view::waiting_json(const waiting_selection&) { return cannot().error(); }
result<queue_change> node_view::retry_waiting(const waiting_selection&) { return cannot().error(); }
result<std::string> node_view::pending_json(const std::string&, const std::string&) {
  return cannot().error();
}
result<state_keys_page> node_view::index_keys(const std::string&, const std::vector<std::string>&,
                                              const std::string&, const std::string&,
                                              std::uint32_t) {
  return cannot().error();
}
result<std::shared_ptr<detail::actor_tail>> node_view::open_tail(const std::string&) {
  return cannot().error();
}
result<void> node_view::cut(const std::string&, std::chrono::milliseconds) { return cannot(); }
result<override_outcome> node_view::set_mode(const override_row&) { return cannot().error(); }

}  // namespace coppice::http
