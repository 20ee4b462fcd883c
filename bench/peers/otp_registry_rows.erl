%% SPDX-License-Identifier: BSD-3-Clause

%% The registry rows on `pg`, with the workloads of coppice_registry_rows.cpp. The VM that runs the
%% row only starts three nodes, and calls functions on them.
-module(otp_registry_rows).

-export([rows/0]).
-export([set_up/1, connect/1, add/3, await_keys/1, verify/2, members/0, lookup_time/1]).
-export([resident_bytes/0]).

%% A set of memberships, like `workload` in coppice_registry_host.hpp. Nodes are numbered from 0.
-record(work, {prefix = $k, actors, keys_per_actor, actors_per_key = 1, first_node = 0, nodes = 3}).

-define(DEADLINE_MS, 100000).
-define(WARM_UP, #work{prefix = $w, actors = 3, keys_per_actor = 100}).

rows() ->
    [{"registry_add",
      fun() -> rate("registry_add", #work{actors = 3000, keys_per_actor = 100}) end},
     {"registry_add_refs",
      fun() -> rate("registry_add_refs", #work{actors = 90000, keys_per_actor = 1}) end},
     {"registry_add_shared",
      fun() ->
          rate("registry_add_shared",
               #work{actors = 3000, keys_per_actor = 100, actors_per_key = 30})
      end},
     {"registry_lookup", fun lookup/0},
     {"registry_remove", fun() -> failures(100000, ""), failures(1000000, "_1m") end},
     {"registry_idle", fun idle/0},
     {"registry_bytes", fun bytes/0}].

%% ---- workloads

entries(#work{actors = Actors, keys_per_actor = Keys}) -> Actors * Keys.

keys(Work) -> entries(Work) div Work#work.actors_per_key.

key(#work{prefix = Prefix}, Number) -> <<Prefix, (integer_to_binary(Number))/binary>>.

node_of(#work{first_node = First, nodes = Nodes}, Actor) -> First + Actor rem Nodes.

%% The actors that share their keys are a team. Teams are numbered from 0.
teams(#work{actors = Actors, actors_per_key = Size}) -> lists:seq(0, Actors div Size - 1).

actors_of(#work{actors_per_key = Size}, Team) -> lists:seq(Team * Size, (Team + 1) * Size - 1).

keys_of(#work{keys_per_actor = Count} = Work, Team) ->
    [key(Work, Number) || Number <- lists:seq(Team * Count, (Team + 1) * Count - 1)].

%% Processes is a tuple of one node's processes.
process_of(Work, Actor, Processes) -> element(Actor div Work#work.nodes + 1, Processes).

%% ---- the rows

rate(Row, Work) ->
    Nodes = start_cluster(Work#work.actors div 3),
    add_all(Nodes, [?WARM_UP]),
    Milliseconds = time_ms(fun() -> add_all(Nodes, [Work, ?WARM_UP]) end),
    verify_all(Nodes, Nodes, Work),
    stop(Nodes),
    otp_rows:report(Row, entries(Work) * 1000 / Milliseconds, "entries/s").

%% A lookup only reads the node's own table, so one node suffices, and fills that table sooner.
lookup() ->
    Sought = #work{prefix = $s, actors = 1000, keys_per_actor = 1, actors_per_key = 10, nodes = 1},
    Before = #work{prefix = $a, actors = 500, keys_per_actor = 1000, nodes = 1},
    [Alpha] = Nodes = [start_node(0, otp_remote_rows:free_port(), 1000)],
    add_all(Nodes, [Before]),
    add_all(Nodes, [Sought, Before]),
    add_all(Nodes, [Before#work{prefix = $b}, Sought, Before]),
    verify_all(Nodes, Nodes, Sought),
    Times = lists:sort([call(Alpha, lookup_time, [Sought]) || _ <- lists:seq(1, 21)]),
    stop(Nodes),
    otp_rows:report("registry_lookup", lists:nth(11, Times), "us").

%% `pg` keeps nothing of a node that has ended, so a new node is the same as one that returns. Its
%% return is timed from the connection, so the start of the VM does not count.
failures(Entries, Suffix) ->
    Lasting = #work{prefix = $l, actors = 10, keys_per_actor = 10, first_node = 1, nodes = 1},
    Large = #work{actors = 1000, keys_per_actor = Entries div 1000, nodes = 1},
    [Alpha, Beta, Returned] = start_nodes(1000),
    add_all([Alpha], [Large]),
    add_all([Beta], [Lasting]),
    Join = fun(Node, Others) ->
               call(Node, connect, [names(Others)]),
               call(Node, await_keys, [keys(Large) + keys(Lasting)])
           end,
    Join(Beta, [Alpha]),
    ReturnTime = time_ms(fun() -> Join(Returned, [Alpha, Beta]) end),
    verify_all([Returned], [Alpha], Large),
    Kill = "kill -KILL " ++ os_pid(Alpha) ++ "\n",
    Shell = open_port({spawn, "sh"}, [{line, 100}]),
    port_command(Shell, "echo\n"),
    receive {Shell, {data, _}} -> ok after ?DEADLINE_MS -> error(no_shell) end,
    RemoveTime = time_ms(fun() ->
                             port_command(Shell, Kill),
                             [call(Each, await_keys, [keys(Lasting)]) || Each <- [Beta, Returned]]
                         end),
    port_close(Shell),
    verify_all([Beta, Returned], [Beta], Lasting),
    stop([Beta, Returned]),
    otp_rows:report("registry_remove" ++ Suffix, RemoveTime, "ms"),
    otp_rows:report("registry_return" ++ Suffix, ReturnTime, "ms").

idle() ->
    Work = #work{actors = 30, keys_per_actor = 100},
    Nodes = start_cluster(10),
    add_all(Nodes, [Work]),
    Pids = [os_pid(Each) || Each <- Nodes],
    timer:sleep(1500),
    Before = wake_ups(Pids),
    Milliseconds = time_ms(fun() -> timer:sleep(5000) end),
    After = wake_ups(Pids),
    verify_all(Nodes, Nodes, Work),
    stop(Nodes),
    otp_rows:report("registry_idle", (After - Before) / 3 * 1000 / Milliseconds, "Hz").

wake_ups(Pids) ->
    lists:sum([voluntary_switches(File)
               || Pid <- Pids, File <- filelib:wildcard("/proc/" ++ Pid ++ "/task/*/status")]).

voluntary_switches(File) ->
    {ok, Status} = file:read_file(File),
    {match, [Count]} =
        re:run(Status, "\nvoluntary_ctxt_switches:\\s+(\\d+)", [{capture, all_but_first, binary}]),
    binary_to_integer(Count).

bytes() ->
    Unique = #work{actors = 2000, keys_per_actor = 100, nodes = 1},
    bytes("registry_bytes", Unique),
    bytes("registry_bytes_shared", Unique#work{actors_per_key = 10}).

bytes(Name, Work) ->
    [Alpha, Beta, _] = Nodes = start_cluster(Work#work.actors),
    add_all(Nodes, [?WARM_UP]),
    Before = on_each([Alpha, Beta], resident_bytes, fun(_) -> [] end),
    add_all(Nodes, [Work, ?WARM_UP]),
    After = on_each([Alpha, Beta], resident_bytes, fun(_) -> [] end),
    verify_all([Alpha, Beta], Nodes, Work),
    stop(Nodes),
    [otp_rows:report(Name ++ Suffix, (New - Old) / entries(Work), "bytes")
     || {Suffix, Old, New} <- lists:zip3(["", "_peer"], Before, After)].

%% ---- controlling the nodes, each of which is {Number, Peer, Name}

start_cluster(Processes) ->
    Nodes = start_nodes(Processes),
    [call(Each, connect, [names(Nodes -- [Each])]) || Each <- Nodes],
    Nodes.

start_nodes(Processes) ->
    Port = otp_remote_rows:free_port(),
    parallel(fun(Number) -> start_node(Number, Port, Processes) end, [0, 1, 2]).

start_node(Number, Port, Processes) ->
    {Peer, Name} = otp_remote_rows:start_node(element(Number + 1, {alpha, beta, gamma}),
                                              "127.0.0." ++ integer_to_list(Number + 1), Port),
    Node = {Number, Peer, Name},
    call(Node, set_up, [Processes]),
    Node.

stop(Nodes) -> [peer:stop(Peer) || {_, Peer, _} <- Nodes].

names(Nodes) -> [Name || {_, _, Name} <- Nodes].

os_pid({_, Peer, _}) -> peer:call(Peer, os, getpid, []).

call({_, Peer, _}, Function, Arguments) ->
    peer:call(Peer, ?MODULE, Function, Arguments, ?DEADLINE_MS).

%% Calls all nodes at once. Arguments makes the arguments from a node's number.
on_each(Nodes, Function, Arguments) ->
    parallel(fun({Number, _, _} = Node) -> call(Node, Function, Arguments(Number)) end, Nodes).

parallel(Function, Items) ->
    Caller = self(),
    Workers = [spawn_link(fun() -> Caller ! {self(), Function(Item)} end) || Item <- Items],
    [receive {Worker, Result} -> Result end || Worker <- Workers].

%% Adds the first workload beside the others, and waits until all nodes list it.
add_all(Nodes, [Work | _] = All) ->
    Keys = lists:sum([keys(Each) || Each <- All]),
    on_each(Nodes, add, fun(Number) -> [Number, Work, Keys] end).

%% Owners are the nodes on which the workload's processes run.
verify_all(Nodes, Owners, Work) ->
    Names = maps:from_list([{Number, Name} || {Number, _, Name} <- Owners]),
    on_each(Nodes, verify, fun(_) -> [Work, Names] end).

time_ms(Function) -> element(1, timer:tc(Function)) / 1000.

poll(IsDone) -> poll(IsDone, erlang:monotonic_time(millisecond) + ?DEADLINE_MS).

poll(IsDone, Deadline) ->
    case {IsDone(), erlang:monotonic_time(millisecond) < Deadline} of
        {true, _} -> ok;
        {false, true} -> timer:sleep(1), poll(IsDone, Deadline);
        {false, false} -> error(deadline)
    end.

%% ---- on a node

%% The scope's queue is off its heap, because it gets long while the peers' joins arrive.
set_up(Count) ->
    Options = [{spawn_opt, [{message_queue_data, off_heap}]}],
    {ok, _} = gen_server:start({local, pg}, pg, [pg], Options),
    persistent_term:put(members, list_to_tuple([spawn(fun member/0) || _ <- lists:seq(1, Count)])).

members() -> persistent_term:get(members).

connect(Names) -> [true = net_kernel:connect_node(Name) || Name <- Names].

member() ->
    receive {Work, Team, Joining} -> [ok = pg:join(Key, Joining) || Key <- keys_of(Work, Team)] end,
    member().

%% One process of each team joins for all of the team's processes on this node, in one call for
%% each key.
add(Node, Work, Keys) ->
    Processes = members(),
    [case [process_of(Work, Actor, Processes)
           || Actor <- actors_of(Work, Team), node_of(Work, Actor) =:= Node] of
         [] -> ok;
         [Only] -> Only ! {Work, Team, Only};
         [First | _] = All -> First ! {Work, Team, All}
     end || Team <- teams(Work)],
    await_keys(Keys),
    Work#work.actors_per_key > 1 andalso [await_team(Work, Team) || Team <- teams(Work)],
    ok.

%% The scope's table has one row for each group.
await_keys(Count) -> poll(fun() -> ets:info(pg, size) =:= Count end).

%% Each node joins a team's keys in order, so the last key is the last one to be complete.
await_team(#work{keys_per_actor = Count, actors_per_key = Size} = Work, Team) ->
    Last = key(Work, (Team + 1) * Count - 1),
    poll(fun() -> length(pg:get_members(Last)) =:= Size end).

%% Fails unless each key has exactly its processes.
verify(Work, Names) ->
    Processes = maps:map(fun(_, Name) -> erpc:call(Name, ?MODULE, members, [], ?DEADLINE_MS) end,
                         Names),
    Pid = fun(Actor) -> process_of(Work, Actor, maps:get(node_of(Work, Actor), Processes)) end,
    lists:foreach(
        fun(Team) ->
            Expected = lists:sort(lists:map(Pid, actors_of(Work, Team))),
            [Expected = lists:sort(pg:get_members(Key)) || Key <- keys_of(Work, Team)]
        end, teams(Work)).

%% In microseconds.
lookup_time(Work) ->
    Keys = [key(Work, Number) || _ <- lists:seq(1, 100), Number <- lists:seq(0, keys(Work) - 1)],
    Count = fun(Key, Sum) -> Sum + length(pg:get_members(Key)) end,
    {Time, Found} = timer:tc(lists, foldl, [Count, 0, Keys]),
    Found = 100 * entries(Work),
    Time / length(Keys).

resident_bytes() ->
    [erlang:garbage_collect(Each) || Each <- erlang:processes()],
    otp_rows:status_bytes("VmRSS:").
