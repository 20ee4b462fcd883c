// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/generated_token_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/node/mode_file_private.hpp>
#include <coppice/runtime/wire/files_private.hpp>

#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <format>

namespace coppice::detail {

namespace {

constexpr std::size_t token_bytes = 24;
constexpr const char* token_suffix = ".token";

result<std::string> token_in(const std::filesystem::path& file) {
  auto text = coppice::wire::read_whole(file);
  if (!text) return text;
  if (text->ends_with('\n')) text->pop_back();
  if (text->size() == 2 * token_bytes &&
      text->find_first_not_of("0123456789abcdef") == std::string::npos)
    return text;
  return error{errc::invalid, file.string() + " has no generated token: delete the file"};
}

result<void> create_token(const std::filesystem::path& file) {
  std::array<unsigned char, token_bytes> random{};
  if (::getentropy(random.data(), random.size()) != 0) return file_error(file, "generate a token");
  std::string text;
  for (const unsigned char each : random) text += std::format("{:02x}", each);
  if (auto made = make_directories(directory_of(file)); !made) return made;
  return coppice::wire::write_whole(file, text + '\n', false);
}

}  // namespace

std::filesystem::path token_file_path(const std::string& store_file, const std::string& cluster) {
  return mode_file_path(store_file, cluster, {}).replace_filename(cluster + token_suffix);
}

result<std::string> own_token(const std::filesystem::path& file) {
  struct stat found {};
  if (::lstat(file.c_str(), &found) != 0) {
    const result<void> created = create_token(file);  // another node may be faster
    if (::lstat(file.c_str(), &found) != 0)
      return created ? file_error(file, "read the token") : created.error();
  }
  if (found.st_uid != ::geteuid() || (found.st_mode & (S_IRWXG | S_IRWXO)) != 0)
    return error{errc::denied, file.string() + " is not private to this user: delete the file"};
  return token_in(file);
}

result<std::string> read_generated_token(const std::filesystem::path& file,
                                         const std::string& cluster) {
  if (file.filename() != cluster + token_suffix)
    return error{errc::invalid, "the node names a token file of another cluster"};
  return token_in(file);
}

}  // namespace coppice::detail
