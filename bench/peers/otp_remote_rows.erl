%% SPDX-License-Identifier: BSD-3-Clause

%% The rows between two nodes on Erlang/OTP: plain processes that talk over its distribution, on
%% loopback, with its defaults. The VM that runs the row only starts the nodes and kills one; both
%% are told where to listen, so that no port mapper is needed.
-module(otp_remote_rows).

-export([rows/0, start_node/3, free_port/0]).
-export([echo/0, count/1, round_trips/3, sent_per_second/3, nodedown/2]).
-export([keep/0, open_desk/1, served_after/3]).
-export([delivered_per_second/3, audience/2]).

rows() ->
    [{"remote_rtt_p50", fun remote_rtt/0},
     {"remote_one_way_64", fun() -> one_way("remote_one_way_64", 64) end},
     {"remote_one_way_4k", fun() -> one_way("remote_one_way_4k", 4096) end},
     %% Ours is with TLS, this one is not.
     {"remote_one_way_4k_tls", fun() -> one_way("remote_one_way_4k_tls", 4096) end},
     {"broadcast", fun() -> broadcast("broadcast", direct) end},
     {"broadcast_relayed", fun() -> broadcast("broadcast_relayed", relayed) end},
     {"kill_to_unreachable", fun kill_to_nodedown/0},
     {"failover_p50", fun failover/0},
     {"failover_hang", fun failover_hang/0}].

%% ---- two nodes

start_node(Name, Host, Port) ->
    Interface = "{" ++ lists:flatten(string:replace(Host, ".", ",", all)) ++ "}",
    {ok, Peer, Node} =
        peer:start(#{name => Name, host => Host, longnames => true, connection => standard_io,
                     args => ["-setcookie", "bench", "-start_epmd", "false",
                              "-erl_epmd_port", integer_to_list(Port),
                              "-kernel", "inet_dist_use_interface", Interface,
                              %% A node that is killed is no partition, and reports are no figures.
                              "prevent_overlapping_partitions", "false", "logger_level", "none",
                              "-pa", filename:dirname(code:which(?MODULE))]}),
    {Peer, Node}.

%% Nodes listen at the same port of two addresses of this machine.
near(Port) -> start_node(near, "127.0.0.1", Port).

far(Port) -> start_node(far, "127.0.0.2", Port).

free_port() ->
    {ok, Socket} = gen_tcp:listen(0, [{ip, {127, 0, 0, 1}}]),
    {ok, Port} = inet:port(Socket),
    ok = gen_tcp:close(Socket),
    Port.

%% What a function of this module says on the near node, given the far one.
on_two_nodes(Function, Arguments) ->
    Port = free_port(),
    {Near, _} = near(Port),
    {Far, FarNode} = far(Port),
    Result = peer:call(Near, ?MODULE, Function, [FarNode | Arguments], infinity),
    peer:stop(Far),
    peer:stop(Near),
    Result.

now_us() -> erlang:monotonic_time(microsecond).

%% ---- round trips

remote_rtt() ->
    Times = lists:sort(on_two_nodes(round_trips, [1000, 20000])),
    [otp_rows:report("remote_rtt_p" ++ integer_to_list(Percent),
                     lists:nth(20000 * Percent div 100 + 1, Times), "us")
     || Percent <- [50, 99]].

round_trips(Node, WarmUp, Count) ->
    Echo = spawn(Node, ?MODULE, echo, []),
    [round_trip(Echo) || _ <- lists:seq(1, WarmUp)],
    [round_trip(Echo) || _ <- lists:seq(1, Count)].

round_trip(Echo) ->
    Reference = make_ref(),
    Start = erlang:monotonic_time(nanosecond),
    Echo ! {self(), Reference},
    receive Reference -> (erlang:monotonic_time(nanosecond) - Start) / 1000 end.

echo() ->
    receive {From, Reference} -> From ! Reference end,
    echo().

%% ---- one way

one_way(Row, Bytes) ->
    otp_rows:report(Row, on_two_nodes(sent_per_second, [Bytes, 1500]), "msgs/s").

%% The first turn is outside the measurement.
sent_per_second(Node, Bytes, Milliseconds) ->
    Counter = spawn(Node, ?MODULE, count, [0]),
    Load = binary:copy(<<"x">>, Bytes),
    _ = send_for(Counter, Load, Milliseconds div 5),
    send_for(Counter, Load, Milliseconds).

send_for(Counter, Load, Milliseconds) ->
    Start = now_us(),
    Sent = send_until(Start + Milliseconds * 1000, Counter, Load, 0),
    Reference = make_ref(),
    Counter ! {count, self(), Reference},
    receive {Reference, Sent} -> Sent * 1.0e6 / (now_us() - Start) end.

