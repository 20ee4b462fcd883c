%% SPDX-License-Identifier: BSD-3-Clause
%% The rows on bare Erlang processes, without links, monitors or gen_server. The sizes and results
%% are those of workloads.hpp, and the timing loop is that of measure.hpp.
%% Usage: erl -noshell +S WORKERS +P 2000000 -run savina main ROW
-module(savina).
-export([main/1, version/0]).
-compile({inline, [next/1, below/2]}).

-define(REPORTS_LEFT, 1).
-define(SUM, 2).

-spec version() -> no_return().
version() ->
    Major = erlang:system_info(otp_release),
    File = filename:join([code:root_dir(), "releases", Major, "OTP_VERSION"]),
    Version = case file:read_file(File) of {ok, Text} -> string:trim(Text); _ -> Major end,
    io:format("Erlang/OTP ~s (~s)~n", [Version, erlang:system_info(emu_flavor)]),
    halt().

-spec main([string()]) -> no_return().
main([Name]) ->
    Tally = atomics:new(2, []),
    persistent_term:put(tally, {Tally, self()}),
    try measure(row(list_to_atom(Name)), Tally, 120) of
        All ->
            Times = case All of [_] -> All; [_ | Rest] -> lists:sort(Rest) end,
            io:format("~s ~.3f ms~n", [Name, lists:nth(length(Times) div 2 + 1, Times)]),
            halt()
    catch error:Reason ->
        io:format(standard_error, "~s: ~p~n", [Name, Reason]),
        halt(1)
    end.

%% Returns the milliseconds of each run.
measure({Reports, Expected, Start} = Row, Tally, MsLeft) ->
    atomics:put(Tally, ?REPORTS_LEFT, Reports),
    atomics:put(Tally, ?SUM, 0),
    Before = processes(),
    Begin = erlang:monotonic_time(microsecond),
    spawn_off_heap(Start),
    Ms = receive {ended, End} -> (End - Begin) / 1000 after 60000 -> error(timeout) end,
    case atomics:get(Tally, ?SUM) of
        Expected when Ms >= MsLeft -> [Ms];
        Expected ->
            %% is_process_alive returns only after the signal has been handled.
            [begin exit(P, kill), is_process_alive(P) end || P <- processes() -- Before],
            [Ms | measure(Row, Tally, MsLeft - Ms)];
        Sum -> error({wrong_result, Sum, expected, Expected})
    end.

report(Value) ->
    {Tally, Main} = persistent_term:get(tally),
    atomics:add(Tally, ?SUM, Value),
    atomics:sub_get(Tally, ?REPORTS_LEFT, 1) > 0
        orelse (Main ! {ended, erlang:monotonic_time(microsecond)}).

%% For a process whose mailbox grows long.
spawn_off_heap(F) -> spawn_opt(F, [{message_queue_data, off_heap}]).
sum_below(N) -> N * (N - 1) div 2.
next(State) -> (State * 1664525 + 1013904223) band 16#ffffffff.
below(State, N) -> (State bsr 8) rem N.
work(0, State) -> State;
work(Steps, State) -> work(Steps - 1, next(State)).
after_sine(V) -> case math:sin(37.2 + (V band 1)) < 2.0 of true -> V; false -> 0 end.
for(N, N, _) -> ok;
for(I, N, F) -> F(I), for(I + 1, N, F).
many(N, F) -> [spawn(fun() -> F(I) end) || I <- lists:seq(0, N - 1)].

%% The number of reports, their sum, and the function that starts a run.
row(ring) ->
    {1, 1000 * sum_below(100), fun() ->
        [First | Rest] = All = many(100, fun(I) -> receive {follow, P} -> ring(I, P) end end),
        [P ! {follow, Next} || {P, Next} <- lists:zip(All, Rest ++ [First])],
        First ! {100000, 0}
    end};
row(counting) ->
    {1, sum_below(1000000), fun() ->
        Counter = spawn_off_heap(fun() -> counter(0) end),
        for(0, 1000000, fun(I) -> Counter ! I end),
        Counter ! finish
    end};
