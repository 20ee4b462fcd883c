// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/coppice.hpp>

#include <fstream>
#include <iomanip>

namespace auctions {

/// Simulates a mail for each accepted bid, by appending a line to mail.txt. Like any effect outside
/// the store, a mail can be repeated after a failure.
class mailer : public coppice::actor<bid_placed> {
 public:
  coppice::result<coppice::done> on(const bid_placed& placed) {
    std::ofstream file{"mail.txt", std::ios::app};
    file << placed.number << ' ' << placed.cents << ' ' << std::quoted(placed.id) << '\n';
    file.flush();
    if (!file) {
      // The subscription keeps the message, and delivers it again.
      return coppice::retry_later("cannot write mail.txt");
    }
    return coppice::done{};
  }
};

}  // namespace auctions
