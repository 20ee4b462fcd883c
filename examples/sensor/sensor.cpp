// SPDX-License-Identifier: BSD-3-Clause
// A service on two nodes: a sensor on one measures, a recorder on the other stores the readings.
#include <coppice/coppice.hpp>

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <fstream>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

using namespace std::chrono_literals;

// Events are plain structs; one that names its reply is a request. What goes to another node
// declares its name.
struct recorded {
  static constexpr std::string_view name = "sensor.recorded";
  std::int64_t readings;  // the total
};
struct record {
  static constexpr std::string_view name = "sensor.record";
  std::int64_t time_ms;  // identifies the reading
  double celsius;
  using reply = recorded;
};
struct tick {};

/// Keeps readings in a file, so that they outlive its crashes and its node's.
class recorder : public coppice::actor<record> {
 public:
  explicit recorder(std::string file) : file_(std::move(file)) {
    std::ifstream old{file_};
    for (record r{}; old >> r.time_ms >> r.celsius; ++readings_) last_ms_ = r.time_ms;
    log(*this, "has read its file", {{"file", file_}, {"readings", readings_}});
  }

  coppice::result<recorded> on(const record& r) {
    if (r.celsius > 100) throw std::runtime_error("that is no temperature");  // a crash
    if (r.time_ms > last_ms_) {  // otherwise it is stored, and only the reply was lost
      std::ofstream to{file_, std::ios::app};
      if (!(to << r.time_ms << ' ' << r.celsius << std::endl))
        return coppice::fail("cannot write " + file_);  // an error reply
      last_ms_ = r.time_ms;
      ++readings_;
    }
    return recorded{readings_};
  }

 private:
  std::string file_;
  std::int64_t last_ms_ = 0;
  std::int64_t readings_ = 0;
};

/// Measures once a second. A reading that was not recorded is sent again until it is.
class sensor : public coppice::actor<tick> {
 public:
  explicit sensor(coppice::ref<record> recorder) : recorder_(std::move(recorder)) {}

  void started() { send(self(), tick{}); }

  coppice::task<> on(const tick&) {
    if (!reading_) reading_ = measure();
    auto asked = ask(recorder_, *reading_, 2s);
    auto answer = co_await asked;  // other actors run meanwhile
    if (answer) {
      std::printf("%.1f degrees, readings: %lld\n", reading_->celsius,
                  static_cast<long long>(answer->readings));
    } else {
      std::printf("%.1f degrees: %s\n", reading_->celsius, answer.error().message().c_str());
    }
    // Drop a reading that crashed the recorder: it would crash it again.
    if (answer || answer.error().code() == coppice::errc::crashed) reading_.reset();
    send_after(1s, tick{});
  }

 private:
  record measure() {
    const auto since_1970 = wall_time(*this).time_since_epoch();
    const bool broken = ++measured_ % 10 == 0;
    return {std::chrono::floor<std::chrono::milliseconds>(since_1970).count(),
            broken ? 999.0 : 20.0 + 0.5 * static_cast<double>(measured_ % 4)};
  }

  coppice::ref<record> recorder_;  // stays valid when the recorder or its node restarts
  std::optional<record> reading_;
  int measured_ = 0;
};

int main(int argc, char** argv) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // flush each line, even into a pipe
  coppice::program service{"sensor", "Measures on one node and records on another."};
  std::string file = "readings.txt";
  service.option("--file", file, "where readings are kept");

  return service.run(argc, argv, [&](coppice::children& top) {
    coppice::cluster& nodes = service.cluster();
    const bool alone = !service.node().config;
    coppice::ref<record> desk;
    if (alone || nodes.has_role("store")) {
      desk = top.add<recorder>("recorder", file);
    } else {
      const auto stores = nodes.nodes_with("store");
      if (stores.empty()) throw std::runtime_error("no node has the role 'store'");
      desk = nodes.at<record>(stores.front() + ":/sensor/recorder").value();
    }
    if (alone || nodes.has_role("sensor")) top.add<sensor>("sensor", desk);
  });
}
