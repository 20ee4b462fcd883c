// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"
#include "signer.hpp"

#include <coppice/coppice.hpp>

#include <chrono>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace fleet {

using namespace std::chrono_literals;

struct start_rollout {
  static constexpr std::string_view name = "fleet.start_rollout";
  std::string tenant;
  std::string id;
  std::string firmware;
  std::string fallback;  ///< the firmware to install if the rollout fails
  std::vector<std::string> lockers;  ///< the first is the canary
  int seconds = 600;  ///< the timeout of each step
  static constexpr auto key = std::tuple{&start_rollout::tenant, &start_rollout::id};
  using reply = coppice::done;
};

/// The state of a rollout.
struct progress {
  start_rollout plan{};
  std::string step = "unknown";  ///< one of the steps listed at `rollout`
  std::string signature{};
  std::set<std::string> told{};  ///< the lockers that were told to install the firmware
  std::set<std::string> waiting{};  ///< those of them that have not yet reported it
};

struct get_rollout {
  static constexpr std::string_view name = "fleet.get_rollout";
  std::string tenant;
  std::string id;
  static constexpr auto key = std::tuple{&get_rollout::tenant, &get_rollout::id};
  using reply = progress;
};

/// The reminder for the next attempt to sign the firmware.
struct sign_now {
  static constexpr std::string_view name = "fleet.sign_now";
};

/// A workflow that signs a firmware, tries it on one locker, and then installs it on the others:
///
///     unknown -> signing -> canary -> rest -> done
///
/// A step that times out leads to "rolled back". Each step commits together with its messages and
/// reminders, so the workflow continues after a crash, on any node.
class rollout
    : public coppice::durable<progress, start_rollout, get_rollout, sign_now, installed, due> {
 public:
  explicit rollout(coppice::ref<sign_firmware> signers) : signers_(std::move(signers)) {}

  coppice::result<coppice::done> on(const start_rollout& plan) {
    if (plan.lockers.empty()) {
      return coppice::fail("no lockers");
    }
    if (state().step != "unknown") {
      return coppice::fail(coppice::failure_kind::conflict, "it has started");
    }

    change().plan = plan;
    enter_step("signing");
    // Signing from a reminder lets the caller have its reply even while the module is down.
    remind_after(*this, "sign", 0s, sign_now{});
    return coppice::done{};
  }

  progress on(const get_rollout&) { return state(); }

  coppice::task<> on(const sign_now&) {
    const start_rollout& plan = state().plan;
    auto signing = ask(signers_, sign_firmware{.tenant = plan.tenant, .id = plan.firmware}, 2s);
    const auto signature = co_await signing;
    if (!signature) {
      // The step's timeout ends these retries.
      remind_after(*this, "sign", 1s, sign_now{});
      co_return;
    }

    change().signature = *signature;
    enter_step("canary");
    install_on(plan.lockers.front());
  }

  coppice::done on(const installed& confirmation) {
    // A confirmation can arrive after the rollout has timed out.
    if (!state().waiting.contains(confirmation.locker)) {
      return {};
    }
    change().waiting.erase(confirmation.locker);

    if (state().step == "canary") {
      enter_step("rest");
      for (const std::string& locker : state().plan.lockers) {
        install_on(locker);
      }
    }
    if (state().waiting.empty()) {
      finish("done");
    }
    return {};
  }

  /// The current step has timed out.
  void on(const due&) {
    // A locker that has not confirmed may still install the firmware, so it gets the fallback too.
    const start_rollout& plan = state().plan;
    for (const std::string& locker : state().told) {
      const install fallback{
          .tenant = plan.tenant,
          .id = locker,
          .rollout = "",
          .firmware = plan.fallback,
          .signature = "",
      };
      deliver(*this, twins_, fallback);
    }
    finish("rolled back");
  }

 private:
  void enter_step(const std::string& step) {
    change().step = step;
    // This replaces the previous step's timeout, because both reminders have the same name.
    remind_after(*this, "timeout", std::chrono::seconds{state().plan.seconds}, due{});
  }

  void install_on(const std::string& locker) {
    // Skips the canary in the step "rest", and a locker that the plan lists twice.
    if (state().told.contains(locker)) {
      return;
    }
    change().told.insert(locker);
    change().waiting.insert(locker);

    const start_rollout& plan = state().plan;
    const install update{
        .tenant = plan.tenant,
        .id = locker,
        .rollout = plan.id,
        .firmware = plan.firmware,
        .signature = state().signature,
    };
    deliver(*this, twins_, update);
  }

  /// Keeps only the plan and the outcome.
  void finish(const std::string& outcome) {
    change() = progress{.plan = state().plan, .step = outcome};
    cancel_reminder(*this, "sign");
    cancel_reminder(*this, "timeout");
  }

  coppice::ref<sign_firmware> signers_;
  coppice::ref<install> twins_ = coppice::find_group<install>(*this, "twins");
};

}  // namespace fleet
