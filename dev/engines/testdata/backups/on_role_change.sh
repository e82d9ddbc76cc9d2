#!/bin/sh
[ "$2" = primary ] || [ "$2" = master ] || exit 0
exec become-primary sh -c 'while psql -XAtc "SELECT pg_is_in_recovery()" | grep -qx t; do sleep 1; done'
