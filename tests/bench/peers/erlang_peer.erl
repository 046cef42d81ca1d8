%% The peer program for Erlang (see peer_programs.h). Its workloads:
%%   send  A process sends numbers to another process, which adds them up. As with troupe, a batch
%%         has 1000 messages, and at most three batches are unconfirmed.
%%   call  A process keeps 256 echo requests of 16 bytes open at the server.
-module(erlang_peer).
-export([main/1]).

-define(BATCH, 1000).
-define(OPEN_BATCHES, 3).
-define(OPEN_CALLS, 256).
-define(DATA, <<"0123456789abcdef">>).
-define(WARM_UP_SECONDS, 0.05).

main(["serve", Port]) ->
    register(echo, self()),
    io:format("~s~n", [Port]),
    echo();
main(["send", Seconds]) ->
    Adder = spawn_link(fun() -> add(0) end),
    [send_batch(Adder, ?BATCH) || _ <- lists:seq(1, ?OPEN_BATCHES)],
    measure(Seconds, fun() -> receive {sum, _} -> send_batch(Adder, ?BATCH) end end);
main(["call", Seconds]) ->
    true = net_kernel:connect_node('server@127.0.0.1'),
    Echo = {echo, 'server@127.0.0.1'},
    [Echo ! {self(), I, ?DATA} || I <- lists:seq(1, ?OPEN_CALLS)],
    measure(Seconds, fun() -> call_batch(Echo, ?BATCH) end).

echo() ->
    receive {From, Id, Data} -> From ! {Id, Data} end,
    echo().

add(Sum) ->
    receive
        {confirm, From} -> From ! {sum, Sum}, add(Sum);
        By -> add(Sum + By)
    end.

send_batch(Adder, 0) -> Adder ! {confirm, self()};
send_batch(Adder, Left) -> Adder ! 1, send_batch(Adder, Left - 1).

call_batch(_, 0) -> ok;
call_batch(Echo, Left) ->
    receive {Id, ?DATA} -> Echo ! {self(), Id, ?DATA} after 10000 -> exit(no_echo) end,
    call_batch(Echo, Left - 1).

%% Prints the microseconds per operation, and ends the program. Batch() does ?BATCH operations.
measure(Text, Batch) ->
    {Seconds, _} = string:to_float(Text),
    repeat(Batch, ?WARM_UP_SECONDS, now_us(), 1),
    io:format("~f~n", [repeat(Batch, Seconds, now_us(), 1)]),
    halt().

repeat(Batch, Seconds, Began, Batches) ->
    Batch(),
    case now_us() - Began of
        Us when Us >= Seconds * 1.0e6 -> Us / (Batches * ?BATCH);
        _ -> repeat(Batch, Seconds, Began, Batches + 1)
    end.

now_us() -> erlang:monotonic_time(microsecond).