send_until(End, Counter, Load, Sent) ->
    send_some(1000, Counter, Load),
    case now_us() < End of
        true -> send_until(End, Counter, Load, Sent + 1000);
        false -> Sent + 1000
    end.

send_some(0, _, _) -> ok;
send_some(Left, Counter, Load) -> Counter ! Load, send_some(Left - 1, Counter, Load).

count(Come) ->
    receive
        {count, From, Reference} -> From ! {Reference, Come}, count(0);
        _ -> count(Come + 1)
    end.

%% ---- a node that is killed

kill_to_nodedown() ->
    Port = free_port(),
    {Near, _} = near(Port),
    Times = [begin
                 {Far, FarNode} = far(Port),
                 Pid = peer:call(Far, os, getpid, []),
                 peer:call(Near, ?MODULE, nodedown, [FarNode, Pid], infinity)
             end || _ <- lists:seq(1, 11)],
    peer:stop(Near),
    otp_rows:report("kill_to_unreachable", lists:nth(6, lists:sort(Times)), "ms").

%% The shell reads the clock and kills by itself: nothing is started in between.
nodedown(Node, Pid) ->
    ok = net_kernel:monitor_nodes(true),
    true = net_kernel:connect_node(Node),
    receive {nodeup, Node} -> ok end,
    timer:sleep(50),
    Shell = open_port({spawn_executable, os:find_executable("bash")},
                      [{args, ["-c", "echo $EPOCHREALTIME; kill -9 " ++ Pid]},
                       {env, [{"LC_ALL", "C"}]}, {line, 100}]),
    receive {nodedown, Node} -> ok end,
    End = os:system_time(microsecond),
    receive {Shell, {data, {eol, Clock}}} -> ok end,
    ok = net_kernel:monitor_nodes(false),
    [Seconds, Micros] = string:lexemes(Clock, "."),
    (End - list_to_integer(Seconds) * 1000000 - list_to_integer(Micros)) / 1000.

%% ---- a service that is registered globally, and started elsewhere when its node is killed

failover() ->
    Port = free_port(),
    {Near, NearNode} = near(Port),
    Hosts = [host(N, Port, NearNode) || N <- [2, 3, 4]],
    peer:call(Near, ?MODULE, open_desk, [64], infinity),
    Times = lists:sort(kills(100, Near, NearNode, Port, Hosts)),
    peer:stop(Near),
    [otp_rows:report("failover_p" ++ integer_to_list(Percent),
                     lists:nth(length(Times) * Percent div 100 + 1, Times), "ms")
     || Percent <- [50, 99]].

%% One stop only, because the default net_ticktime makes it take about a minute.
failover_hang() ->
    Port = free_port(),
    {Near, NearNode} = near(Port),
    Hosts = [host(N, Port, NearNode) || N <- [2, 3, 4]],
    peer:call(Near, ?MODULE, open_desk, [64], infinity),
    Holder = node(peer:call(Near, global, whereis_name, [counter])),
    {value, {_, Peer, _}, Others} = lists:keytake(Holder, 3, Hosts),
    Pid = peer:call(Peer, os, getpid, []),
    Time = peer:call(Near, ?MODULE, served_after, ["STOP", Pid, 64], infinity),
    os:cmd("kill -KILL " ++ Pid),
    [peer:stop(Each) || Each <- [Near | [Other || {_, Other, _} <- Others]]],
    otp_rows:report("failover_hang", Time, "ms").

%% A node that would like to have the service.
host(N, Port, NearNode) ->
    {Peer, Node} =
        start_node(list_to_atom("host" ++ integer_to_list(N)), "127.0.0." ++ integer_to_list(N),
                   Port),
    true = peer:call(Peer, net_kernel, connect_node, [NearNode]),
    ok = peer:call(Peer, global, sync, []),
    _ = peer:call(Peer, erlang, spawn, [?MODULE, keep, []]),
    {N, Peer, Node}.

%% The one that has the service is killed each time, and its node comes back.
kills(0, _, _, _, Hosts) -> [peer:stop(Peer) || {_, Peer, _} <- Hosts], [];
kills(Left, Near, NearNode, Port, Hosts) ->
    Holder = node(peer:call(Near, global, whereis_name, [counter])),
    {value, {N, Peer, _}, Others} = lists:keytake(Holder, 3, Hosts),
    Pid = peer:call(Peer, os, getpid, []),
    Time = peer:call(Near, ?MODULE, served_after, ["KILL", Pid, 64], infinity),
    Again = host(N, Port, NearNode),
    timer:sleep(100),
    [Time | kills(Left - 1, Near, NearNode, Port, [Again | Others])].

keep() ->
    case global:register_name(counter, self()) of
        yes -> serve();
        no ->
            case global:whereis_name(counter) of
                undefined -> ok;
                Pid ->
                    Monitor = monitor(process, Pid),
                    receive {'DOWN', Monitor, _, _, _} -> ok end
            end,
            keep()
    end.