row(throughput) ->
    {60, 60 * sum_below(10000), fun() ->
        All = [spawn_off_heap(fun() -> receiver(10000, 0) end) || _ <- lists:seq(1, 60)],
        for(0, 10000, fun(I) -> _ = [P ! I || P <- All], ok end)
    end};
row(create) -> {40000, sum_below(40000), fun() -> jobs(40000) end};
row(churn) ->
    {100000, sum_below(100000), fun() ->
        for(0, 20000, fun(_) -> spawn(fun job/0) end),
        jobs(100000)
    end};
row(churn_control) -> {100000, sum_below(100000), fun() -> jobs(100000) end};
row(fib) -> {1, 75025, fun() -> report(fib(25)) end};
row(skynet) -> {1, sum_below(1000000), fun() -> report(skynet(0, 1000000)) end};
row(chameneos) ->
    {100, 400000, fun() ->
        Mall = spawn(fun() -> mall(200000, none) end),
        many(100, fun(I) -> creature(Mall, I rem 3, 0) end)
    end};
row(big) ->
    {120, 120 * 20000, fun() ->
        All = many(120, fun(I) -> receive {all, Others} -> big(I, Others, I, 20000, 0) end end),
        [P ! {all, list_to_tuple(All)} || P <- All]
    end};
row(philosophers) ->
    {20, 200000, fun() ->
        Arbiter = spawn(fun() -> arbiter(0) end),
        Forks = fun(I) -> (1 bsl I) bor (1 bsl ((I + 1) rem 20)) end,
        [P ! go || P <- many(20, fun(I) -> philosopher(Arbiter, Forks(I), 0) end)]
    end};
row(banking) ->
    {1000, 7487043365, fun() ->
        All = many(1000, fun(I) -> account(I, 0) end),
        teller(list_to_tuple(All), 1, 50000),
        collect(50000, 0),
        [P ! finish || P <- All]
    end};
row(gather) ->
    {1, 2 * sum_below(200), fun() ->
        [Left, Right] = many(2, fun(_) -> service(300000) end),
        Gather = fun(I) -> Left ! Right ! {self(), I}, collect(2, 0) end,
        report(lists:sum(lists:map(Gather, lists:seq(0, 199))))
    end};
row(audit_direct) ->
    {1, 200 * sum_below(1000), fun() ->
        Recorder = self(),
        Services = list_to_tuple(many(8, fun(_) -> service(1000) end)),
        many(200, fun(I) -> session(element(I rem 8 + 1, Services), Recorder) end),
        report(collect(200000, 0))
    end};
row(nqueens) ->
    {1, 14200, fun() ->
        Master = self(),
        Master ! {board, [], 0},
        master(list_to_tuple(many(20, fun(_) -> solver(Master) end)), 0, 0, 0)
    end}.

ring(I, Next) ->
    receive
        {0, Sum} -> report(Sum);
        {Left, Sum} -> Next ! {Left - 1, Sum + I}, ring(I, Next)
    end.

service(Steps) -> receive {Caller, N} -> work(Steps, 1), Caller ! N, service(Steps) end.
session(Service, Recorder) ->
    for(0, 1000, fun(I) -> Service ! {self(), I}, receive N -> Recorder ! N end end).

counter(Sum) -> receive finish -> report(Sum); N -> counter(Sum + N) end.

receiver(0, Sum) -> report(Sum);
receiver(Left, Sum) -> receive N -> receiver(Left - 1, Sum + after_sine(N)) end.

jobs(N) -> for(0, N, fun(I) -> spawn(fun job/0) ! I end).
job() -> receiver(1, 0).

fib(N) when N =< 2 -> 1;
fib(N) ->
    Parent = self(),
    spawn(fun() -> Parent ! fib(N - 1) end),
    spawn(fun() -> Parent ! fib(N - 2) end),
    collect(2, 0).
collect(0, Sum) -> Sum;
collect(Left, Sum) -> receive N -> collect(Left - 1, Sum + N) end.

skynet(First, 1) -> First;
skynet(First, Leaves) ->
    Parent = self(),
    Each = Leaves div 10,
    for(0, 10, fun(I) -> spawn(fun() -> Parent ! skynet(First + I * Each, Each) end) end),
    collect(10, 0).

