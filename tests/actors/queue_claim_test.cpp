// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/queue_claim.hpp>

#include <doctest/doctest.h>

using coppice::detail::queue_claim;

TEST_CASE("an actor can be borrowed only while it is queued, and by one worker at a time") {
  queue_claim claim;
  CHECK_FALSE(claim.borrow());
  claim.enqueue();
  REQUIRE(claim.borrow());
  claim.enqueue();  // its entry moves to another queue
  CHECK_FALSE(claim.borrow());
  CHECK(claim.give_back());
  CHECK(claim.dequeue());
  CHECK_FALSE(claim.borrow());
}

TEST_CASE("an entry that is dequeued during a loan passes to the borrower") {
  queue_claim claim;
  claim.enqueue();
  REQUIRE(claim.borrow());
  CHECK_FALSE(claim.dequeue());
  CHECK_FALSE(claim.borrow());
  CHECK_FALSE(claim.give_back());
  claim.enqueue();
  CHECK(claim.dequeue());
}
