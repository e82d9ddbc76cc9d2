pgbackrest --config=/etc/pgbackrest/direct.conf --stanza=shop restore
