#!/bin/sh
set -e
fail() { echo "$1" >&2; exit 1; }
exec 9</var/lib/s3fence
flock -n 9 || fail "become-primary is already running"
number() { sed -n 's/.*"token":\([0-9]*\),.*/\1/p; s/.*"reason":"not-found".*/0/p'; }
owner() { s3fence claim --show --json --scope s3://bucket/pg/ | number | grep .; }
before=$(owner)
"$@" 9>&-
[ "$(psql -XAtc 'SELECT pg_is_in_recovery()')" = f ] || fail "this server is not running as a primary"
[ "$(owner)" = "$before" ] || fail "another host has become the primary meanwhile"
token=$(s3fence token issue -q --scope s3://bucket/pg/)
[ "$(s3fence token show --json "$token" | number)" = $((before + 1)) ] || fail "another token was issued meanwhile"
echo "$token" >/var/lib/s3fence/token
rm -rf /var/lib/s3fence/credentials.tokens
sudo systemctl restart s3fence
