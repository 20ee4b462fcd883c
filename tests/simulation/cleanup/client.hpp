// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "shelf_model.hpp"

#include <coppice/runtime/catalog/record_editor_private.hpp>
#include <coppice/runtime/queue/admin.hpp>

namespace cleanup {

struct send_edit {
  ref<edit> to;
  edit what;
};
struct publish {
  ref<job> to;
};
struct query_index {
  ref<find_keys> index;
  int colour = 0;
};
/// `coppice state erase`
struct erase_shelf {
  std::string shelf;
};
/// `coppice state migrate`
struct migrate {
  std::string id;
  bool updates_catalog = false;
};

/// A node's users and operators. Their requests may fail, because only the store is judged.
class client : public actor<send_edit, publish, queue_question, interleaved<query_index>,
                            interleaved<erase_shelf>, interleaved<migrate>> {
 public:
  client(history* seen, const shelf_model* model, detail::record_editor editor,
         queue_office::address office)
      : seen_(*seen), model_(*model), editor_(std::move(editor)), office_(std::move(office)) {}

  void on(const send_edit& e) { ask_and_forget(e.to, e.what); }
  void on(const publish& p) { ask_and_forget(p.to, job{++seen_.last_id}); }
  detail::queue_report on(const queue_question& q) {
    ask_and_forget(office_, q);
    return {};
  }

  task<> on(const query_index& q) {
    const shelf_model::states before = model_.committed();
    find_keys query;
    query.equal.emplace_back(q.colour);
    auto finding = ask(q.index, std::move(query), timeout);
    const auto page = co_await finding;
    if (!page) co_return;
    ++seen_.checker->reasons["index answer"];
    model_.check_answer(before, q.colour, page->keys);
  }

  task<> on(const erase_shelf& e) {
    const auto permission = seen_.keys_being_erased.insert(e.shelf);
    const detail::erase_record request{"shelves", e.shelf};
    auto erasing = ask(editor_, request, timeout);
    const auto erased = co_await erasing;
    if (erased || erased.error().code() == errc::not_found)
      seen_.keys_being_erased.erase(permission);
    detail::reload_actor(cell_->home(), "shelves", e.shelf);
  }

  task<> on(const migrate& m) {
    if (std::exchange(is_migrating_, true)) co_return;
    for (detail::refresh_catalog step{m.id, true}; m.updates_catalog; step.is_first_step = false) {
      auto refreshing = ask(editor_, step, timeout);
      const auto progress = co_await refreshing;
      if (!progress || progress->is_done) break;
    }
    for (detail::convert_records step{m.id};;) {
      auto converting = ask(editor_, step, timeout);
      const auto page = co_await converting;
      if (page) seen_.checker->reasons["converted record or row"] += page->converted;
      if (!page || page->next.empty()) break;
      step.after = page->next;
    }
    is_migrating_ = false;
  }

 private:
  static constexpr milliseconds timeout = 3s;

  template <class To, class E>
  void ask_and_forget(const To& to, E request) {
    ask(to, std::move(request), timeout).then([](const auto&) {});
  }

  history& seen_;
  const shelf_model& model_;
  const detail::record_editor editor_;
  const queue_office::address office_;
  bool is_migrating_ = false;
};

}  // namespace cleanup
