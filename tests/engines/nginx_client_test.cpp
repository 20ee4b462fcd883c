// SPDX-License-Identifier: BSD-3-Clause
// `http::client` and the export of traces against an nginx that also offers HTTP/2.
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/trace/collector_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <algorithm>
#include <cstdlib>
#include <future>
#include <iterator>
#include <optional>
#include <utility>

#include "servers.hpp"
#include "tcp_relay.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using servers::tcp_relay;
using tools::eventually;
using tools::eventually_equals;

namespace {

/// Answers `/held` only when `upstream` is reset, and logs the paths that begin with `/logged`.
struct nginx_site {
  explicit nginx_site(int requests_per_connection = 1'000) {
    servers::make_certificates(here);
    std::ofstream file{here.path / "nginx.conf"};
    file << "daemon off; master_process off; pid nginx.pid; error_log stderr; events {} http {";
    for (const char* kind : {"client_body", "proxy", "fastcgi", "scgi", "uwsgi"})
      file << kind << "_temp_path " << kind << ';';
    file << "access_log off; log_format path $uri; server {"
         << "listen 127.0.0.1:" << port << " ssl http2;"
         << "ssl_certificate server.crt; ssl_certificate_key server.key;"
         << "keepalive_requests " << requests_per_connection << "; keepalive_timeout 1h;"
         << "location / { return 200; }"
         << "location /denied { return 401 'no token'; } location /empty { return 204; }"
         << "location /logged { access_log handled path; return 200; }"
         << "location /held { proxy_read_timeout 1h; proxy_pass http://127.0.0.1:" << upstream->port
         << "; } } }";
    file.close();
    const std::string root = servers::root_of("nginx", "/usr/sbin/nginx");
    nginx.emplace(
        std::vector<std::string>{root + "/usr/sbin/nginx", "-p", here.path, "-c", "nginx.conf"},
        root, here.path / "log");
    servers::wait_until("nginx", [this] { return servers::fs::exists(here.path / "nginx.pid"); });
  }

  std::vector<std::string> handled() const {
    std::ifstream log{here.path / "handled"};
    std::vector<std::string> paths{std::istream_iterator<std::string>{log}, {}};
    std::sort(paths.begin(), paths.end());
    return paths;
  }

  const servers::folder here;
  const std::string ca = here.path / "ca.crt";
  const int port = test_ports::free_port();
  std::optional<tcp_relay> upstream{std::in_place, 0};
  std::optional<servers::server> nginx;
};

std::string url_of(int port, const std::string& path = "/") {
  return "https://127.0.0.1:" + std::to_string(port) + path;
}

struct web_client {
  explicit web_client(const http::client_options& options)
      : tree{actors, "site",
             [this, options](children& top) { web = top.add<http::client>("web", options); }} {
    REQUIRE(tree.wait_until_up(60s));
  }

  /// The response's status, or 0 after an error.
  unsigned status(http::fetch request, std::chrono::milliseconds deadline = 60s) {
    const auto answer = outside{actors}.ask(web, std::move(request), deadline);
    return answer ? answer->status : 0;
  }
  std::future<unsigned> begin(const http::fetch& request) {
    return std::async(std::launch::async, [this, request] { return status(request, 100s); });
  }

  coppice::system actors;
  http::client::address web;
  supervised_tree tree;
};

unsigned status_of_export(detail::collector& to, const std::string& body) {
  const auto reply = to.post(body, [] { return false; });
  return reply ? reply->status : 0;
}

// NOLINTBEGIN(concurrency-mt-unsafe): no other thread reads the environment meanwhile
struct scoped_variable {
  scoped_variable(const char* variable, const std::string& value) : name(variable) {
    ::setenv(name, value.c_str(), 1);
  }
  ~scoped_variable() { ::unsetenv(name); }
  scoped_variable(const scoped_variable&) = delete;
  scoped_variable& operator=(const scoped_variable&) = delete;

  const char* const name;
};
// NOLINTEND(concurrency-mt-unsafe)

}  // namespace

TEST_CASE("with nginx, the client replaces a connection that has gone silent") {
  nginx_site site;
  std::optional<tcp_relay> gateway{std::in_place, site.port};
  const std::string url = url_of(gateway->port);
  web_client client{{.connections = 2, .ca = site.ca}};
  REQUIRE(client.status({.url = url}) == 200);
  gateway->forget_connections();
  CHECK(client.status({"POST", url}, 300ms) == 0);
  CHECK(eventually_equals([&] { return client.status({"POST", url}, 2s); }, 200));
  gateway.reset();
}

