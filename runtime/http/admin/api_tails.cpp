// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/api_tails_private.hpp>

#include <coppice/actors/detail/actor_tail_private.hpp>
#include <coppice/runtime/http/admin/api_authorisation_private.hpp>
#include <coppice/runtime/http/admin/api_support_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <pthread.h>

#include <utility>

#include <boost/json.hpp>

namespace coppice::http {

namespace {

std::string tail_line(const detail::tail_record& r) {
  using kind = detail::tail_record::kind;
  boost::json::object line{{"at_ms", r.at.time_since_epoch() / std::chrono::milliseconds{1}},
                           {"incarnation", r.incarnation}};
  switch (r.what) {
    case kind::turn:
      line["event"] = to_utf8(r.event);
      line["outcome"] = std::string{r.outcome};
      line["duration_us"] = r.duration / std::chrono::microseconds{1};
      break;
    case kind::exited: line["exited"] = std::string{r.outcome}; break;
    case kind::started: line["started"] = true; break;
  }
  return boost::json::serialize(line);
}

}  // namespace

tail_route::~tail_route() {
  const std::lock_guard lock{mutex_};
  for (const client& each : clients_) each.records->end();
}

response tail_route::operator()(const request& asked) {
  if (asked.read_only) {
    tell_(refused_attempt("tail", asked));
    return not_allowed(asked);
  }
  const std::string path = value_of(asked.query, "path");
  if (!path.starts_with('/'))
    return refusal(400, "the query needs the path of an actor", "?path=/shop/stock");
  const auto records = add(path);
  tell_({"tail", path, who(asked), true, records ? "done" : records.error().message()});
  if (!records) return refusal_of(records.error());
  return {.content_type = "application/x-ndjson", .records = *records};
}

result<std::shared_ptr<stream>> tail_route::add(const std::string& path) {
  std::unique_lock lock{mutex_};
  flush();
  if (clients_.size() >= max_clients)
    return error{
        errc::limit,
        std::to_string(max_clients) +
            " clients already follow actors on this node, which is the limit; end one of them"};
  lock.unlock();
  auto opened = node_.open_tail(path);
  if (!opened) return opened.error();
  const client added{std::move(*opened), std::make_shared<stream>()};
  added.records->allow_gaps();
  added.records->push(
      boost::json::serialize(boost::json::object{{"following", to_utf8(path)},
                                                 {"class", to_utf8(added.tail->actor_class)},
                                                 {"label", added.tail->label}}));
  if (!thread_.joinable())
    thread_ = std::jthread{[this](const std::stop_token& stop) { run(stop); }};
  lock.lock();
  clients_.push_back(added);
  added_.notify_one();
  return added.records;
}

void tail_route::run(const std::stop_token& stop) {
  ::pthread_setname_np(::pthread_self(), "coppice-tail");
  std::unique_lock lock{mutex_};
  while (!stop.stop_requested()) {
    added_.wait(lock, stop, [this] { return !clients_.empty(); });
    added_.wait_for(lock, stop, interval_, [] { return false; });
    flush();
  }
}

/// The caller holds the mutex.
void tail_route::flush() {
  for (const client& each : clients_) {
    if (!each.records->caught_up()) continue;  // the tail counts what a slow client misses
    const detail::actor_tail::news news = each.tail->take();
    for (const detail::tail_record& record : news.records) each.records->push(tail_line(record));
    if (news.skipped > 0) each.records->push("{\"lost\":" + std::to_string(news.skipped) + '}');
    if (!news.has_ended) continue;
    each.records->push(R"({"ended":true})");
    each.records->end();
  }
  std::erase_if(clients_, [](const client& each) { return each.records->closed(); });
}

}  // namespace coppice::http
