// SPDX-License-Identifier: BSD-3-Clause
// An actor for each client. Each frame is one command.
#pragma once

#include "entry.hpp"
#include "protocol.hpp"

#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/missed_events.hpp>
#include <coppice/runtime/tcp/listener.hpp>

#include <cctype>
#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pubsub {

namespace tcp = coppice::tcp;
using namespace std::chrono_literals;

struct message {
  static constexpr std::string_view name = "pubsub.message";
  std::string subject, text;
  static constexpr auto key = &message::subject;
  using reply = coppice::done;
};

struct backend {
  coppice::channel_ref<message> messages;
  coppice::ref<get_value, set_value, increment> entries;
  std::chrono::milliseconds idle_timeout{};  ///< the listener's
};

class connection : public coppice::actor<tcp::frame, message, coppice::missed_events> {
 public:
  connection(backend to, const tcp::accepted& a) : to_(std::move(to)), socket_(a.socket) {}

  /// The next command waits for this handler, so replies keep their order, and a publisher cannot
  /// outrun the channel.
  coppice::task<> on(const tcp::frame& f) {
    std::vector<std::string> words = decode(f.bytes);
    if (words.empty()) co_return;
    std::string verb = std::move(words.front());
    words.erase(words.begin());
    for (char& c : verb) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));

    if (verb == "SUBSCRIBE" && !words.empty()) {
      for (const std::string& subject : words) subscribe(subject);
    } else if (verb == "UNSUBSCRIBE") {
      unsubscribe(std::move(words));
    } else if (verb == "PING" && words.empty()) {
      socket_.write(subjects_.empty() ? "+PONG\r\n" : "*2\r\n" + bulk("pong") + bulk(""));
    } else if (verb == "QUIT") {
      socket_.write("+OK\r\n");
      stop();
    } else if (!subjects_.empty()) {
      socket_.write(error_reply("a subscriber can only SUBSCRIBE, UNSUBSCRIBE, PING and QUIT"));
    } else {
      auto executing = execute(verb, words);
      const auto reply = co_await executing;
      socket_.write(reply ? *reply : error_reply(reply.error().message()));
    }
  }

  coppice::done on(const message& m) {
    if (subjects_.contains(m.subject))  // it may have been sent before an UNSUBSCRIBE
      socket_.write("*3\r\n" + bulk("message") + bulk(m.subject) + bulk(m.text));
    return {};
  }

  /// A Redis client assumes that it misses nothing while it is connected.
  void on(const coppice::missed_events&) {
    if (subjects_.empty()) return;
    socket_.write(error_reply("messages may have been missed; connect and subscribe again"));
    stop();
  }

 private:
  static constexpr auto deadline = 30s;

  coppice::task<coppice::result<std::string>> execute(const std::string& verb,
                                                      const std::vector<std::string>& words) {
    if (verb == "ECHO" && words.size() == 1) co_return bulk(words[0]);
    if (verb == "PUBLISH" && words.size() == 2) {
      auto publishing = ask(to_.messages, message{words[0], words[1]}, deadline);
      const auto published = co_await publishing;
      if (!published) co_return published.error();
      co_return integer(0);  // a channel does not tell how many members a key has
    }
    if (verb == "GET" && words.size() == 1) {
      auto reading = ask(to_.entries, get_value{words[0]}, deadline);
      const auto found = co_await reading;
      if (!found) co_return found.error();
      co_return bulk_or_null(found->text);
    }
    if (verb == "SET" && words.size() == 2) {
      auto storing = ask(to_.entries, set_value{words[0], words[1]}, deadline);
      const auto stored = co_await storing;
      if (!stored) co_return stored.error();
      co_return std::string{"+OK\r\n"};
    }
    if (verb == "INCR" && words.size() == 1) {
      auto adding = ask(to_.entries, increment{words[0]}, deadline);
      const auto sum = co_await adding;
      if (!sum) co_return sum.error();
      co_return integer(sum->number);
    }
    co_return error_reply("unknown command '" + verb.substr(0, 32) + "', or wrong arguments");
  }

  void subscribe(const std::string& subject) {
    try {
      join(*this, to_.messages, subject);
      subjects_.insert(subject);
      confirm("subscribe", subject);
    } catch (const coppice::bad_result& limit) {  // the client's mistake is no failure of the node
      socket_.write(error_reply(limit.what()));
    }
  }

  void unsubscribe(std::vector<std::string> named) {
    if (named.empty()) named.assign(subjects_.begin(), subjects_.end());
    if (named.empty()) confirm("unsubscribe", std::nullopt);
    for (const std::string& subject : named) {
      if (subjects_.erase(subject) > 0) leave(*this, to_.messages, subject);
      confirm("unsubscribe", subject);
    }
  }

  void confirm(const std::string& change, const std::optional<std::string>& subject) {
    socket_.idle_timeout(subjects_.empty() ? to_.idle_timeout : 0ms);  // a subscriber only listens
    socket_.write("*3\r\n" + bulk(change) + bulk_or_null(subject) + integer(std::ssize(subjects_)));
  }

  const backend to_;
  const tcp::socket socket_;
  std::set<std::string> subjects_;
};

}  // namespace pubsub
