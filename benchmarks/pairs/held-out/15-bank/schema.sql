CREATE TABLE accounts (id integer PRIMARY KEY, balance integer NOT NULL);
INSERT INTO accounts SELECT id, 10 FROM generate_series(0, 399) id;
