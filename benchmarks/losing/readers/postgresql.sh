# Prints the role and the data of the PostgreSQL server at the address $1 and the port $2.
export PGHOST="$1" PGPORT="$2" PGUSER="${LOGIN_USER:-postgres}" PGPASSWORD="$LOGIN_PASSWORD" PGCONNECT_TIMEOUT=5
export PGDATABASE="${LOGIN_DATABASE:-$PGUSER}"
psql --no-psqlrc --no-password --no-align --tuples-only --field-separator=' ' --set=ON_ERROR_STOP=1 <<END
SELECT 'role', CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END;
SELECT 'holds', id, val FROM splitbrain_lists0;
SELECT 'holds', id, val FROM splitbrain_lists1;
SELECT 'holds', id, val FROM splitbrain_lists2;
SELECT 'holds', sk, id FROM splitbrain_members;
END
