%% The steps of reproduce.py. Mnesia's directory is the working directory, which is a small file system.
-module(steps).
-export([main/1]).

main([FreeBytes]) ->
    ok = mnesia:create_schema([node()]),
    ok = mnesia:start(),
    {atomic, ok} = mnesia:create_table(kv, [{disc_copies, [node()]}]),
    %% The first dump fills kv.DCL, so that the second one rewrites kv.DCD.
    lists:foreach(fun write/1, lists:seq(1, 299)),
    dumped = mnesia:dump_log(),
    write(300),
    fill_disk(list_to_integer(FreeBytes)),
    Answer = mnesia:dump_log(),
    ok = file:delete("filler"),
    stopped = mnesia:stop(),
    ok = mnesia:start(),
    ok = mnesia:wait_for_tables([kv], infinity),
    io:format("dump_log returns ~p, and a restart finds ~b of 300 records~n", [Answer, mnesia:table_info(kv, size)]),
    halt().

write(Key) ->
    {atomic, ok} = mnesia:sync_transaction(fun() -> mnesia:write({kv, Key, <<0:800>>}) end),
    ok = mnesia:sync_log().

fill_disk(FreeBytes) ->
    {ok, Filler} = file:open("filler", [write, raw]),
    {error, enospc} = file:write(Filler, <<0:2_000_000/unit:8>>),
    {ok, _} = file:position(Filler, {eof, -FreeBytes}),
    ok = file:truncate(Filler),
    ok = file:close(Filler).
