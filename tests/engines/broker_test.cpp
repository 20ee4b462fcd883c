// SPDX-License-Identifier: BSD-3-Clause
// A queue with RabbitMQ: what was answered is handled, whichever server is killed.
#include <coppice/runtime/cluster/cluster_private.hpp>

#include "broker_tools.hpp"

using namespace broker_tools;

namespace {

coppice::queue_config secured(const servers::rabbitmq& one) {
  return {.name = "jobs",
          .url = one.url(),
          .password = {coppice::secret::source::file, one.file("password")},
          .ca = one.file("ca.crt"),
          .certificate = one.file("client.crt"),
          .key = one.file("client.key")};
}

}  // namespace

TEST_CASE("RabbitMQ is reached through TLS, and what is wrong with it is said in a sentence") {
  const servers::rabbitmq one{1, true};
  const coppice::queue_config right = secured(one);
  const auto opened = [](const coppice::queue_config& to) {
    return coppice::detail::make_rabbitmq(to, "site.jobs")->open(1);
  };
  servers::wait_until("RabbitMQ with TLS", [&] { return opened(right).has_value(); });
  const auto says = [&](const coppice::queue_config& to, const char* what) {
    const auto refused = opened(to);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().code() == coppice::errc::unreachable);
    const std::string text = refused.error().why()->what;
    CHECK_MESSAGE(text.find(what) != std::string::npos, text);
  };
  coppice::queue_config wrong = right;
  std::ofstream{one.file("other")} << "turnips";
  wrong.password.of = one.file("other");
  says(wrong, "Login was refused");
  wrong.password.of = one.file("none");
  says(wrong, "cannot be read: No such file or directory");
  wrong = right;
  wrong.ca = one.file("client.crt");
  says(wrong, "cert verification failed");
  {
    INFO("`ca` replaces the system's authorities");
    servers::said_by("openssl rehash '" + one.file("") + "' 2>&1");
    ::setenv("SSL_CERT_FILE", right.ca.c_str(), 1);
    ::setenv("SSL_CERT_DIR", one.file("").c_str(), 1);
    says(wrong, "cert verification failed");
    ::unsetenv("SSL_CERT_FILE");
    ::unsetenv("SSL_CERT_DIR");
  }
  wrong = right;
  wrong.certificate = wrong.key = "";
  says(wrong, "queue.certificate");
  wrong = right;
  wrong.url += "/none";
  says(wrong, "vhost none not found");
  coppice::queue_config encoded = right;
  encoded.url.replace(encoded.url.find("shop"), 4, "sh%6Fp") += "/%2F";
  CHECK(opened(encoded));

  shop s{right};
  s.start();
  s.put(0, 200);
  servers::wait_until("all are handled", [&] { return s.handled() == 200; });
}

TEST_CASE("a drained node takes no further events out of RabbitMQ, and the other one has them") {
  const servers::rabbitmq one{1};
  shop s{{.name = "jobs", .url = one.url()}, 2};
  const auto store = s.place.start_store();
  s.start();
  witness elsewhere;
  coppice::node beta{s.place.options("beta"),
                     [&elsewhere](coppice::children& all) { shop::add_to(all, &elsewhere); }};
  REQUIRE(beta.start());
  std::size_t put = 0;
  const auto put_some = [&] {
    s.put(static_cast<int>(put), 50);
    put += 50;
    servers::wait_until("all are handled", [&] { return s.handled() + elsewhere.count() >= put; });
    return s.handled();
  };
  servers::wait_until("both take them", [&] { return put_some() > 0 && elsewhere.count() > 0; });
  coppice::cluster_shell_access::of(s.node->cluster()).hosts().drain(true);  // `coppice drain`
  servers::wait_until("only the other one does", [&] {
    const std::size_t before = s.handled();
    return put_some() == before;
  });
  const std::size_t before = s.handled();
  for (int i = 0; i < 10; ++i) put_some();
  CHECK(s.handled() == before);
}

TEST_CASE("events wait with RabbitMQ, and what fails is tried again by the store") {
  const servers::rabbitmq one{1};
  shop s{{.name = "jobs", .url = one.url()}};
  s.start(false);
  s.put(0, 200);
  s.node.reset();
  std::filesystem::remove(s.place.file());  // where they are not
  s.w.refuses = 5;
  s.start();
  servers::wait_until("all are handled", [&] { return s.handled() == 200; });
  CHECK(s.w.handled.size() == 200);
}

TEST_CASE("what three RabbitMQ servers have kept is handled, whichever is killed") {
  servers::rabbitmq all{3};
  shop s{{.name = "jobs", .url = all.url()}};
  s.start();
  int count = 0;
  std::chrono::steady_clock::duration longest{};
  const auto put_for = [&](std::chrono::milliseconds time) {
    const auto until = std::chrono::steady_clock::now() + time;
    while (std::chrono::steady_clock::now() < until) {
      const auto since = std::chrono::steady_clock::now();
      s.put(count++, 1);
      longest = std::max(longest, std::chrono::steady_clock::now() - since);
    }
  };
  for (std::size_t i = 0; i < all.size(); ++i) {
    put_for(1s);
    all.kill(i);
    put_for(2s);
    all.start(i);
    all.await_start(i);
  }
  for (std::size_t i = 1; i < all.size(); ++i) all.kill(i);  // a majority
  put_for(1s);  // into the store
  all.kill(0);
  put_for(1s);
  for (std::size_t i = 0; i < all.size(); ++i) all.start(i);
  for (std::size_t i = 0; i < all.size(); ++i) all.await_start(i);
  servers::wait_until("all are handled",
                      [&] { return s.handled() == static_cast<std::size_t>(count); });
  MESSAGE(count << " events, " << s.w.handled.size() - s.handled() << " twice, the longest wait "
                << longest / 1ms << " ms");
}
