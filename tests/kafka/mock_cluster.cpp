// SPDX-License-Identifier: BSD-3-Clause
// Hosts librdkafka's mock cluster on loopback, in a process that outlives the nodes under test.
// Usage: kafka_mock [BROKERS | --real BOOTSTRAP]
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
//     answer BROKER CODE MS COUNT     answers its next produce requests with a code, and late; with
//                                     code 0 it appends at once, and only the response is late
//     offset GROUP PARTITION OFFSET   commits without metadata in the group's topic, as Kafka's
//                                     tools do; the group must be empty
//     topic-error TOPIC CODE          sets the topic's error in metadata; 0 removes it
//
// The mock keeps only the last 5 MiB of each partition, creates unknown topics on first use, has
// no TLS or SASL, and takes a second less than the session timeout for a rebalance. It
// checks no sequence numbers, so it accepts a batch after refusing its predecessor, whose records
// then fail. Tests that make produce requests fail therefore set max.in.flight=1.
//
// With --real, `topic` creates the topic on that cluster, and the process deletes it at its exit.
// The other commands are answered with "unsupported".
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
    if (int ms = 0; verb == "answer" && in >> a >> b >> ms >> count && exists(a))
      return answer_produce_requests(a, b, ms, count);
    if (verb == "offset" && in >> name >> a >> b) return commit(name, a, b);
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

  status answer_produce_requests(int broker, int code, int delay_ms, int count) {
    constexpr std::int16_t produce = 0;
    status outcome = ok;
    for (int i = 0; i < count && outcome == ok; ++i)
      outcome =
          rd_kafka_mock_broker_push_request_error_rtts(mock_, broker, produce, 1, code, delay_ms);
    return outcome;
  }

  status commit(const std::string& group, int partition, int offset) {
    rd_kafka_conf_t* const conf = rd_kafka_conf_new();
    rd_kafka_conf_set(conf, "group.id", group.c_str(), nullptr, 0);
    rd_kafka_conf_set(conf, "bootstrap.servers", rd_kafka_mock_cluster_bootstraps(mock_), nullptr,
                      0);
    rd_kafka_t* const tool = rd_kafka_new(RD_KAFKA_CONSUMER, conf, nullptr, 0);
    if (!tool) return bad_command;
    rd_kafka_topic_partition_list_t* const list = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(list, group.c_str(), partition)->offset = offset;
    const status outcome = rd_kafka_commit(tool, list, 0);
    rd_kafka_topic_partition_list_destroy(list);
    rd_kafka_destroy(tool);
    return outcome;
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

/// The topics that tests create on a real cluster.
class real_topics {
 public:
  explicit real_topics(rd_kafka_t* client)
      : client_(client), replies_(rd_kafka_queue_new(client)) {}
  ~real_topics() {
    for (const std::string& name : created_) {
      rd_kafka_DeleteTopic_t* request = rd_kafka_DeleteTopic_new(name.c_str());
      rd_kafka_DeleteTopics(client_, &request, 1, nullptr, replies_);
      rd_kafka_DeleteTopic_destroy(request);
      if (!reply()) std::cerr << "cannot delete the topic " << name << '\n';
    }
    rd_kafka_queue_destroy(replies_);
  }
  real_topics(const real_topics&) = delete;
  real_topics& operator=(const real_topics&) = delete;

  status create(const std::string& name, int partitions) {
    constexpr int default_replication = -1;
    rd_kafka_NewTopic_t* request =
        rd_kafka_NewTopic_new(name.c_str(), partitions, default_replication, nullptr, 0);
    if (!request) return bad_command;
    rd_kafka_CreateTopics(client_, &request, 1, nullptr, replies_);
    rd_kafka_NewTopic_destroy(request);
    const event answer = reply();
    if (!answer) return RD_KAFKA_RESP_ERR__TIMED_OUT;
    if (const status refusal = rd_kafka_event_error(answer.get())) return refusal;
    std::size_t count = 0;
    const auto* const topics = rd_kafka_CreateTopics_result_topics(
        rd_kafka_event_CreateTopics_result(answer.get()), &count);
    const status outcome = count == 1 ? rd_kafka_topic_result_error(topics[0]) : bad_command;
    if (outcome == ok) created_.push_back(name);
    return outcome;
  }

 private:
  using event = std::unique_ptr<rd_kafka_event_t, decltype(&rd_kafka_event_destroy)>;
  event reply() { return {rd_kafka_queue_poll(replies_, 70'000), &rd_kafka_event_destroy}; }

  rd_kafka_t* const client_;
  rd_kafka_queue_t* const replies_;
  std::vector<std::string> created_;
};

void answer(const std::string& line, status outcome) {
  if (outcome == ok) std::cout << "ok" << std::endl;
  else std::cout << "error: " << line << ": " << rd_kafka_err2str(outcome) << std::endl;
}

int serve_real_cluster(rd_kafka_t* client, const char* bootstrap) {
  rd_kafka_brokers_add(client, bootstrap);
  std::cout << bootstrap << std::endl;
  real_topics topics{client};
  for (std::string line; std::getline(std::cin, line);) {
    std::string verb, name;
    int partitions = 0;
    if (std::istringstream{line} >> verb >> name >> partitions && verb == "topic")
      answer(line, topics.create(name, partitions));
    else std::cout << "unsupported" << std::endl;
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  int brokers = 3;
  const bool real = argc == 3 && argv[1] == std::string{"--real"};
  if (!real &&
      (argc > 2 || (argc == 2 && !(std::istringstream{argv[1]} >> brokers)) || brokers < 1)) {
    std::cerr << "usage: kafka_mock [BROKERS | --real BOOTSTRAP]\n";
    return 2;
  }
  char reason[256] = "";
  rd_kafka_conf_t* const conf = rd_kafka_conf_new();
  rd_kafka_conf_set(conf, "log_level", "3", nullptr, 0);  // this handle needs no bootstrap list
  const std::unique_ptr<rd_kafka_t, decltype(&rd_kafka_destroy)> host{
      rd_kafka_new(RD_KAFKA_PRODUCER, conf, reason, sizeof reason), &rd_kafka_destroy};
  if (host && real) return serve_real_cluster(host.get(), argv[2]);
  const std::unique_ptr<rd_kafka_mock_cluster_t, decltype(&rd_kafka_mock_cluster_destroy)> mock{
      host ? rd_kafka_mock_cluster_new(host.get(), brokers) : nullptr,
      &rd_kafka_mock_cluster_destroy};
  if (!mock) {
    std::cerr << "cannot start the mock cluster: " << reason << '\n';
    return 1;
  }
  std::cout << rd_kafka_mock_cluster_bootstraps(mock.get()) << std::endl;
  cluster kafka{mock.get(), brokers};
  for (std::string line; std::getline(std::cin, line);) answer(line, kafka.execute(line));
}
