// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"
#include "validation.hpp"

#include <coppice/actors/label.hpp>
#include <coppice/runtime/cluster/missed_events.hpp>
#include <coppice/runtime/http/json.hpp>
#include <coppice/runtime/http/stream.hpp>

#include <chrono>
#include <memory>
#include <utility>
#include <vector>

namespace chat {

using namespace std::chrono_literals;

// The frames that a page receives, besides the router's answers to its own.
struct people_frame {
  std::vector<coppice::registry_entry<online>> added, removed;
};
struct message_frame {
  message said;
};
struct missed_frame {
  bool missed = true;
};
struct heartbeat {};

/// The actor of one WebSocket. It has no code for leaving: its entry, its membership and its
/// notices end with it, or with its node.
class visitor : public coppice::actor<coppice::registry_changed<online>, message,
                                      coppice::missed_events, heartbeat> {
 public:
  visitor(rooms all, caller who, std::shared_ptr<coppice::http::stream> socket)
      : rooms_(std::move(all)), who_(std::move(who)), socket_(std::move(socket)) {}
  ~visitor() { socket_->disconnect(); }

  void started() {
    set_label(*this, who_.user);
    join(*this, rooms_.messages, who_.room);
    register_entry(*this, rooms_.people, online{who_.room, who_.user});
    follow_entries(*this, rooms_.people, who_.room);
    follow_entries(*this, rooms_.people, every_room);
    send_every(2s, heartbeat{});
  }

  void on(const coppice::registry_changed<online>& people) {
    write(people_frame{people.added, people.removed});
  }
  coppice::done on(const message& said) {
    write(message_frame{said});
    return {};
  }
  void on(const coppice::missed_events&) { write(missed_frame{}); }
  /// Shows the page that its node is alive, and this actor that the socket is still open.
  void on(const heartbeat& beat) { write(beat); }

 private:
  template <class Frame>
  void write(const Frame& frame) {
    // The push fails if the client has left, or has fallen too far behind.
    if (!socket_->push(coppice::http::to_json(frame))) {
      stop();
    }
  }

  const rooms rooms_;
  const caller who_;
  const std::shared_ptr<coppice::http::stream> socket_;
};

}  // namespace chat
