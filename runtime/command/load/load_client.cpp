// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_client_private.hpp>

#include <array>
#include <new>
#include <stdexcept>

namespace coppice::command::load {

namespace {

void require_ok(CURLMcode code) {
  if (code != CURLM_OK)
    throw std::runtime_error{std::string{"libcurl failed: "} + curl_multi_strerror(code)};
}

void require_ok(CURLcode code) {
  if (code != CURLE_OK)
    throw std::runtime_error{std::string{"libcurl failed: "} + curl_easy_strerror(code)};
}

template <class Value>
void set_option(CURL* easy, CURLoption option, Value value) {
  require_ok(curl_easy_setopt(easy, option, value));
}

std::size_t discard_body(char*, std::size_t size, std::size_t count, void*) { return size * count; }

/// libcurl repeats a request if a reused connection closes without a response. That would hide
/// the failure, and the server might execute the request twice.
int allow_one_attempt(void* attempts, char*, char*, int, int) {
  return ++*static_cast<int*>(attempts) == 1 ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

}  // namespace

/// A reusable libcurl handle with the state of its current request.
struct client::slot {
  libcurl::header_list headers;
  std::array<char, CURL_ERROR_SIZE> message{};
  std::uint64_t number = 0;  ///< 0 while the slot is free
  int attempts = 0;
  libcurl::easy easy = libcurl::make_easy();

  void add_header(const std::string& line) {
    if (!libcurl::append(headers, line)) throw std::bad_alloc{};
  }

  // To libcurl, `Name:` removes a default header and `Name;` sends an empty one.
  void set_headers(const std::vector<std::string>& lines) {
    headers.reset();
    for (const std::string& line : lines) {
      const auto colon = line.find(':');
      const bool empty = line.find_first_not_of(" \t", colon + 1) == std::string::npos;
      add_header(empty ? line.substr(0, colon) + ';' : line);
    }
    add_header("Expect:");  // 100-continue would add a round trip
    add_header("Content-Type:");  // libcurl would default to a form's type
    set_option(easy.get(), CURLOPT_HTTPHEADER, headers.get());
  }

  completion finish(CURLcode code) const {
    const long status = libcurl::response_status(easy.get());
    if (code == CURLE_OK && status >= 100 && status <= 999) return {number, status_outcome(status)};
    if (code == CURLE_OK) return {number, outcome::transfer_failed, "the status is invalid"};
    if (attempts > 1)
      return {number, outcome::transfer_failed, "the connection closed without a response"};
    const outcome failed = attempts == 0 ? outcome::connect_failed : outcome::transfer_failed;
    return {number, code == CURLE_OPERATION_TIMEDOUT ? outcome::timeout : failed,
            message[0] ? message.data() : curl_easy_strerror(code)};
  }
};

client::client(std::size_t connections, std::chrono::milliseconds timeout)
    : connections_(connections), timeout_(timeout), multi_(libcurl::make_multi()) {
  if (!multi_) throw std::runtime_error{"libcurl could not be initialised"};
  curl_multi_setopt(multi_.get(), CURLMOPT_MAX_TOTAL_CONNECTIONS, static_cast<long>(connections));
  curl_multi_setopt(multi_.get(), CURLMOPT_MAXCONNECTS, static_cast<long>(connections));
}

client::~client() {
  for (const auto& used : slots_) curl_multi_remove_handle(multi_.get(), used->easy.get());
}

client::slot& client::take_slot() {
  if (!free_.empty()) {
    slot* const reused = free_.back();
    free_.pop_back();
    return *reused;
  }
  slot& made = *slots_.emplace_back(std::make_unique<slot>());
  CURL* const easy = made.easy.get();
  set_option(easy, CURLOPT_PRIVATE, &made);
  set_option(easy, CURLOPT_ERRORBUFFER, made.message.data());
  require_ok(libcurl::set_client_options(easy, "coppice/" COPPICE_VERSION));
  libcurl::trust_system(easy);
  set_option(easy, CURLOPT_PROXY, "");
  set_option(easy, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  set_option(easy, CURLOPT_TIMEOUT_MS, long{timeout_.count()});
  set_option(easy, CURLOPT_WRITEFUNCTION, &discard_body);
  set_option(easy, CURLOPT_PREREQFUNCTION, &allow_one_attempt);
  set_option(easy, CURLOPT_PREREQDATA, &made.attempts);
  return made;
}

void client::release(slot& used) {
  require_ok(curl_multi_remove_handle(multi_.get(), used.easy.get()));
  used.number = 0;
  free_.push_back(&used);
}

void client::start(const numbered_request& request) {
  slot& used = take_slot();
  CURL* const easy = used.easy.get();
  used.number = request.number;
  used.attempts = 0;
  used.set_headers(request.headers);
  set_option(easy, CURLOPT_URL, request.url.c_str());
  if (request.body) {
    set_option(easy, CURLOPT_POSTFIELDSIZE, static_cast<long>(request.body->size()));
    set_option(easy, CURLOPT_COPYPOSTFIELDS, request.body->c_str());
  } else {
    set_option(easy, CURLOPT_HTTPGET, 1L);
  }
  require_ok(curl_multi_add_handle(multi_.get(), easy));
}

std::vector<completion> client::advance() {
  int remaining = 0;
  require_ok(curl_multi_perform(multi_.get(), &remaining));
  std::vector<completion> ended;
  while (const CURLMsg* const message = curl_multi_info_read(multi_.get(), &remaining)) {
    void* owner = nullptr;
    curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &owner);
    slot& used = *static_cast<slot*>(owner);
    ended.push_back(used.finish(message->data.result));
    release(used);
  }
  return ended;
}

std::vector<completion> client::abandon() {
  std::vector<completion> ended;
  for (const auto& used : slots_) {
    if (used->number == 0) continue;
    ended.push_back({used->number, outcome::abandoned});
    release(*used);
  }
  return ended;
}

void client::wait(int first, int second) {
  std::array<curl_waitfd, 2> others{{{first, CURL_WAIT_POLLIN, 0}, {second, CURL_WAIT_POLLIN, 0}}};
  require_ok(curl_multi_poll(multi_.get(), others.data(), others.size(), 1'000, nullptr));
}

}  // namespace coppice::command::load
