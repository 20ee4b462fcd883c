// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/static_files_private.hpp>

#include <coppice/runtime/dashboard/requests_private.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace coppice::dashboard {

namespace {

constexpr std::string_view static_prefix = "/dashboard/";
constexpr const char* content_security_policy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const char* content_type_of(std::string_view file) {
  constexpr std::pair<std::string_view, const char*> types[] = {
      {".html", "text/html; charset=utf-8"},
      {".css", "text/css; charset=utf-8"},
      {".js", "text/javascript; charset=utf-8"},
      {".svg", "image/svg+xml"},
      {".png", "image/png"},
      {".json", "application/json"}};
  for (const auto& [extension, type] : types)
    if (file.ends_with(extension)) return type;
  return "text/plain; charset=utf-8";
}

}  // namespace

bool is_static_path(std::string_view path) noexcept {
  return path == "/" || path.starts_with(static_prefix);
}

http::response serve_static(const http::request& asked, std::span<const static_file> files) {
  const std::string wanted =
      asked.path == "/" ? "index.html" : asked.path.substr(static_prefix.size());
  const auto file = std::find_if(files.begin(), files.end(),
                                 [&](const static_file& f) { return f.name == wanted; });
  // The page's relative links work only at `/`.
  if (file == files.end() || asked.path == "/dashboard/index.html")
    return http::refusal(404, "there is no " + asked.path, "the dashboard is at /");
  if (asked.method != "GET") return wrong_method(asked, "GET");
  http::response answer{.content_type = content_type_of(file->name),
                        .headers = {{"Content-Security-Policy", content_security_policy},
                                    {"Referrer-Policy", "no-referrer"},
                                    {"Cache-Control", "no-cache"},
                                    {"ETag", std::string{file->etag}}}};
  if (value_in(asked.headers, "if-none-match").find(file->etag) != std::string::npos)
    answer.status = 304;
  else answer.body = file->content;
  return answer;
}

}  // namespace coppice::dashboard
