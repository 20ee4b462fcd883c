// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/store_flags.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/replicas/replicas.hpp>
#include <coppice/runtime/command/store/backup.hpp>
#include <coppice/runtime/command/store/store.hpp>
#include <coppice/runtime/command/store/store_move_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/detail/shard_set.hpp>

#include <cstddef>
#include <memory>
#include <ostream>
#include <utility>

#include <CLI/CLI.hpp>

namespace coppice::command {

namespace {

/// Holds what the options write to. The parser's callbacks own it.
class store_flags : public std::enable_shared_from_this<store_flags> {
 public:
  store_flags(CLI::App& parent, std::string file, const terminal& to, std::function<int()>& chosen)
      : parent_(parent), to_(to), chosen_(chosen), file_(std::move(file)) {}

  void add_serve() {
    CLI::App* const serve = add(
        "serve",
        "Serves the store file, or one member of a replicated store; `up` does this automatically.",
        [this](const store_location& at) {
          if (at.cluster && (member_ != 0 || at.cluster->store.replicas > 1))
            return serve_member(*at.cluster, file_, member_, to_);
          if (!at.file.empty()) return serve_store(at.file, listening_, to_);
          return refuse("a cluster with a `url` in [store] needs no store process");
        });
    takes_file(serve, "cluster,--config");
    takes_data(serve);
    serve->add_option("--member", member_, "with `replicas` in [store]: its number, from 1")
        ->excludes("--data");
    serve->add_option("--listening", listening_, "inherited listening socket")->group("");
  }

  void add_backup_and_restore() {
    const auto takes_backup = [this](CLI::App* on, const char* name, const char* help) {
      on->add_option(name, backup_, help)->type_name("FILE")->required();
      takes_file(on);
      takes_data(on);
    };
    takes_backup(add("backup", "Backs up the store, which may be in use.",
                     [this](const store_location& at) { return back_up(at, backup_, to_); }),
                 "to", "backup file to create; must not exist");
    CLI::App* const restoring =
        add("restore", "Restores the store from a backup; the cluster must be stopped.",
            [this](const store_location& at) { return restore(at, backup_, accepts_loss_, to_); });
    takes_backup(restoring, "from", "backup file written by `coppice store backup`");
    // An unset variable must not make the cluster's own store the target.
    restoring->get_option("--data")->check([](const std::string& path) {
      return path.empty() ? "the path is empty; name a file, or omit the option" : "";
    });
    restoring->add_flag("--yes", accepts_loss_,
                        "ignore connections that may be dead or of another cluster");
  }

  void add_recover() {
    CLI::App* const recover =
        add("recover", "Rebuilds a replicated store from one member after its majority is lost.",
            [this](const store_location& at) {
              return recover_member(*at.cluster, member_, accepts_loss_, to_);
            });
    recover->add_option("--member", member_, "the member that has survived")->required();
    recover->add_flag("--yes", accepts_loss_, "accept the loss of commits that it lacks");
    takes_file(recover);
  }

  void add_move() {
    CLI::App* const move =
        add("move", "Moves a shard to another server while the other shards serve.",
            [this](const store_location& at) {
              if (move_.target.empty() && !cancels_) return refuse("give --to URL or --cancel");
              return move_store_shard(*at.cluster, file_, move_, to_);
            });
    move->add_option("--shard", move_.shard, "its position in `shards` of [store], from 0")
        ->check(CLI::Range(0, int{store::max_shards} - 1))
        ->required();
    CLI::Option* const target =
        move->add_option("--to", move_.target, "the URL of an empty database or etcd cluster");
    move->add_flag_callback(
            "--no-copy", [this] { move_.copies = false; },
            "the URL is a new address of the shard's own database")
        ->needs(target);
    CLI::Option* const cancel =
        move->add_flag("--cancel", cancels_, "end an unfinished move; the shard stays where it was")
            ->excludes(target);
    move->add_flag("--yes", move_.accepts_loss,
                   "cancel even if the target may have served, and lose its commits")
        ->needs(cancel);
    takes_file(move);
  }

 private:
  using action = std::function<int(const store_location&)>;

  CLI::App* add(const char* name, const char* help, const action& go) {
    return parent_.add_subcommand(name, help)->final_callback([self = shared_from_this(), go] {
      self->chosen_ = [self, go] { return self->with_store(go); };
    });
  }
  void takes_file(CLI::App* on, const char* name = "--config") {
    on->add_option(name, file_, "the cluster file")->type_name("FILE")->capture_default_str();
  }
  void takes_data(CLI::App* on) {
    on->add_option("--data", data_, "the store file, for a program without a cluster file")
        ->type_name("FILE");
  }
  int with_store(const action& go) const {
    if (!data_.empty()) return go({.file = data_});
    const auto config = read_config(file_);
    if (!config) return refuse(sentence(config.error()));
    return go({config->store.url.empty() ? store_file(*config, file_) : "", &*config, file_});
  }
  int refuse(const std::string& why) const {
    to_.err << why << '\n';
    return exit_usage;
  }

  CLI::App& parent_;
  const terminal& to_;
  std::function<int()>& chosen_;
  std::string file_, data_, backup_;
  int listening_ = -1;
  std::size_t member_ = 0;
  store::move_request move_;
  bool accepts_loss_ = false, cancels_ = false;
};

}  // namespace

void add_store_commands(CLI::App& parser, const std::string& default_file, const terminal& to,
                        std::function<int()>& chosen) {
  CLI::App* const parent =
      parser.add_subcommand("store", "Serves, backs up or restores the store of durable state.");
  parent->require_subcommand(1);
  const auto flags = std::make_shared<store_flags>(*parent, default_file, to, chosen);
  flags->add_serve();
  flags->add_backup_and_restore();
  flags->add_recover();
  flags->add_move();
}

}  // namespace coppice::command
