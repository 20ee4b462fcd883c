// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/up_state.hpp>

#include <algorithm>

#include <boost/json.hpp>

namespace coppice::command {

namespace json = boost::json;

std::string write_up_state(const up_state& state) {
  json::array files;  // most nodes share one version of the file
  json::object nodes;
  for (const auto& [name, node] : state.nodes) {
    const json::value text(node.config_text);
    auto* file = std::find(files.begin(), files.end(), text);
    if (file == files.end()) file = files.insert(file, text);
    nodes[name] = json::object{{"kept", node.kept},
                               {"running", node.running},
                               {"stopping", node.stopping},
                               {"starts", node.starts},
                               {"start_requests", node.start_requests},
                               {"last_end", node.last_end},
                               {"file", file - files.begin()}};
    if (node.can_revert) nodes[name].as_object()["can_revert"] = true;
    if (node.is_clean_end) nodes[name].as_object()["clean_end"] = true;
  }
  const up_context& context = state.context;
  json::object body{{"pid", state.up.number},
                    {"started", state.up.started},
                    {"protocol", state.protocol},
                    {"config_path", context.config_path},
                    {"selection", json::array(context.selection.begin(), context.selection.end())},
                    {"search_path", context.search_path},
                    {"directory", context.directory},
                    {"nodes", std::move(nodes)},
                    {"files", std::move(files)}};
  if (state.store)
    body["store"] = json::object{{"pid", state.store->number}, {"started", state.store->started}};
  return json::serialize(body);
}

std::optional<up_state> read_up_state(std::string_view text) try {
  json::parse_options options;
  options.allow_invalid_utf8 = true;  // paths are arbitrary bytes
  const json::value body = json::parse(text, {}, options);
  const auto as_text = [](const json::value& v) { return std::string{v.as_string()}; };
  up_state state;
  const auto as_process = [](const json::value& v) {
    return process_id{v.at("pid").to_number<pid_t>(), v.at("started").to_number<std::uint64_t>()};
  };
  state.up = as_process(body);
  const json::value* const protocol = body.as_object().if_contains("protocol");
  state.protocol = protocol ? protocol->to_number<std::uint32_t>() : 1;
  if (const json::value* const store = body.as_object().if_contains("store"))
    state.store = as_process(*store);
  state.context.config_path = as_text(body.at("config_path"));
  for (const json::value& name : body.at("selection").as_array())
    state.context.selection.push_back(as_text(name));
  state.context.search_path = as_text(body.at("search_path"));
  state.context.directory = as_text(body.at("directory"));
  for (const auto& entry : body.at("nodes").as_object()) {
    const json::value& node = entry.value();
    state.nodes[std::string{entry.key()}] = {
        .kept = node.at("kept").as_bool(),
        .running = node.at("running").as_bool(),
        .stopping = node.at("stopping").as_bool(),
        .starts = node.at("starts").to_number<std::uint64_t>(),
        .start_requests = node.at("start_requests").to_number<std::uint64_t>(),
        .last_end = as_text(node.at("last_end")),
        .config_text = as_text(body.at("files").at(node.at("file").to_number<std::size_t>())),
        .can_revert = node.as_object().contains("can_revert"),
        .is_clean_end = node.as_object().contains("clean_end")};
  }
  return state;
} catch (const std::exception&) {
  return std::nullopt;
}

std::string start_failure(const process_state& before, const process_state& now) {
  // With the launcher's backoff this takes about 3 s, enough for a port or a lock to be released.
  constexpr std::uint64_t tolerated_starts = 5;
  if (now.running) return {};
  const std::string why =
      (now.last_end.empty() ? "it has exited" : now.last_end) + " (see the output of `coppice up`)";
  if (!now.kept) return before.kept || now.starts > before.starts ? why : std::string{};
  return now.starts > before.starts + tolerated_starts ? why + "; `up` keeps retrying"
                                                       : std::string{};
}

}  // namespace coppice::command