TEST_CASE("with nginx, one request's timeout fails no other request") {
  nginx_site site;
  const tcp_relay gateway{site.port};
  const std::string url = url_of(gateway.port);
  web_client client{{.connections = 2, .ca = site.ca}};
  auto long_poll = client.begin({.url = url + "held"});
  REQUIRE(eventually_equals([&] { return site.upstream->accepted(); }, 1));
  CHECK(client.status({.url = url + "held"}, 300ms) == 0);
  CHECK(client.status({.url = url}) == 200);
  site.upstream.reset();
  CHECK(long_poll.get() == 502);
  CHECK(client.status({.url = url}) == 200);
}

TEST_CASE("with nginx, each POST is handled once while the server renews its connections") {
  const nginx_site site{5};
  web_client client{{.connections = 16, .ca = site.ca}};
  std::vector<std::string> paths;
  int failed = 0;
  for (int round = 0; round < 20; ++round) {
    std::vector<std::future<unsigned>> posts;
    for (int i = 0; i < 12; ++i) {
      paths.push_back("/logged/" + std::to_string(paths.size()));
      posts.push_back(client.begin({"POST", url_of(site.port, paths.back())}));
    }
    for (auto& post : posts) failed += post.get() == 200 ? 0 : 1;
  }
  REQUIRE(failed == 0);
  std::sort(paths.begin(), paths.end());
  CHECK(eventually([&] { return site.handled() == paths; }));
}

TEST_CASE("with nginx, a response that arrives before the request's end is returned") {
  const nginx_site site{5};
  const scoped_variable file{"SSL_CERT_FILE", site.ca};
  web_client client{{}};
  const std::string body(900'000, 'x');
  for (const auto& [path, status] : {std::pair{"/", 200U}, {"/denied", 401U}, {"/empty", 204U}}) {
    const std::string url = url_of(site.port, path);
    CAPTURE(url);
    for (int i = 0; i < 10; ++i) CHECK(client.status({"POST", url, {}, body}) == status);
    const auto collector = detail::open_http_collector(url);
    CHECK(eventually_equals([&] { return status_of_export(*collector, body); }, status));
  }
}

TEST_CASE("with nginx, the client reads the system's bundle once for many hosts") {
  const nginx_site site;
  const servers::folder other;
  servers::said_by("cd '" + other.path.string() +
                   "' && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
                   " -subj /CN=other -keyout key -out other.pem 2>&1");
  const servers::fs::path bundle = other.path / "bundle", hashed = other.path / "hashed";
  servers::fs::create_directory(hashed);
  const auto long_ago = servers::fs::file_time_type::clock::now() - 24h;
  SUBCASE("with the authority in the bundle") { servers::fs::copy_file(site.ca, bundle); }
  SUBCASE("with the authority in the directory") {
    servers::fs::copy_file(other.path / "other.pem", bundle);
    servers::fs::copy_file(site.ca, hashed / "ca.crt");
    servers::said_by("openssl rehash '" + hashed.string() + "'");
  }
  servers::fs::last_write_time(bundle, long_ago);
  const scoped_variable file{"SSL_CERT_FILE", bundle}, directory{"SSL_CERT_DIR", hashed};
  web_client client{{}};
  const auto status_of_new_host = [&] {
    const tcp_relay host{site.port};
    return client.status({.url = url_of(host.port)});
  };
  REQUIRE(status_of_new_host() == 200);

  std::ofstream{bundle} << "A client that reads this file again fails.\n";
  servers::fs::last_write_time(bundle, long_ago);
  for (int i = 0; i < 12; ++i) CHECK(status_of_new_host() == 200);

  servers::fs::last_write_time(bundle, servers::fs::file_time_type::clock::now() + 1h);
  CHECK(status_of_new_host() == 0);  // a changed bundle applies at once
}

TEST_CASE("with nginx, an empty SSL_CERT_FILE is ignored") {
  const nginx_site site;
  const servers::folder hashed;
  servers::fs::copy_file(site.ca, hashed.path / "ca.crt");
  servers::said_by("openssl rehash '" + hashed.path.string() + "'");
  const scoped_variable file{"SSL_CERT_FILE", "/dev/null"}, directory{"SSL_CERT_DIR", hashed.path};
  CHECK(web_client{{}}.status({.url = url_of(site.port)}) == 200);
}

TEST_CASE("with nginx, the export of traces replaces a connection that has gone silent") {
  const nginx_site site;
  tcp_relay gateway{site.port};
  const scoped_variable file{"SSL_CERT_FILE", site.ca};
  const auto collector = detail::open_http_collector(url_of(gateway.port));
  const auto status = [&] { return status_of_export(*collector, "{}"); };
  REQUIRE(eventually_equals(status, 200));
  gateway.forget_connections();
  CHECK(status() == 0);
  CHECK(eventually_equals(status, 200));
}
