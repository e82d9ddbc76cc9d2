become-primary /usr/lib/postgresql/15/bin/pg_ctl promote -D /var/lib/postgresql/15/main
