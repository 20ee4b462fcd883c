// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/node_call.hpp>
#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/http/client.hpp>

#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

/// What the commands share: where they print, which cluster they work on, how its nodes are called.
namespace coppice::command {

struct terminal {
  std::ostream& out;
  std::ostream& err;
};

/// An error's sentence for people: without its code.
std::string sentence(const error& e);

/// What a command is about: `alpha:/shop/stock`, `/shop/stock` or `alpha`.
struct target {
  std::string node{};
  std::string path{};  ///< begins with a slash, or is empty
};
/// The error says how it is written.
result<target> target_of(std::string_view text);

/// The nodes with these names; none given: all. The error names the one that is not there.
result<std::vector<node_config>> chosen(const cluster_config& config,
                                        const std::vector<std::string>& names);

/// The nodes of the range with this name, in order; empty if there is none.
std::vector<node_config> nodes_of_range(const cluster_config& config, std::string_view range);

/// Whether the entry is for a client program: its range may be empty, and names no `program`.
bool is_client(const node_config& node);

/// Where a node's HTTP can be reached, and with what: its token, and with http_tls a certificate
/// whose key can be read here, that of an admin first. The error says what is lacking.
result<node_call> reach(const cluster_config& config, const node_config& node, std::string path);

/// What a node answers to a GET, if that is a 200; else the error is a sentence.
result<std::string> answer_of(const cluster_config& config, const node_config& node,
                              const std::string& path,
                              std::chrono::milliseconds timeout = std::chrono::seconds{2});

/// A node's answer that is no 200 or 202: its error, in words.
std::string refusal_in(const http::response& answer);

/// Whether a node's address, or where it listens, is one of this machine.
bool is_here(const node_config& node);

}  // namespace coppice::command
