%% The jobs of savina.capnp on three Erlang nodes, without replicas. savina_peer.h describes the input
%% and the output.
-module(erlang_peer).
-export([ready/0, main/1, clerk/2]).

ready() -> io:format("1~n").

%% This process is the boss. The clerks are on all nodes, but the first one is not on this node.
main([Size | Others]) ->
    Nodes = [list_to_atom(Name) || Name <- Others] ++ [node()],
    Place = fun(0) -> hd(Nodes); (I) -> lists:nth(erlang:phash2(I, length(Nodes)) + 1, Nodes) end,
    Clerks = [spawn_link(Place(I), ?MODULE, clerk, [I, 0])
              || I <- lists:seq(0, list_to_integer(Size) - 1)],
    {_, []} = rpc:multicall(persistent_term, put, [clerks, list_to_tuple(Clerks)]),
    {_, []} = rpc:multicall(persistent_term, put, [boss, self()]),
    serve(Clerks).

serve(Clerks) ->
    {ok, [Kind, Size, Calls, Width, Jobs]} = io:fread("", "~a ~d ~d ~d ~d"),
    StartJob = fun(Job) -> start_job(Kind, Size, Calls, Job) end,
    {Micros, ok} = timer:tc(fun() -> boss(StartJob, Width, Jobs, 0) end),
    [Clerk ! collect || Clerk <- Clerks],
    Sum = lists:sum([receive {count, Count} -> Count end || _ <- Clerks]),
    io:format("~f~n~b~n", [Micros / 1.0e6, Sum]),
    serve(Clerks).

boss(_, _, 0, 0) -> ok;
boss(StartJob, Width, Left, Open) when Left > 0, Open < Width ->
    StartJob(Left - 1),
    boss(StartJob, Width, Left - 1, Open + 1);
boss(StartJob, Width, Left, Open) ->
    receive finished -> boss(StartJob, Width, Left, Open - 1) end.

start_job(ring, Size, Calls, Job) -> to(Job rem Size) ! {hop, Size, Calls - 1};
start_job(big, Size, Calls, Job) -> to(Job rem Size) ! {pong, Size, Calls - 1};
start_job(fork, Size, Calls, Job) ->
    Clerk = to(Job rem Size),
    [Clerk ! {take, Left} || Left <- lists:seq(Calls - 1, 0, -1)];
start_job(bank, Size, _, Job) ->
    From = erlang:phash2(Job, Size * 4 div 5),
    to(From) ! {transfer, From + 1 + erlang:phash2(-Job, Size - From - 1)}.

clerk(Me, Count) ->
    receive
        collect -> persistent_term:get(boss) ! {count, Count}, clerk(Me, 0);
        Call -> run(Me, Count, Call), clerk(Me, Count + 1)
    end.

run(_, _, {take, Left}) -> goes_on(Left);
run(Me, _, {hop, Size, Left}) ->
    goes_on(Left) andalso (to((Me + 1) rem Size) ! {hop, Size, Left - 1});
run(_, _, {ping, From, Size, Left}) -> goes_on(Left) andalso (to(From) ! {pong, Size, Left - 1});
run(Me, _, {pong, Size, Left}) ->
    goes_on(Left) andalso (to(erlang:phash2(Left * Size + Me, Size)) ! {ping, Me, Size, Left - 1});
run(_, Count, {add, From, Ref}) -> From ! {Ref, Count + 1};
run(_, _, {transfer, To}) ->
    Ref = make_ref(),
    to(To) ! {add, self(), Ref},
    receive {Ref, _} -> goes_on(0) end.

goes_on(0) -> persistent_term:get(boss) ! finished, false;
goes_on(_) -> true.

to(Number) -> element(Number + 1, persistent_term:get(clerks)).
