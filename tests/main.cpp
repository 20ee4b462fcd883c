// SPDX-License-Identifier: BSD-3-Clause
// The main function of all test programs. Unlike doctest's own, it does not report success when the
// filters select no test case or when a test case could not run. For COPPICE_ONE_THREAD, see
// determinism.hpp.
#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include <coppice/actors/detail/replica_entry.hpp>

#include <cstdio>
#include <cstdlib>

#include "determinism.hpp"
#include "skip.hpp"

namespace {

constexpr int skipped_exit_code = 77;

bool any_skipped = false;
bool none_selected = false;

/// Detects an empty run. Queries such as --list-test-cases are not runs.
struct selection_listener : doctest::IReporter {
  explicit selection_listener(const doctest::ContextOptions&) {}

  void test_run_end(const doctest::TestRunStats& run) override {
    none_selected = run.numTestCasesPassingFilters == 0;
  }

  void report_query(const doctest::QueryData&) override {}
  void test_run_start() override {}
  void test_case_start(const doctest::TestCaseData&) override {}
  void test_case_reenter(const doctest::TestCaseData&) override {}
  void test_case_end(const doctest::CurrentTestCaseStats&) override {}
  void test_case_exception(const doctest::TestCaseException&) override {}
  void subcase_start(const doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void log_assert(const doctest::AssertData&) override {}
  void log_message(const doctest::MessageData&) override {}
  void test_case_skipped(const doctest::TestCaseData&) override {}
};

}  // namespace

void skip_test(const char* reason) {
  any_skipped = true;
  MESSAGE("skipped: " << doctest::String{reason});
}

int main(int argc, char** argv) {
  coppice::detail::enter_replica();
  const bool one_thread = std::getenv("COPPICE_ONE_THREAD") != nullptr;
  if (one_thread) determinism::limit_processor_time();
  doctest::registerReporter<selection_listener>("selection", 0, /*isReporter=*/false);
  if (const int code = doctest::Context{argc, argv}.run()) return code;
  if (none_selected) {
    std::fputs("error: the filters select no test case\n", stderr);
    return 1;
  }
  if (const char* const use = one_thread ? determinism::use_of_real_time() : nullptr) {
    std::fprintf(stderr, "error: this test %s; mark it as tests/real_time.cmake describes\n", use);
    return 1;
  }
  return any_skipped ? skipped_exit_code : 0;
}
