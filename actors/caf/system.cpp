// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/system_private.hpp>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <ctime>

#include <caf/actor_registry.hpp>
#include <caf/logger.hpp>

#include <coppice/actors/detail/apart.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/detail/replica_entry.hpp>
#include <coppice/actors/outside_gate_private.hpp>

namespace coppice {

namespace {

detail::tick read_clock() noexcept {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return detail::tick{now.tv_sec} * 1'000 + now.tv_nsec / 1'000'000;
}

error wrong_id(std::string_view id) {
  return error{errc::invalid,
               "an id has 1 to 64 characters, no '/' and no control characters; "
               "this one is '" +
                   std::string{id.substr(0, 80)} + "'"};
}

/// CAF keeps a logger in a thread-local variable: that of the system that this thread has made, or
/// used by a `scoped_actor`, last. A system's end waits until no thread holds its own. If this one
/// holds that of a CAF system of the program's own, `f` runs elsewhere and it stays.
template <class F>
void beside_other_systems(const caf::logger* ours, const F& f) {
  const caf::logger* const held = caf::logger::current_logger();
  if (held && held != ours) detail::on_new_thread(f);
  else f();
}

template <class Scheduler>
std::unique_ptr<detail::scheduler_base> make_scheduler(caf::actor_system& home) {
  return std::make_unique<Scheduler>(home);
}

}  // namespace

system::implementation::implementation(system_options given, bool is_deterministic)
    : core(&read_clock, given.mailbox_bytes, given.pending_asks),
      options(given),
      deterministic(is_deterministic) {
  if (!deterministic) detail::enter_replica();
  watch = options.watch;
  reserve->set_limit(options.mailbox_reserve_bytes);
  config.home = this;
  config.options = &options;
  config.has_virtual_time = deterministic;
  config.make_scheduler = deterministic ? &make_scheduler<detail::deterministic_scheduler>
                                        : &make_scheduler<detail::scheduler>;
  beside_other_systems(nullptr, [this] { caf_system = detail::start_caf_system(config); });
  scheduler = &detail::scheduler_of(*caf_system);
}

system::implementation::~implementation() {
  overloads.clear();
  clock.clear();
  beside_other_systems(&caf_system->logger(), [this] { caf_system.reset(); });
}

detail::scheduler* system::implementation::threads() noexcept {
  return deterministic ? nullptr : static_cast<detail::scheduler*>(scheduler);
}

detail::deterministic_scheduler* system::implementation::steps() const noexcept {
  return deterministic ? static_cast<detail::deterministic_scheduler*>(scheduler) : nullptr;
}

void system::implementation::start_root(const detail::cell_ptr& root) {
  {
    std::lock_guard lock{roots_guard};
    roots.add(root);
  }
  root->start(false);
}

void system::implementation::root_ended(detail::cell* root) noexcept {
  detail::cell_ptr last;
  std::lock_guard lock{roots_guard};
  last = roots.remove(root);
  if (roots.empty()) roots_changed.notify_all();
}

void system::implementation::run_on_own_thread(detail::cell& x) noexcept {
  if (detail::scheduler* s = threads()) s->run_on_own_thread(x);
  else steps()->enqueue(&detail::shell::of(x));
}

std::chrono::steady_clock::time_point system::implementation::time() const noexcept {
  return deterministic ? steps()->now() : std::chrono::steady_clock::now();
}

std::vector<std::string> system::implementation::stop_all(std::chrono::milliseconds deadline) {
  if (!deterministic && forked()) return {};
  deadline = detail::bounded_wait(deadline);
  const detail::tick until = clock.read() + deadline.count();
  gate->begin_stop();
  std::vector<detail::cell_ptr> all;
  {
    std::lock_guard lock{roots_guard};
    if (std::exchange(stopped, true)) return stuck;
    stop_deadline = until;
    all = roots.oldest_first();
  }
  // Kill a little before the deadline, so that what still can end does so within it.
  const detail::tick gentle = until - std::max<detail::tick>(deadline.count() / 10, 1);
  for (const auto& root : all) root->stop(exit_reason::shutdown(), deterministic ? 0 : gentle);
  const auto wait_until = [&](detail::tick at) {
    if (deterministic) {
      steps()->advance(std::max<detail::tick>(at - clock.read(), 0), 10'000'000);
      return;
    }
    std::unique_lock lock{roots_guard};
    roots_changed.wait_for(lock, std::chrono::milliseconds{at - clock.read()},
                           [&] { return roots.empty(); });
  };
  wait_until(gentle);
  {
    std::lock_guard lock{roots_guard};
    all = roots.oldest_first();
  }
  for (const auto& root : all) root->kill(exit_reason::killed());
  if (!all.empty()) wait_until(until);
  gate->close();
  if (detail::scheduler* s = threads()) {
    bool left;
    {
      std::lock_guard lock{roots_guard};
      left = !roots.empty();
    }
    if (left) stuck = s->running();
    if (stuck.empty()) {
      gate->wait_for_passes();
      at_stop.run();
      // A program's CAF actors may keep the workers busy until the system is destroyed.
      const detail::tick shortly = clock.read() + 1'000;
      s->wait_until_idle(caf_system->registry().running() > 0 ? shortly : std::max(until, shortly));
    }
    s->stop_within(std::chrono::milliseconds{
        std::max<detail::tick>(until - clock.read(), stuck.empty() ? 1'000 : 1)});
  }
  gate->finish_requests();
  return stuck;
}

system::system(system_options options) : system(std::make_unique<implementation>(options, false)) {}

system::system(std::unique_ptr<implementation> impl) noexcept : impl_(std::move(impl)) {
  impl_->gate = std::make_shared<detail::outside_gate>(*this);
}

std::chrono::system_clock::time_point system::implementation::wall_time() const noexcept {
  const auto* const test = steps();
  return test ? test->wall_time() : std::chrono::system_clock::now();
}

system::~system() {
  if (!impl_) return;
  if (!impl_->deterministic && impl_->forked()) {
    static_cast<void>(impl_.release());  // none of its threads is here: it cannot end
    return;
  }
  const auto end = [this] {
    if (impl_->stop_all(std::chrono::seconds{5}).empty()) {
      impl_->gate->detach();
      impl_->traces->close();
      impl_.reset();
      return;
    }
    std::fprintf(stderr, "coppice: actors did not return from a handler:");
    for (const std::string& path : impl_->stuck) std::fprintf(stderr, " %s", path.c_str());
    std::fprintf(stderr, "\ncoppice: a C++ thread cannot be killed: exiting the process\n");
    std::_Exit(EXIT_FAILURE);
  };
  detail::apart(end);
}

std::vector<std::string> system::stop(std::chrono::milliseconds deadline) {
  return impl_->stop_all(deadline);
}

detail::cell_ptr system::spawn_cell(const detail::actor_type& type, detail::factory_ref made_by,
                                    const spawn_options& options) {
  const auto wrong_character = [](unsigned char c) { return c < 0x20 || c == '/' || c == 0x7f; };
  if (options.id.empty() || options.id.size() > 64 ||
      std::any_of(options.id.begin(), options.id.end(), wrong_character))
    throw bad_result{wrong_id(options.id)};
  if (options.capacity < 1 || options.capacity > detail::lane::max_capacity)
    throw bad_result{
        error{errc::invalid, "a mailbox's capacity is 1 to 60000 events; this one is " +
                                 std::to_string(options.capacity)}};
  detail::cell_options set_up;
  set_up.capacity = options.capacity;
  set_up.mailbox_bytes = options.mailbox_bytes;
  set_up.policy = options.on_full;
  set_up.own_thread = options.own_thread;
  set_up.ends_with_incarnation = true;
  detail::cell_ptr x = detail::make_cell(*impl_, type, made_by, options.id, set_up, nullptr, 0);
  impl_->start_root(x);
  return x;
}

void system::stop_cell(detail::cell* x, const exit_reason& why) {
  if (x) x->stop(why, x->deadline_in(5'000));
}

void system::signal_cell(detail::cell* x, const exit_reason& why) {
  if (!x) return;
  if (why.what() == exit_reason::kind::kill) x->raise_stop_token();
  x->tell(detail::control::signal, why);
}

dead_letter_counts system::dead_letters() const noexcept { return impl_->letters.counts(); }

unsigned system::workers() const noexcept {
  const auto* s = impl_->threads();
  return s ? s->worker_count() : 1;
}

std::vector<stall> system::stalls() const {
  auto* s = impl_->threads();
  return s ? s->stalls() : std::vector<stall>{};
}

caf::actor_system& caf_system(system& s) noexcept {
  return *detail::system_access::of(s).caf_system;
}

namespace detail {

core& core_of(system& s) noexcept { return *s.impl_; }

cell_ptr spawned(system& s, std::string_view id) { return spawned(*s.impl_, id); }

cell_ptr spawned(core& home, std::string_view id) {
  auto& all = system_access::of(home);
  std::lock_guard lock{all.roots_guard};
  return all.roots.find(id);
}

cell_ptr make_cell(core& home, const actor_type& type, factory_ref made_by, std::string_view id,
                   const cell_options& options, cell* parent, std::uint32_t index) {
  auto& all = system_access::of(home);
  const auto make = [&] {
    return cell_layout::make(home, *all.caf_system, type, made_by, id, options, parent, index);
  };
  return options.own_thread && all.threads() ? all.threads()->make_with_own_thread(make) : make();
}

void replace_factory(cell& x, void* factory) noexcept { cell_layout::replace_factory(x, factory); }

const std::shared_ptr<outside_gate>& outside_gate::of(core& home) noexcept {
  return system_access::of(home).gate;
}

caf_bridge& caf_bridge::of(core& home) noexcept { return system_access::of(home).bridge; }

std::unique_ptr<system> system_access::make_deterministic(system_options options,
                                                          std::uint64_t seed) {
  auto s =
      std::unique_ptr<system>{new system{std::make_unique<system::implementation>(options, true)}};
  s->impl_->steps()->seed(seed);
  s->impl_->seed = seed * 0x9e37'79b9'7f4a'7c15;  // neighbours differ in every bit
  return s;
}

}  // namespace detail
}  // namespace coppice
