// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

struct sqlite3;
struct sqlite3_stmt;

namespace coppice::store {

/// A sorted map in an unlinked temporary file, for the keys that a backup has downloaded. After an
/// error all operations do nothing, so the caller checks `status` before it trusts their results.
class row_spool {
 public:
  row_spool();

  result<void> status() const;
  void put(std::string_view key, std::string_view value);
  /// Returns whether the key existed.
  bool erase(std::string_view key);
  /// Empty if the key does not exist.
  std::string get(const std::string& key);
  /// The first entries from `from` to before `to`, about a MiB.
  std::vector<piece> scan(std::string_view from, std::string_view to);

 private:
  struct closer {
    void operator()(sqlite3* file) const noexcept;
    void operator()(sqlite3_stmt* prepared) const noexcept;
  };
  using statement = std::unique_ptr<sqlite3_stmt, closer>;

  bool check(int code);
  statement prepare(const char* sql);
  std::vector<piece> run(const statement& prepared,
                         std::initializer_list<std::string_view> arguments);

  std::unique_ptr<sqlite3, closer> file_;
  statement put_, erase_, scan_;
  std::string failure_;
};

}  // namespace coppice::store
