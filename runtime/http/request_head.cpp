// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/request_head_private.hpp>

#include <algorithm>

#include <boost/beast/http/rfc7230.hpp>

namespace coppice::http {

void request_head::clear() {
  // An idle connection keeps only the memory of an ordinary request.
  constexpr std::size_t kept_bytes = 2'048, kept_fields = 32;
  if (text_.capacity() > kept_bytes) std::string{}.swap(text_);
  if (fields_.capacity() > kept_fields) std::vector<entry>{}.swap(fields_);
  text_.clear();
  fields_.clear();
  method_ = target_ = {};
  is_1_1_ = true;
}

request_head::range request_head::append(std::string_view text) {
  const range added{text_.size(), text.size()};
  text_ += text;
  return added;
}

void request_head::set_request_line(std::string_view method, std::string_view target, bool is_1_1) {
  method_ = append(method);
  target_ = append(target);
  is_1_1_ = is_1_1;
}

void request_head::add(field id, std::string_view name, std::string_view value) {
  const range lower_case = append(name);
  for (char *c = &text_[lower_case.begin], *const end = c + name.size(); c != end; ++c)
    if (*c >= 'A' && *c <= 'Z') *c = static_cast<char>(*c - 'A' + 'a');
  fields_.push_back({id, lower_case, append(value)});
}

void request_head::retarget(std::string_view host, std::string_view target) {
  std::erase_if(fields_, [](const entry& x) { return x.id == field::host; });
  add(field::host, "host", host);
  target_ = append(target);
}

bool request_head::keeps_alive() const {
  const auto has_option = [this](const char* option) {
    return std::ranges::any_of(fields_, [&](const entry& x) {
      if (x.id != field::connection) return false;
      const std::string_view value = view(x.value);
      return boost::beast::http::token_list{{value.data(), value.size()}}.exists(option);
    });
  };
  return !has_option("close") && (is_1_1_ || has_option("keep-alive"));
}

std::size_t request_head::count(field id) const noexcept {
  return static_cast<std::size_t>(std::ranges::count(fields_, id, &entry::id));
}

std::string_view request_head::first(field id) const noexcept {
  const auto found = std::ranges::find(fields_, id, &entry::id);
  return found == fields_.end() ? std::string_view{} : view(found->value);
}

std::string_view request_head::last(field id) const noexcept {
  const auto found = std::ranges::find(fields_.rbegin(), fields_.rend(), id, &entry::id);
  return found == fields_.rend() ? std::string_view{} : view(found->value);
}

request request_head::to_request() const {
  request asked;
  asked.method = method() == "HEAD" ? "GET" : method();
  asked.accept = first(field::accept);
  for (const entry& x : fields_) {
    const auto [at, is_new] = asked.headers.try_emplace(std::string{view(x.name)}, view(x.value));
    if (is_new) continue;
    if (!at->second.empty()) at->second += x.id == field::cookie ? "; " : ", ";
    at->second += view(x.value);
  }
  return asked;
}

}  // namespace coppice::http
