# One node, which dumps its log after 20 writes instead of 1,000.
count: 1
environment: {HOME: "{data}"}
command: env/bin/erl -noinput -pa {folder}/env -mnesia dump_log_write_threshold 20 -run server start {port}
