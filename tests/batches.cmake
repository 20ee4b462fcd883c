# SPDX-License-Identifier: BSD-3-Clause
# Test files that are compiled together, so that the headers and templates they share are compiled
# once. A file that is not listed here is compiled by itself.
#
# In a batch each file is wrapped in a namespace named after it (cmake/test_batch.cmake). Do not list
# a file that depends on the qualified names of its own types, specialises a library's template,
# reopens a header's namespace, or includes headers conditionally.

# batch(LAYER NAME...): compiles tests/LAYER/NAME_test.cpp for all NAMEs as one translation unit.
function(batch layer first)
  set(sources ${first} ${ARGN})
  list(TRANSFORM sources REPLACE ".+" "${CMAKE_CURRENT_SOURCE_DIR}/${layer}/\\0_test.cpp")
  set(output ${CMAKE_CURRENT_BINARY_DIR}/batches/${layer}_${first}.cpp)
  set(script ${PROJECT_SOURCE_DIR}/cmake/test_batch.cmake)
  add_custom_command(OUTPUT ${output} DEPENDS ${script} ${sources} VERBATIM
                     COMMAND ${CMAKE_COMMAND} -DOUTPUT=${output} "-DSOURCES=${sources}" -P ${script})
  set_source_files_properties(${sources} PROPERTIES HEADER_FILE_ONLY ON)
  set_source_files_properties(${output} PROPERTIES
                              INCLUDE_DIRECTORIES ${CMAKE_CURRENT_SOURCE_DIR}/${layer})
  target_sources(test_${layer} PRIVATE ${output})
endfunction()

batch(actors executor lane metric_registry outside pool processors rate_limit result run_queue slab
      load_shedder slice deferred_work search_budget stress timer_queue wheel missing_threads own_thread
      eventually)
batch(actors codec_golden codec_peers reader writer)
batch(actors address ask mailbox metrics timer turn exit_order link watch event logging_page shape)
batch(actors coroutine coroutines_page cycle failure probe ref weight)

batch(supervision backoff_model budget choice decision guard_rules id_index plan spec verdict)
batch(supervision address arguments auto_shutdown backoff call_order calls children dynamic feed
      failure_account)
batch(supervision group guard ignore restart shutdown stuck subtree supervision_otp tree
      mode overload pending_asks pool_scaling)

batch(config digest formats golden kafka keys mutation ranges read reference rules secret store toml url
      warnings)

batch(wire certificates links poller tls frame handle_table peer_session route session watch_table)
batch(wire backlog golden lanes proxy_table relations)

batch(cluster liveness liveness_doubt liveness_options liveness_questions liveness_simulation
      cluster_log group_hosts mode_overrides optional_peers permissions phi store_agreement clock_rules
      outcomes crash_rules dial_failures)
batch(cluster cluster configuration liveness_suspended members silent supervisor_calls
      attacks crowds)

batch(http api api_modes client door hostile metrics public_address server stream target tls trouble
      fetch overload protocol websocket_state origins)

batch(engines broker broker_outages broker_words health https release shard_catalog)
batch(engines engines engine_records etcd etcd_large_change etcd_operation etcd_pager etcd_scan
      etcd_snapshot migration postgresql postgresql_snapshot rewind rows shards postgresql_standby
      postgresql_failover postgresql_batch)

batch(command chaos_plan cluster groups launcher missing output queues restart_plan rolling
      watch_rules replicas failure_views
      bring_up backup command_line modes pids remote store store_check store_faults up
      topics whole_nodes load load_hosts load_request load_schedule load_statistics)

batch(runtime cluster_setup metrics mode_file node program service_manager signal_rules stuck_handlers
      two_files log_file log_format log_writer node_settings strategies recorded_keys
      memory_limit rollout_gate orphan_reaper)

batch(store batch_queue engine group_commit killed log outage rewind serving store tombstone_sweeper
      shard_layout placement)

batch(durable commit_log commit_state dedup_table delivery_log durable gate keyed outcome refusal
      rollback safe_transfer schema steps versions memory_pressure)

batch(queue block_log broker_bridge broker_health early_delivery event_block offset_tracker
      partition_schedule retry_policy watch_thread)
batch(queue commit_size crash partitioned_broker node_stop overload queue two_processes)

batch(single killed lease single)

batch(outbox backlog calendar deferral deliver fairness idempotency record reminder runs topic
      reminder_verdict waiting)
batch(outbox changed_build changed_key migration activity activity_worker store_monitor adoption_notes
      shard_outage)

batch(collections format index journal shards sweep table write_marks)

batch(routes json routes callers frames sockets presence groups)
batch(routes from_json enum_names enum_builds with_state openapi)

batch(process external faults isolated rules)

batch(simulation away failure_kind group group_chaos group_troubles keyed keyed_chaos late_commit
      overlap singleton_start single_chaos store_batching deferral_chaos)
batch(simulation actor_log clocks event_stream mixed_builds modes outbox overload overload_chaos
      queue_chaos scaling simulation contested_queue quarantine announcement
      delayed_work held_work new_build)

batch(trace context export node stored turn wire)

batch(dashboard nodes parts)
