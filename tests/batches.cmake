# SPDX-License-Identifier: BSD-3-Clause
# Test files that are compiled together, so that the headers and templates they share are compiled
# once. A file that is not listed here is compiled by itself.
#
# In a batch each file is wrapped in a namespace named after it (cmake/test_batch.cmake). Do not list
# a file that depends on the qualified names of its own types, specialises a library's template,
# reopens a header's namespace, or includes headers conditionally. In an UNWRAPPED batch, only the
# rule on includes applies, but no two files may declare the same name in one namespace.

# batch(LAYER NAME... [UNWRAPPED]): compiles tests/LAYER/NAME_test.cpp for all NAMEs as one
# translation unit.
function(batch layer first)
  cmake_parse_arguments(PARSE_ARGV 2 arg UNWRAPPED "" "")
  program_of(program ${layer} ${first}_test)
  foreach(name IN LISTS arg_UNPARSED_ARGUMENTS)
    program_of(other ${layer} ${name}_test)
    if(NOT other STREQUAL program)
      message(FATAL_ERROR "tests/real_time.cmake puts ${name}_test.cpp into ${other}, but its batch "
                          "is part of ${program}. Move the file to another batch.")
    endif()
  endforeach()
  set(sources ${first} ${arg_UNPARSED_ARGUMENTS})
  list(TRANSFORM sources REPLACE ".+" "${CMAKE_CURRENT_SOURCE_DIR}/${layer}/\\0_test.cpp")
  set(output ${CMAKE_CURRENT_BINARY_DIR}/batches/${layer}_${first}.cpp)
  set(script ${PROJECT_SOURCE_DIR}/cmake/test_batch.cmake)
  add_custom_command(OUTPUT ${output} DEPENDS ${script} ${sources} VERBATIM
                     COMMAND ${CMAKE_COMMAND} -DOUTPUT=${output} "-DSOURCES=${sources}"
                             -DUNWRAPPED=${arg_UNWRAPPED} -P ${script})
  set_source_files_properties(${sources} PROPERTIES HEADER_FILE_ONLY ON)
  set_source_files_properties(${output} PROPERTIES
                              INCLUDE_DIRECTORIES ${CMAKE_CURRENT_SOURCE_DIR}/${layer})
  target_sources(${program} PRIVATE ${output})
  get_target_property(seeded simulator SOURCES)
  foreach(source IN LISTS sources)
    if(source IN_LIST seeded)
      target_sources(simulator PRIVATE ${output})
      break()
    endif()
  endforeach()
endfunction()

batch(actors executor lane metric_registry pool processors rate_limit result run_queue slab
      load_shedder slice search_budget timer_queue wheel codec_golden reader writer reentrant
      address ask mailbox metrics timer turn exit_order link watch event logging_page shape)
batch(actors continuation coroutine coroutines_page cycle failure probe ref weight delegate finished_caller
      patterns_page relation_set reply_set starvation room reserve_ledger backlog early_wake
      fairness queue_claim many_actors overflow_advice wait_shelves guest_turns worker_limit
      clock_entries many_replies outside_callback)
batch(actors outside deferred_work stress missing_threads own_thread eventually codec_peers
      busy_workers)

batch(supervision placement_rules last_messages backoff_model budget choice decision guard_rules
      id_index plan spec verdict owned_children owned_page postpone long_chain burst spawn_subtree
      clock_entries ranking singleton_progress supervisor stop_order)
batch(supervision address arguments auto_shutdown backoff call_order calls children dynamic feed
      failure_account group guard ignore restart shutdown subtree supervision_otp tree mode overload
      pending_asks pool_scaling)

batch(ownership ending random_tree)

batch(config digest formats golden keys ranges read reference rules secret store toml url warnings
      settings)
batch(config kafka mutation)

batch(wire frame handle_table peer_session route session watch_table backlog golden lanes proxy_table
      pem_file
      relations successor model handshake cause_kind messages_page)
