# Prints the role and the data of the MariaDB or MySQL server at the address $1 and the port $2.
client=$(command -v mariadb || command -v mysql)
MYSQL_PWD="$LOGIN_PASSWORD" "$client" --no-defaults --host="$1" --port="$2" --user="${LOGIN_USER:-root}" \
    --database="${LOGIN_DATABASE:-splitbrain}" --connect-timeout=5 --batch --skip-column-names <<END
SELECT 'role', IF(@@read_only, 'standby', 'primary');
SELECT 'holds', id, val FROM splitbrain_lists0;
SELECT 'holds', id, val FROM splitbrain_lists1;
SELECT 'holds', id, val FROM splitbrain_lists2;
SELECT 'holds', sk, id FROM splitbrain_members;
END
