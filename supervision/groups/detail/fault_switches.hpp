// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice::detail {

/// The rules that uphold the guarantees when nodes fail. All are on. A test turns one off, and
/// checks that a guarantee then breaks.
struct fault_switches {
  bool retry_only_idempotent = true;  ///< a request that may have been executed is not resent
  bool fail_over_from_silent = true;  ///< a silent node's requests go elsewhere at once
  bool keep_unready_hosts = true;  ///< a node that is not ready keeps its plain keys and singletons
  // Hand-overs:
  bool wait_until_idle = true;  ///< an actor that need not go moves only when it is idle
  bool confirm_holds = true;  ///< a transfer waits until all senders hold the key's messages
  bool keep_placeholders = true;  ///< a returned request keeps its place among one-way messages
  bool transfer_messages = true;  ///< what an actor has not begun goes to its successor
  // Durable actors whose keys several nodes may serve:
  bool one_place_at_a_time = true;  ///< a key's requests are all at one node, and so keep order
  bool deduplicate_requests = true;  ///< a repeated request gets its stored reply
  bool number_one_way_messages = true;  ///< they travel as requests, and so are ordered with those
  bool derive_request_keys = true;  ///< the requests of a turn get idempotency keys
  bool undo_failed_turns = true;  ///< a turn that returns an error is rolled back
  bool confirm_reads = true;  ///< a read-only turn's output waits for a version check
  bool release_orphaned_requests = true;  ///< an actor that ends returns its uncommitted requests
  bool identify_commits = true;  ///< a record names its last commits, even on a node without peers
  bool yield_to_other_owner = true;  ///< a busy actor leaves gaps in which a rival can commit
  // Queues:
  bool track_delivery_ranges = true;  ///< a consumer of many keys keeps more than the last number
  bool waiting_is_no_attempt = true;  ///< the attempt timeout starts with the handler
  bool deduplicate_deliveries = true;  ///< a durable consumer applies each message once
  bool settle_first = true;  ///< a message's outcome is committed before the next of its key
  bool suspect_after_death = true;  ///< after a crash, messages are delivered one by one at first
  bool check_stored_key = true;  ///< a message is never deduplicated under another key than its own
  bool share_permits = true;  ///< an inbox gives a free permit to the receiver that has fewest
  // The outbox, reminders and idempotency keys:
  bool scan_after_adoption = true;  ///< a partition scans for rows only after its last commit
  bool poll_outbox = true;  ///< rows are found even if the sender's notification is lost
  bool keep_outbox_counter = true;  ///< a sender's rows sort in order, whatever the clocks say
  bool stop_runs_at_failure = true;  ///< a message in a run is handled only after its predecessor
  bool check_reminder_nonce = true;  ///< a reminder that was replaced or has fired is dropped
  bool check_reminder_time = true;  ///< the actor's own clock decides that a reminder is due
  bool see_uncommitted_keys = true;  ///< an idempotency key counts before it is committed
  bool separate_deferred_events = true;  ///< an event that a handler defers is not a repeat
  // Outbox rows on another shard than their partition:
  bool skip_noted_rows = true;  ///< a row that an adoption note lists is not adopted again
  bool delete_after_commit = true;  ///< a row is deleted only after its adoption is committed
  bool forget_after_delete = true;  ///< a note is dropped only after its rows are deleted
  bool scan_after_forgetting = true;  ///< a dropped note still applies to scans begun earlier
  // Shards that fail independently:
  bool bypass_silent_shards = true;  ///< a delivery that waits for a shard holds no permit
  bool announce_stalled_shards = true;  ///< that also holds if only the consumer's node has lost it
  bool number_from_clock = true;  ///< a partition that has lost commits reuses no number
  // Journals, tables and indexes:
  bool confirm_row_reads = true;  ///< rows that a turn has read count only after a version check
  bool mark_writes = true;  ///< a commit shows which indexes its build maintains
  // Jobs that delete or rewrite stored data:
  bool sweep_one_generation = true;  ///< a head decides only about the rows of its generation
  bool trim_only_excess = true;  ///< an append deletes no entry within `max_entries`
  bool check_clock_for_entries = true;  ///< only a trusted clock expires a journal's entries
  bool check_clock_for_keys = true;  ///< only a trusted clock expires idempotency keys
  bool keep_waiting_in_block = true;  ///< a rewritten block keeps its waiting messages
  bool adopt_swept_reminders = true;  ///< a reminder that is too far ahead moves to its inbox
  bool recheck_filled_rows = true;  ///< a fill reads a record again after it has written its row
  bool drop_only_stale_indexes = true;  ///< an index's rows are deleted only while it is incomplete
  bool check_converted_version = true;  ///< `state migrate` overwrites only what it has read
  bool scan_before_unlisting = true;  ///< the catalog drops only schemas that a scan has not found
  bool keep_shared_rows = true;  ///< removing a subscription keeps a queue that has other senders
  bool age_tombstones = true;  ///< a tombstone is deleted only after a day of use
  // Crashes:
  bool quarantine_suspects = true;  ///< a message that has crashed a process is refused
  // Singletons:
  bool end_with_lease = true;  ///< no turn begins after the lease has expired
};

}  // namespace coppice::detail
