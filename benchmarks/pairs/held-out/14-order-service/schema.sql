CREATE TABLE orders (city bigint, number bigint, PRIMARY KEY (city, number));
CREATE TABLE outbox (id bigserial PRIMARY KEY, city bigint NOT NULL, number bigint NOT NULL);
