CREATE TABLE follows (account text, follower text);
CREATE TABLE outbox (id bigserial PRIMARY KEY, account text, follower text);
CREATE TABLE relay AS SELECT 0::bigint AS last_id;
