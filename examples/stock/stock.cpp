// SPDX-License-Identifier: BSD-3-Clause
// Event sourcing with a journal, a table and an index; see docs/concepts/collections.md.
//
//     ./stock --listen 127.0.0.1:8080 &
//     curl localhost:8080/depots/d1/moves -d '{"region":"north","article":"bolt","units":5}'
//     curl localhost:8080/depots/d1/moves localhost:8080/depots/d1/articles
//     curl 'localhost:8080/depots?region=north&units.to=10'
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/outbox.hpp>

using namespace coppice;
using namespace std::chrono_literals;

struct movement {
  std::string article;
  int units = 0;
};
struct depot_state {
  std::string region;
  std::int64_t units = 0;
};
struct position {
  std::uint64_t sequence = 0;
};

struct move_stock {
  static constexpr std::string_view name = "stock.move";
  std::string id, request, region, article;
  int units = 0;
  static constexpr auto key = &move_stock::id;
  static constexpr auto idempotency_key = &move_stock::request;
  using reply = position;
};
struct moved {
  static constexpr std::string_view name = "stock.moved";
  std::string id;
  std::uint64_t sequence = 0;
  movement what;
  static constexpr auto key = &moved::id;
  using reply = done;
};
struct rebuild {
  static constexpr std::string_view name = "stock.rebuild";
  std::string id;
  static constexpr auto key = &rebuild::id;
  using reply = done;
};
struct catch_up {
  static constexpr std::string_view name = "stock.catch_up";
  std::string id;
  static constexpr auto key = &catch_up::id;
  using reply = done;
};
struct list_articles {
  static constexpr std::string_view name = "stock.list_articles";
  std::string id;
  std::optional<std::string> after;
  static constexpr auto key = &list_articles::id;
  using reply = table_page<std::string, std::int64_t>;
};

inline constexpr journal<movement> moves{.name = "moves"};

class depot : public durable<depot_state, move_stock> {
 public:
  static constexpr auto collections = std::tuple{moves};

  result<position> on(const move_stock& m) {
    if (m.article.size() > 100) return fail("an article's name may have 100 bytes");
    const movement what{m.article, m.units};
    change() = {m.region, state().units + m.units};
    const std::uint64_t sequence = moves.append(*this, what);
    deliver(*this, find_group<moved>(*this, "totals"), moved{key(), sequence, what});
    return position{sequence};
  }
};

inline constexpr table<std::string, std::int64_t> articles{.name = "articles"};

/// The projection: a depot's units of each article. Its state is the last entry that it includes.
class totals : public durable<position, moved, rebuild, catch_up, list_articles> {
 public:
  static constexpr auto collections = std::tuple{articles};
  explicit totals(ref<read_journal<movement>> reader) : reader_(std::move(reader)) {}

  task<done> on(const moved& m) {
    if (m.sequence > state().sequence + 1) request_page();
    return apply(m.sequence, m.what);
  }
  done on(const rebuild&) {
    erase();
    request_page();
    return {};
  }
  task<result<done>> on(const catch_up&) {
    auto reading = ask(reader_, read_journal<movement>{key(), state().sequence}, 5s);
    const auto page = co_await reading;
    if (page.value().is_trimmed) co_return fail("a trimmed journal cannot be replayed");
    for (const auto& entry : page->entries) {
      auto applying = apply(entry.sequence, entry.value);
      co_await applying;
    }
    if (page->has_more) request_page();
    co_return done{};
  }
  task<list_articles::reply> on(const list_articles& r) {
    return articles.scan(*this, {.after = r.after});
  }

 private:
  void request_page() { deliver(*this, own_group<catch_up>(*this), catch_up{key()}); }
  task<done> apply(std::uint64_t sequence, const movement& m) {
    if (sequence != state().sequence + 1) co_return done{};
    auto reading = articles.get(*this, m.article);
    const std::optional<std::int64_t> before = co_await reading;
    articles.put(*this, m.article, before.value_or(0) + m.units);
    change().sequence = sequence;
    co_return done{};
  }

  ref<read_journal<movement>> reader_;
};

int main(int argc, char** argv) {
  program service{"stock", "Records the movements of stock in depots."};
  http::listener_options listener;
  service.option("--listen", listener.address, "where the API listens");
  return service.run(argc, argv, [&](children& top) {
    auto depots = top.keyed<depot>("depots");
    auto reader = top.journal_reader("moves", depots, moves);
    index_ref found =
        top.index<depot, &depot_state::region, &depot_state::units>("by-region", depots);
    http::routes api;
    api.get<read_journal<movement>>("/depots/{id}/moves", reader);
    api.get("/depots", found);
    api.count("/depot-count", found);

    auto projections = top.keyed<totals>("totals", reader);
    api.post<move_stock>("/depots/{id}/moves", depots);
    api.get<list_articles>("/depots/{id}/articles", projections);
    api.post<rebuild>("/depots/{id}/rebuild", projections, {.status = 202});
    top.add<http::listener>({.id = "listener", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
