// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/chaos/chaos_faults.hpp>
#include <coppice/runtime/command/replicas/store_member_private.hpp>

#include <signal.h>

#include <random>

#include <boost/json.hpp>

namespace coppice::command::chaos {

namespace {

std::string cut_body(const std::string& from, std::chrono::milliseconds time) {
  return boost::json::serialize(
      boost::json::object{{"from", from}, {"ms", std::to_string(time.count())}});
}

/// The node's tree, or the part at `path`. Null if there is nothing at that path.
result<boost::json::value> tree_at(const cluster_config& config, const node_config& node,
                                   const std::string& path) {
  const auto call = reach(config, node, "/api/tree?path=" + http::encoded(path));
  const auto got = call ? call->get() : result<http::response>{call.error()};
  if (!got) return got.error();
  if (got->status == 404) return boost::json::value{};
  if (got->status != 200) return error{errc::failed, refusal_in(*got)};
  boost::json::parse_options deep;
  deep.max_depth = 2'256;  // two for each level of supervisors and of owned children
  return boost::json::parse(got->body, {}, deep);
}

/// Descends at random, so that a group with many actors is no likelier than a single actor.
std::string choose_actor(const boost::json::value& root, std::uint64_t choice) {
  std::mt19937_64 random{choice};
  for (const boost::json::value* at = &root;;) {
    std::vector<const boost::json::value*> running;
    for (const boost::json::value& child : at->at("children").as_array())
      if (child.at("state") == "running") running.push_back(&child);
    if (running.empty()) return at == &root ? "" : std::string{at->at("path").as_string()};
    at = running[random() % running.size()];
  }
}

}  // namespace

injected_fault::~injected_fault() {
  for (const auto& [receiver, sender] : cuts_)
    (void)post_to(receiver, "/api/cut", cut_body(sender, {}));  // it expires anyway
}

std::string injected_fault::text() const {
  return actor_.empty() ? describe(what_) : "kill " + what_.node + ':' + actor_;
}

result<void> injected_fault::post_to(const std::string& name, const char* path,
                                     const std::string& body) const {
  const auto node = up_.running_entry(name);
  const auto call = node ? reach(config_, *node, path) : result<node_call>{node.error()};
  const auto got = call ? call->post(body) : result<http::response>{call.error()};
  if (!got) return error{errc::failed, name + ": " + sentence(got.error())};
  if (got->status < 300) return {};
  return error{got->status == 404 ? errc::not_found : errc::failed, name + ": " + refusal_in(*got)};
}

std::optional<process_id> injected_fault::target_process() const {
  if (what_.member != 0) return member_numbered(config_, what_.member).value().process();
  return what_.kind == fault_kind::store ? up_.store_process_id() : up_.process_id_of(what_.node);
}

result<void> injected_fault::inject() {
  const std::optional<process_id> process = target_process();
  if (!process) return error{errc::failed, "`coppice up` runs no such process now"};
  if (what_.kind == fault_kind::cut) return cut();
  if (what_.kind == fault_kind::actor) return kill_actor();
  if (what_.lasts.count() > 0) {
    auto pause = process_pause::begin(*process, what_.lasts);
    if (!pause) return pause.error();
    pause_ = std::move(*pause);
    return {};
  }
  replaced_ = process;
  if (what_.kind == fault_kind::segv) return send_signal(*process, SIGSEGV);
  if (what_.kind != fault_kind::restart) return send_signal(*process, SIGKILL);
  return post_to(
      what_.node, "/api/restart",
      boost::json::serialize(boost::json::object{{"node", what_.node}, {"confirm", "true"}}));
}

result<void> injected_fault::cut() {
  for (const std::string& peer : what_.peers) {
    cuts_.emplace_back(peer, what_.node);
    if (what_.both_ways) cuts_.emplace_back(what_.node, peer);
  }
  for (const auto& [receiver, sender] : cuts_)
    if (auto made = post_to(receiver, "/api/cut", cut_body(sender, what_.lasts)); !made)
      return made;
  return {};
}

result<void> injected_fault::kill_actor() try {
  constexpr std::uint64_t attempts = 5;  // the chosen actor may end before it is killed
  const node_config node = up_.running_entry(what_.node).value();
  for (std::uint64_t n = 1;; ++n) {
    actor_ = choose_actor(tree_at(config_, node, "").value(), what_.choice + n);
    if (actor_.empty()) return error{errc::failed, "its tree has no running actor"};
    auto killed = post_to(what_.node, "/api/kill",
                          boost::json::serialize(boost::json::object{{"path", actor_}}));
    if (killed || killed.error().code() != errc::not_found || n == attempts) return killed;
  }
} catch (const std::exception& e) {
  return error{errc::failed, std::string{"cannot read its tree: "} + e.what()};
}

std::string injected_fault::still_missing() const try {
  if (replaced_ && target_process().value_or(*replaced_) == *replaced_)
    return (what_.node.empty() ? "the store" : what_.node) + " has no new process";
  if (actor_.empty()) return {};
  const auto actor = tree_at(config_, up_.running_entry(what_.node).value(), actor_).value();
  // A temporary child, or the actor of a key, is not restarted.
  if (actor.is_null() || actor.at("state") == "running") return {};
  return what_.node + ':' + actor_ + " is " + std::string{actor.at("state").as_string()};
} catch (const std::exception& e) {
  return "cannot read the tree of " + what_.node + ": " + e.what();
}

}  // namespace coppice::command::chaos
