// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/abandoned_changes_private.hpp>

#include <coppice/runtime/engines/etcd/large_change_private.hpp>
#include <coppice/runtime/engines/etcd/maintenance_private.hpp>

#include <utility>

namespace coppice::store {

namespace {

constexpr std::chrono::seconds between_note_checks{1};
constexpr std::size_t notes_per_page = 64;

}  // namespace

etcd_range abandoned_changes::check_request() const {
  const std::string notes = session_.keys().note();
  return {notes, etcd_keys::end_of(notes), notes_per_page};
}

result<bool> abandoned_changes::finish(const etcd_message& first_page, std::uint64_t revision) {
  const auto started = std::chrono::steady_clock::now();
  const std::uint64_t abandoned_up_to = checked_revision_ == 0 ? revision : checked_revision_;
  bool found_any = false;
  etcd_range rest = check_request();
  for (etcd_message page = first_page;;) {
    for (const etcd_entry& note : entries_in(page)) {
      rest.key = note.key + '\0';
      if (note.revision > abandoned_up_to) continue;
      found_any = true;
      if (auto done = finish_or_warn(note); !done) return done.error();
    }
    if (!page.flag(etcd_field::range_response::more)) break;
    auto next = session_.get(rest);
    if (!next) return next.error();
    page = std::move(*next);
  }
  checked_revision_ = revision;
  next_check_ = started + between_note_checks;
  return found_any;
}

result<void> abandoned_changes::finish_or_warn(const etcd_entry& note) {
  auto done = finish_large_change(session_, note);
  if (done || (done.error().code() != errc::invalid && done.error().code() != errc::limit))
    return done;
  warn_seldom(options_, "could not finish an abandoned large change", done.error().why()->what);
  return {};
}

}  // namespace coppice::store
