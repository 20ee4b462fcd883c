// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/coppice.hpp>

#include <set>

/// A backend for parcel lockers; see README.md.
namespace fleet {

using namespace coppice;
using namespace std::chrono_literals;

// ---- the twin of a locker -----------------------------------------------------------------------

struct twin_v1 {
  std::string tenant, region, firmware, wanted, rollout;
  bool online = false;
  int battery = 0, signal = 0;
};
struct twin_v2 {
  std::string tenant, region, firmware, wanted, rollout;
  bool online = false;
  double battery = 0;
  static constexpr int schema_version = 2;
  using previous_version = twin_v1;
  static twin_v2 upgrade(const twin_v1& s) {
    return {s.tenant, s.region, s.firmware, s.wanted, s.rollout, s.online, 1.0 * s.battery};
  }
  static twin_v1 downgrade(const twin_v2& s) {
    return {s.tenant, s.region, s.firmware, s.wanted, s.rollout, s.online, int(s.battery)};
  }
};
using twin_state = std::conditional_t<FLEET_VERSION == 1, twin_v1, twin_v2>;

struct telemetry {
  static constexpr std::string_view name = "fleet.telemetry";
  std::string tenant, id, request, region, firmware;
  double battery = 0;
  static constexpr auto key = std::tuple{&telemetry::tenant, &telemetry::id};
  static constexpr auto idempotency_key = &telemetry::request;
  using reply = done;
};
struct get_twin {
  static constexpr std::string_view name = "fleet.get_twin";
  std::string tenant, id;
  static constexpr auto key = std::tuple{&get_twin::tenant, &get_twin::id};
  using reply = twin_state;
};
struct command {
  static constexpr std::string_view name = "fleet.command";
  std::string tenant, id, request, text;
  static constexpr auto key = std::tuple{&command::tenant, &command::id};
  static constexpr auto idempotency_key = &command::request;
  using reply = done;
};
struct install {
  static constexpr std::string_view name = "fleet.install";
  std::string tenant, id, rollout, firmware, signature;
  static constexpr auto key = std::tuple{&install::tenant, &install::id};
  using reply = done;
};
struct installed {
  static constexpr std::string_view name = "fleet.installed";
  std::string tenant, rollout, locker;
  static constexpr auto key = std::tuple{&installed::tenant, &installed::rollout};
  using reply = done;
};

inline constexpr journal<std::string> history{.name = "history", .max_entries = 50'000};
inline constexpr journal<std::string> commands{.name = "commands", .max_entries = 10'000};

class twin : public durable<twin_state, telemetry, get_twin, command, install, http::connected,
                            http::disconnected> {
 public:
  static constexpr auto collections = std::tuple{history, commands};

  result<done> on(const telemetry& t) {
    if (t.battery < 0 || t.battery > 100) return fail("`battery` must be from 0 to 100");
    twin_state& s = change();
    std::tie(s.tenant, s.region, s.firmware) = std::tie(t.tenant, t.region, t.firmware);
    s.battery = static_cast<decltype(s.battery)>(t.battery);
    if (!s.rollout.empty() && t.firmware == s.wanted)
      deliver(*this, rollouts_, installed{t.tenant, std::exchange(s.rollout, {}), t.id});
    return record("battery " + std::to_string(t.battery));
  }
  done on(const http::connected& c) { return set_online(c.open > 0); }
  done on(const http::disconnected& d) { return set_online(d.open > 0); }
  result<twin_state> on(const get_twin&) {
    if (state().firmware.empty()) return fail(failure_kind::not_found, "no such locker");
    return state();
  }
  done on(const command& c) {
    commands.append(*this, c.text);
    return record(c.text);
  }
  done on(const install& i) {
    std::tie(change().wanted, change().rollout) = std::tie(i.firmware, i.rollout);
    return on(command{i.tenant, i.id, "", "install " + i.firmware + ' ' + i.signature});
  }

 private:
  done record(const std::string& text) { return history.append(*this, text), done{}; }
  done set_online(bool is) { return change().online = is, record(is ? "online" : "offline"); }
  ref<installed> rollouts_ = find_group<installed>(*this, "rollouts");
};

// ---- a blocking C library, at three priorities --------------------------------------------------

extern "C" int hsm_sign(const char* text, unsigned* signature);

template <priority Level>
struct sign {
  static constexpr auto priority = Level;
  static constexpr std::string_view name = Level == priority::critical ? "fleet.sign_firmware"
                                           : Level == priority::normal ? "fleet.sign_code"
                                                                       : "fleet.sign_preview";
  std::string tenant, id;
  using reply = std::string;
};
using sign_firmware = sign<priority::critical>;
struct signer : actor<sign_firmware, sign<priority::normal>, sign<priority::optional>> {
  result<std::string> on(const auto& s) {
    if (unsigned x = 0; !hsm_sign(join_key({s.tenant, s.id}).c_str(), &x)) return std::to_string(x);
    return retry_later("the signing module is down");
  }
};

// ---- a workflow: sign, update one locker, update the rest; after a timeout, undo ----------------

struct start_rollout {
  static constexpr std::string_view name = "fleet.start_rollout";
  std::string tenant, id, firmware, fallback;
  std::vector<std::string> lockers;
  int seconds = 600;  ///< for each step
  static constexpr auto key = std::tuple{&start_rollout::tenant, &start_rollout::id};
  using reply = done;
};
struct progress {
  start_rollout plan{};
  std::string step = "unknown", signature{};
  std::set<std::string> told{}, waiting{};
};
struct get_rollout {
  static constexpr std::string_view name = "fleet.get_rollout";
  std::string tenant, id;
  static constexpr auto key = std::tuple{&get_rollout::tenant, &get_rollout::id};
  using reply = progress;
};
struct sign_now {
  static constexpr std::string_view name = "fleet.sign_now";
};
struct due {
  static constexpr std::string_view name = "fleet.due";
};

class rollout : public durable<progress, start_rollout, get_rollout, sign_now, installed, due> {
 public:
  explicit rollout(ref<sign_firmware> signers) : signers_(std::move(signers)) {}

  result<done> on(const start_rollout& s) {
    if (s.lockers.empty()) return fail("no lockers");
    if (state().step != "unknown") return fail(failure_kind::conflict, "it has started");
    change().plan = s;
    remind_after(*this, "sign", 0s, sign_now{});
    return enter("signing", 0);
  }
  progress on(const get_rollout&) { return state(); }
  task<> on(const sign_now&) {
    auto asked = ask(signers_, sign_firmware{plan_.tenant, plan_.firmware}, 2s);
    const auto made = co_await asked;
    if (!made) co_return remind_after(*this, "sign", 1s, sign_now{});
    change().signature = *made;
    enter("canary", 1);
  }
  done on(const installed& i) {
    if (!change().waiting.erase(i.locker) || !state().waiting.empty()) return {};
    enter("rest", plan_.lockers.size());
    return state().waiting.empty() ? finish("done") : done{};
  }
  void on(const due&) {
    for (const std::string& id : state().told)
      deliver(*this, twins_, install{plan_.tenant, id, "", plan_.fallback, ""});
    finish("rolled back");
  }

 private:
  done enter(const char* step, std::size_t lockers) {
    progress& p = change();
    for (p.step = step; const std::string& id : std::span{plan_.lockers}.first(lockers))
      if (p.told.insert(id).second && p.waiting.insert(id).second)
        deliver(*this, twins_, install{plan_.tenant, id, plan_.id, plan_.firmware, p.signature});
    remind_after(*this, "timeout", std::chrono::seconds{plan_.seconds}, due{});
    return {};
  }
  done finish(const char* step) {
    change() = {plan_, step};
    for (const char* const reminder : {"sign", "timeout"}) cancel_reminder(*this, reminder);
    return {};
  }
  const start_rollout& plan_ = state().plan;
  ref<sign_firmware> signers_;
  ref<install> twins_ = find_group<install>(*this, "twins");
};

// ---- the nightly report, and the tree -----------------------------------------------------------

class report : public durable<key_count, due> {
 public:
  explicit report(ref<count_keys> by_status) : by_status_(std::move(by_status)) {}
  void started() {
    remind_on(*this, "nightly", {.cron = "30 2 * * *", .zone = "Europe/Berlin"}, due{});
  }
  task<> on(const due&) {
    auto asked = ask(by_status_, count_keys{.equal = {false}, .limit = 1'000'000}, 20s);
    const auto offline = co_await asked;
    log(*this, "nightly report", {{"offline", (change() = offline.value()).count}});
  }

 private:
  ref<count_keys> by_status_;
};

struct caller {
  std::string tenant;
};
/// A real service verifies a signed token here.
inline result<caller> check_token(http::request r) {
  for (const std::string tenant : {"a", "b"})
    if (r.headers["authorization"] == "Bearer " + tenant || r.query["token"] == tenant)
      return caller{tenant};
  return fail(failure_kind::unauthenticated, "send a token");
}

inline http::routes build(children& top, const http::routes_options& options) {
  using s = twin_state;
  auto signers = top.isolated<signer>({.id = "signers", .max_in_flight = 1, .max_replicas = 4});
  auto lean = top.mode({.id = "lean", .when = {signers}, .after = 1s, .recover_after = 5s});
  auto twins = top.keyed<twin>("twins");
  auto rollouts = top.keyed<rollout>("rollouts", signers);
  auto lockers = top.index<twin, &s::tenant, &s::region, &s::online>(
      {.id = "by-region", .since_version = 1}, twins);
  auto by_status = top.index<twin, &s::online>({.id = "by-status", .since_version = 1}, twins);
  top.singleton<report>("report", by_status);

  http::routes api{options};
  api.authenticate<caller>(check_token);
  auto feed = top.journal_reader("commands", twins, commands);
  api.socket<telemetry>("/lockers/{id}/socket", twins, feed,
                        {.ignore_unknown_fields = true, .presence = true});
  api.events("/lockers/{id}/commands", feed);
  api.post<telemetry>("/lockers/{id}/telemetry", twins, {.ignore_unknown_fields = true});
  api.post<command>("/lockers/{id}/commands", twins, {.status = 202});
  api.get<get_twin>("/lockers/{id}", twins);
  api.get("/lockers/{id}/history", top.journal_reader("history", twins, history));
  api.get("/lockers", lockers);
  api.put<start_rollout>("/rollouts/{id}", rollouts, {.status = 202});
  api.get<get_rollout>("/rollouts/{id}", rollouts);
  api.get<sign_firmware>("/signatures/{id}", signers, {.deadline = 1s});
  api.get<sign<priority::normal>>("/codes/{id}", signers, {.deadline = 1s});
  api.get<sign<priority::optional>>("/previews/{id}", signers, {.deadline = 1s});
  api.disable_in(lean, "GET", "/previews/{id}");
  api.describe("/openapi.json", {.is_public = true});
  return api;
}

}  // namespace fleet