serve() ->
    receive {'$gen_call', From, look} -> gen_server:reply(From, ok) end,
    serve().

%% Callers who ask all the time, and tell of the first answer in each round.
open_desk(Count) ->
    Round = atomics:new(1, []),
    persistent_term:put(round, Round),
    [spawn(fun() -> visit(Round, 0) end) || _ <- lists:seq(1, Count)],
    timer:sleep(200).

visit(Round, Seen) ->
    look(),
    case atomics:get(Round, 1) of
        Seen -> visit(Round, Seen);
        Now -> desk ! {served, os:system_time(microsecond)}, visit(Round, Now)
    end.

look() ->
    try gen_server:call({global, counter}, look)
    catch exit:_ -> timer:sleep(1), look()
    end.

served_after(Signal, Pid, Count) ->
    register(desk, self()),
    Shell = open_port({spawn_executable, os:find_executable("bash")},
                      [{args, ["-c", "echo $EPOCHREALTIME; kill -" ++ Signal ++ " " ++ Pid]},
                       {env, [{"LC_ALL", "C"}]}, {line, 100}]),
    receive {Shell, {data, {eol, Clock}}} -> ok end,
    %% The replies that were in flight before a stop must not count.
    case Signal of "STOP" -> timer:sleep(200); _ -> ok end,
    atomics:add(persistent_term:get(round), 1, 1),
    Last = lists:max([receive {served, Time} -> Time end || _ <- lists:seq(1, Count)]),
    unregister(desk),
    [Seconds, Micros] = string:lexemes(Clock, "."),
    (Last - list_to_integer(Seconds) * 1000000 - list_to_integer(Micros)) / 1000.

%% ---- broadcast

-define(MEMBERS, 10000).
-define(EVENTS_PER_ROUND, 10).

%% How is `direct`: the sender sends to each member of the group; or `relayed`: it sends to one
%% process on each node, which sends to that node's members.
broadcast(Row, How) ->
    Port = free_port(),
    {[Near | _] = Peers, Nodes} =
        lists:unzip([near(Port), far(Port), start_node(third, "127.0.0.3", Port)]),
    Rate = peer:call(Near, ?MODULE, delivered_per_second, [Nodes, How, 1500], infinity),
    [peer:stop(Peer) || Peer <- Peers],
    otp_rows:report(Row, Rate, "msgs/s").

delivered_per_second(Nodes, How, Milliseconds) ->
    Relays = [spawn_link(Node, ?MODULE, audience, [self(), (?MEMBERS + Index) div 3])
              || {Index, Node} <- lists:zip([0, 1, 2], Nodes)],
    [receive joined -> ok end || _ <- Nodes],
    await_members(),
    Load = binary:copy(<<"x">>, 64),
    Send = case How of
               direct -> fun(Number) -> send_each(pg:get_members(all), {all, Number, Load}) end;
               relayed -> fun(Number) -> send_each(Relays, {all, Number, Load}) end
           end,
    WarmUp = rounds_until(now_us() + Milliseconds * 200, Send, 0),
    Start = now_us(),
    Sent = rounds_until(Start + Milliseconds * 1000, Send, WarmUp),
    (Sent - WarmUp) * ?MEMBERS * 1.0e6 / (now_us() - Start).

await_members() ->
    case length(pg:get_members(all)) of
        ?MEMBERS -> ok;
        _ -> timer:sleep(20), await_members()
    end.

rounds_until(End, Send, Before) ->
    Sent = Before + ?EVENTS_PER_ROUND,
    lists:foreach(Send, lists:seq(Before + 1, Sent)),
    [round_done = receive Receipt -> Receipt end || _ <- [near, far, third]],
    case now_us() < End of
        true -> rounds_until(End, Send, Sent);
        false -> Sent
    end.

send_each([], _) -> ok;
send_each([Pid | Others], Message) -> Pid ! Message, send_each(Others, Message).

audience(Sender, Size) ->
    {ok, _} = pg:start_link(),
    RoundsDone = atomics:new(1, []),
    ok = pg:join(all, [spawn(fun() -> member(1, Sender, RoundsDone, Size) end)
                       || _ <- lists:seq(1, Size)]),
    Sender ! joined,
    relay().

relay() ->
    receive {Group, _, _} = Message -> send_each(pg:get_local_members(Group), Message) end,
    relay().

%% The last member of a node to finish a round tells the sender.
member(Next, Sender, RoundsDone, Size) ->
    receive
        {all, Next, Load} when byte_size(Load) =:= 64 ->
            Next rem ?EVENTS_PER_ROUND =:= 0
                andalso atomics:add_get(RoundsDone, 1, 1) rem Size =:= 0
                andalso (Sender ! round_done);
        _ ->
            Sender ! wrong_event
    end,
    member(Next + 1, Sender, RoundsDone, Size).
