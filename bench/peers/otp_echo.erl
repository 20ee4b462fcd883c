%% SPDX-License-Identifier: BSD-3-Clause
%% The server of the TCP rows: gen_tcp with a process for each connection. It has flow control, and
%% renews it only every 100 frames, which is faster than {active, once}.
-module(otp_echo).
-export([main/1]).

-spec main([string()]) -> no_return().
main([Host, Port]) ->
    {ok, Address} = inet:parse_address(Host),
    Options = [binary, {ip, Address}, {packet, 2}, {active, 100}, {nodelay, true}, {backlog, 4096}],
    {ok, Listener} = gen_tcp:listen(list_to_integer(Port), Options),
    spawn(fun() -> accept(Listener) end),
    timer:sleep(infinity).

accept(Listener) ->
    Accepted = gen_tcp:accept(Listener),
    spawn(fun() -> accept(Listener) end),
    case Accepted of
        {ok, Socket} -> echo(Socket);
        {error, _} -> ok
    end.

echo(Socket) ->
    receive
        {tcp, Socket, Frame} -> gen_tcp:send(Socket, Frame), echo(Socket);
        {tcp_passive, Socket} -> inet:setopts(Socket, [{active, 100}]), echo(Socket);
        {tcp_closed, Socket} -> ok
    end.