batch(wire certificates links listener poller tls)

batch(cluster liveness liveness_doubt liveness_options liveness_questions liveness_simulation
      cluster_log group_hosts mode_overrides optional_peers permissions phi store_agreement
      clock_rules outcomes crash_rules dial_failures peer_announcements bypass_rules)
batch(cluster cluster configuration liveness_suspended members silent supervisor_calls attacks
      crowds channel_threads relayed_link)

batch(http api api_modes metrics public_address target websocket_state)
batch(http client listener hostile server stream tls trouble fetch overload protocol origins buffers lifecycle)

batch(engines broker broker_outages broker_words health https release shard_catalog)
batch(engines engines engine_records etcd etcd_connection etcd_large_change etcd_operation
      etcd_pager etcd_scan etcd_snapshot migration postgresql postgresql_snapshot rewind rows shards
      postgresql_standby
      postgresql_failover postgresql_batch postgresql_dial postgresql_dns postgresql_vacuum
      postgresql_visibility)

batch(command chaos_plan cluster groups launcher missing queues restart_plan rolling watch_rules
      replicas command_line topics load_hosts load_request load_schedule load_statistics manual
      host_plan)
batch(command output failure_views bring_up backup modes pids remote store store_check store_faults
      up whole_nodes load tail identity)

batch(runtime cluster_setup mode_file signal_rules stuck_handlers log_file log_format memory_limit
      rollout_gate host_rules catalog_survey)
batch(runtime metrics node program service_manager two_files log_writer node_settings strategies
      recorded_keys orphan_reaper)

batch(store batch_queue group_commit log outage tombstone_sweeper shard_layout placement
      commit_marker pacing)
batch(store engine killed rewind serving store)

batch(durable commit_log commit_state dedup_table delivery_log gate keyed outcome refusal rollback
      safe_transfer schema steps versions memory_pressure stored_refs chaos two_processes)

batch(queue block_log broker_bridge broker_health early_delivery event_block offset_tracker
      partition_schedule retry_policy commit_size crash partitioned_broker overload queue
      two_processes delivery outbox_adoption poison_search)
batch(queue watch_thread node_stop)

batch(single lease single)

batch(outbox backlog calendar deferral deliver fairness idempotency record reminder runs topic
      reminder_verdict waiting forwarder changed_build changed_key migration activity
      activity_worker store_monitor adoption_notes numbering shard_outage failed_turn derived_key
      reply_storage)

batch(collections format index journal pending_rows shards sweep table write_marks expiry)

batch(routes json routes callers sockets presence groups signed_body from_json enum_names
      enum_builds with_state openapi)

batch(process external faults isolated)

# The program `simulator` compiles a whole batch if one of its files plays seeds.
batch(simulation group_chaos keyed_chaos single_chaos deferral_chaos overload_chaos queue_chaos
      scaling simulation placement placement_chaos rank rank_chaos registry_chaos bypass money)
batch(simulation fairness changed_events cleanup overload_sweep topology UNWRAPPED)
batch(simulation away failure_kind group group_troubles keyed late_commit overlap singleton_start
      store_batching actor_log clocks event_stream mixed_builds follow remote_room collector zone
      family_move lease_manager)
batch(simulation modes outbox overload contested_queue quarantine announcement delayed_work held_work
      new_build contested_key replaced_process established_children registry
      registry_cluster registry_limits subtree_failover distributed_page)
batch(simulation channel channel_loss group_client tcp_nodes background actor_model hand_over
      ill_replicas false_alarm forwarder accessors connection_crashes outside memory_store
      testing_page)
batch(simulation moving_work live_actors placement_stress queue_move keys_in_use paused_node one_way
      relay every_node)
batch(simulation in_memory checkpoint in_memory_rollback)

batch(trace context export stored turn wire actor_tools delegation)
batch(tcp socket find_frame output lost_connection random_peers uploader progress alarm_table
      listener_health owned_children proxy_protocol)
