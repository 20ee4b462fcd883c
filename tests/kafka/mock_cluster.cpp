// SPDX-License-Identifier: BSD-3-Clause
// Hosts librdkafka's mock cluster on loopback, in a process that outlives the nodes under test.
// Usage: kafka_mock [BROKERS]
//
// The first line of output is the bootstrap list. Each line of input is a command, answered with
// "ok" or "error: ...". The process exits at the end of its input. Brokers are numbered from 1.
//
//     topic NAME PARTITIONS           creates a topic, and a coordinator for the group NAME
//     down BROKER                     stops a broker, and moves its roles to running brokers
//     up BROKER                       starts it again
//     leader TOPIC PARTITION BROKER   moves a leader; with broker -1 the partition has none
//     rotate                          moves every leader and coordinator to the next broker
//     coordinator GROUP BROKER        moves a group's coordinator
//     delay BROKER MILLISECONDS       delays the broker's responses
//     fail API_KEY CODE COUNT         answers the next requests with a Kafka error code
//     clear API_KEY                   forgets those errors
//     topic-error TOPIC CODE          sets the topic's error in metadata; 0 removes it
//
// The mock keeps only the last 5 MiB of each partition, creates unknown topics on first use, has
// no TLS or SASL, and takes a second less than the session timeout for a rebalance.
#include <librdkafka/rdkafka.h>
// The mock's header must be included second.
#include <librdkafka/rdkafka_mock.h>

#include <cstdint>
#include <iostream>
#include <map>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <vector>

namespace {

using status = rd_kafka_resp_err_t;
constexpr status ok = RD_KAFKA_RESP_ERR_NO_ERROR, bad_command = RD_KAFKA_RESP_ERR__INVALID_ARG;

/// Adds the elections that a real cluster holds when a broker stops.
class cluster {
 public:
  cluster(rd_kafka_mock_cluster_t* mock, int brokers) : mock_(mock), brokers_(brokers) {}

  status execute(const std::string& line) {
    std::istringstream in{line};
    std::string verb, name;
    int a = 0, b = 0, count = 0;
    in >> verb;
    if (verb == "topic" && in >> name >> a && a > 0) return create_topic(name, a);
    if (verb == "down" && in >> a && exists(a)) return set_running(a, false);
    if (verb == "up" && in >> a && exists(a)) return set_running(a, true);
    if (verb == "leader" && in >> name >> a >> b) return set_leader(name, a, b);
    if (verb == "rotate") return elect(true);
    if (verb == "coordinator" && in >> name >> a && exists(a)) return set_coordinator(name, a);
    if (verb == "delay" && in >> a >> b) return rd_kafka_mock_broker_set_rtt(mock_, a, b);
    if (verb == "fail" && in >> a >> b >> count && count > 0) {
      const std::vector<status> errors(static_cast<std::size_t>(count), static_cast<status>(b));
      rd_kafka_mock_push_request_errors_array(mock_, static_cast<std::int16_t>(a), errors.size(),
                                              errors.data());
    } else if (verb == "clear" && in >> a) {
      rd_kafka_mock_clear_request_errors(mock_, static_cast<std::int16_t>(a));
    } else if (verb == "topic-error" && in >> name >> a) {
      rd_kafka_mock_topic_set_error(mock_, name.c_str(), static_cast<status>(a));
    } else {
      return bad_command;
    }
    return ok;
  }

 private:
  bool exists(int broker) const { return broker >= 1 && broker <= brokers_; }

  /// The next running broker, or `broker` if there is none.
  int successor(int broker) const {
    for (int step = 0; step < brokers_; ++step)
      if (const int next = (broker + step + brokers_) % brokers_ + 1; !stopped_.contains(next))
        return next;
    return broker;
  }

  status create_topic(const std::string& name, int partitions) {
    status outcome = rd_kafka_mock_topic_create(mock_, name.c_str(), partitions, brokers_);
    for (int p = 0; p < partitions && outcome == ok; ++p)
      outcome = set_leader(name, p, successor(p % brokers_ + 1));
    return outcome == ok ? set_coordinator(name, successor(brokers_)) : outcome;
  }

  status set_leader(const std::string& topic, int partition, int broker) {
    const status outcome =
        rd_kafka_mock_partition_set_leader(mock_, topic.c_str(), partition, broker);
    if (outcome == ok) leaders_[{topic, partition}] = broker;
    return outcome;
  }

  status set_coordinator(const std::string& group, int broker) {
    coordinators_[group] = broker;
    return rd_kafka_mock_coordinator_set(mock_, "group", group.c_str(), broker);
  }

  status set_running(int broker, bool running) {
    if (running ? stopped_.erase(broker) == 0 : !stopped_.insert(broker).second) return ok;
    const status outcome = running ? rd_kafka_mock_broker_set_up(mock_, broker)
                                   : rd_kafka_mock_broker_set_down(mock_, broker);
    return outcome == ok ? elect(false) : outcome;
  }

  /// Moves the roles of stopped brokers, or all roles.
  status elect(bool all) {
    status outcome = ok;
    for (const auto& [partition, broker] : leaders_)
      if (outcome == ok && (all || stopped_.contains(broker)))
        outcome = set_leader(partition.first, partition.second, successor(broker));
    for (const auto& [group, broker] : coordinators_)
      if (outcome == ok && (all || stopped_.contains(broker)))
        outcome = set_coordinator(group, successor(broker));
    return outcome;
  }

  rd_kafka_mock_cluster_t* const mock_;
  const int brokers_;
  std::set<int> stopped_;
  std::map<std::pair<std::string, int>, int> leaders_;
  std::map<std::string, int> coordinators_;
};

}  // namespace

int main(int argc, char** argv) {
  int brokers = 3;
  if (argc > 2 || (argc == 2 && !(std::istringstream{argv[1]} >> brokers)) || brokers < 1) {
    std::cerr << "usage: kafka_mock [BROKERS]\n";
    return 2;
  }
  char reason[256] = "";
  rd_kafka_conf_t* const conf = rd_kafka_conf_new();
  rd_kafka_conf_set(conf, "log_level", "3", nullptr, 0);  // this handle needs no bootstrap list
  const std::unique_ptr<rd_kafka_t, decltype(&rd_kafka_destroy)> host{
      rd_kafka_new(RD_KAFKA_PRODUCER, conf, reason, sizeof reason), &rd_kafka_destroy};
  const std::unique_ptr<rd_kafka_mock_cluster_t, decltype(&rd_kafka_mock_cluster_destroy)> mock{
      host ? rd_kafka_mock_cluster_new(host.get(), brokers) : nullptr,
      &rd_kafka_mock_cluster_destroy};
  if (!mock) {
    std::cerr << "cannot start the mock cluster: " << reason << '\n';
    return 1;
  }
  std::cout << rd_kafka_mock_cluster_bootstraps(mock.get()) << std::endl;
  cluster kafka{mock.get(), brokers};
  for (std::string line; std::getline(std::cin, line);) {
    const status outcome = kafka.execute(line);
    if (outcome == ok) std::cout << "ok" << std::endl;
    else std::cout << "error: " << line << ": " << rd_kafka_err2str(outcome) << std::endl;
  }
}