mall(Left, Waiting) ->
    receive
        {meet, _, Who} when Left =:= 0 -> Who ! finish, mall(0, none);
        {meet, _, Who} when Waiting =:= none -> mall(Left, Who);
        Meet -> Waiting ! Meet, mall(Left - 1, none)
    end.
creature(Mall, Colour, Met) ->
    Mall ! {meet, Colour, self()},
    receive
        {meet, Other, Who} ->
            Mixed = if Other =:= Colour -> Colour; true -> 3 - Other - Colour end,
            Who ! Mixed,
            creature(Mall, Mixed, Met + 1);
        finish -> report(Met);
        Mixed -> creature(Mall, Mixed, Met + 1)
    end.

%% A ping is a pid, and a pong is an index.
big(I, All, _, 0, Right) -> report(Right), big_wait(I, All, 0, 0, 0);
big(I, All, State, Left, Right) ->
    Next = next(State),
    element(below(Next, 120) + 1, All) ! self(),
    big_wait(I, All, Next, Left, Right).
big_wait(I, All, State, Left, Right) ->
    receive
        From when is_pid(From) -> From ! I, big_wait(I, All, State, Left, Right);
        Index -> Index = below(State, 120), big(I, All, State, Left - 1, Right + 1)
    end.

arbiter(Taken) ->
    receive
        {Forks, Who} when Forks band Taken =:= 0 -> Who ! eat, arbiter(Taken bor Forks);
        {_, Who} -> Who ! denied, arbiter(Taken);
        Forks -> arbiter(Taken bxor Forks)
    end.
philosopher(_, _, 10000) -> report(10000);
philosopher(Arbiter, Forks, Eaten) ->
    receive
        go -> Arbiter ! {Forks, self()}, philosopher(Arbiter, Forks, Eaten);
        denied -> Arbiter ! {Forks, self()}, philosopher(Arbiter, Forks, Eaten);
        eat -> Arbiter ! Forks, self() ! go, philosopher(Arbiter, Forks, Eaten + 1)
    end.

teller(_, _, 0) -> ok;
teller(All, State, Left) ->
    A = next(State), B = next(A), C = next(B),
    From = below(A, 800),
    To = From + max(1, below(B, 1000 - From)),
    element(From + 1, All) ! {transfer, below(C, 1000), element(To + 1, All), self()},
    teller(All, C, Left - 1).
account(I, Balance) ->
    receive
        {deposit, Amount, From, Tag} -> From ! Tag, account(I, Balance + Amount);
        {transfer, Amount, To, Teller} ->
            Tag = make_ref(),
            To ! {deposit, Amount, self(), Tag},
            receive Tag -> Teller ! 1 end,
            account(I, Balance - Amount);
        finish -> report(I * Balance)
    end.

master(All, Sent, Finished, Found) ->
    receive
        solution -> master(All, Sent, Finished, Found + 1);
        finish when Finished + 1 =:= Sent -> report(Found);
        finish -> master(All, Sent, Finished + 1, Found);
        Board -> element(Sent rem 20 + 1, All) ! Board, master(All, Sent + 1, Finished, Found)
    end.
solver(Master) ->
    receive {board, Columns, Depth} -> extend(Master, Columns, Depth, 0) end,
    Master ! finish,
    solver(Master).
extend(Master, _, 12, _) -> Master ! solution;
extend(_, _, _, 12) -> ok;
extend(Master, Columns, Depth, Column) ->
    case is_safe(Columns, Column, 1) of
        false -> ok;
        true when Depth < 4 -> Master ! {board, [Column | Columns], Depth + 1};
        true -> extend(Master, [Column | Columns], Depth + 1, 0)
    end,
    extend(Master, Columns, Depth, Column + 1).
is_safe([], _, _) -> true;
is_safe([C | _], Column, D) when C =:= Column; C + D =:= Column; C - D =:= Column -> false;
is_safe([_ | Rest], Column, D) -> is_safe(Rest, Column, D + 1).
