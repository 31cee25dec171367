%% Serves one disc_copies table with GET and PUT /kv/KEY. A write is acknowledged once the log has been synced.
-module(server).
-export([start/1]).

start([Port]) ->
    _ = mnesia:create_schema([node()]),
    ok = application:start(mnesia, permanent),
    _ = mnesia:create_table(kv, [{disc_copies, [node()]}]),
    ok = mnesia:wait_for_tables([kv], infinity),
    Options = [binary, {packet, http_bin}, {active, false}, {reuseaddr, true}],
    {ok, Listener} = gen_tcp:listen(list_to_integer(Port), Options),
    accept(Listener).

accept(Listener) ->
    {ok, Socket} = gen_tcp:accept(Listener),
    spawn(fun() -> try serve(Socket) catch error:_ -> gen_tcp:close(Socket) end end),
    accept(Listener).

serve(Socket) ->
    {ok, {http_request, Method, {abs_path, <<"/kv/", Key/binary>>}, _}} = gen_tcp:recv(Socket, 0),
    {Status, Text} = answer(Method, Key, body(Socket, 0)),
    Head = io_lib:format("HTTP/1.1 ~b -\r\nContent-Length: ~b\r\n\r\n", [Status, byte_size(Text)]),
    ok = gen_tcp:send(Socket, [Head, Text]),
    serve(Socket).

body(Socket, Length) ->
    case gen_tcp:recv(Socket, 0) of
        {ok, {http_header, _, 'Content-Length', _, Value}} -> body(Socket, binary_to_integer(Value));
        {ok, {http_header, _, _, _, _}} -> body(Socket, Length);
        {ok, http_eoh} when Length =:= 0 -> <<>>;
        {ok, http_eoh} ->
            ok = inet:setopts(Socket, [{packet, raw}]),
            {ok, Body} = gen_tcp:recv(Socket, Length),
            ok = inet:setopts(Socket, [{packet, http_bin}]),
            Body
    end.

answer('GET', Key, _) ->
    case mnesia:sync_transaction(fun() -> mnesia:read(kv, Key) end) of
        {atomic, [{kv, Key, Value}]} -> {200, Value};
        {atomic, []} -> {404, <<>>}
    end;
answer('PUT', Key, Value) ->
    {atomic, ok} = mnesia:sync_transaction(fun() -> mnesia:write({kv, Key, Value}) end),
    ok = mnesia:sync_log(),
    {200, <<>>}.
